-- New objects get the default privileges that Supabase used to give them. Tests replace the name of the role visitor.
ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO visitor;
ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON FUNCTIONS TO visitor;

CREATE TYPE state AS ENUM ('open', 'paid');
CREATE TABLE customers (
  id serial PRIMARY KEY,
  email text NOT NULL UNIQUE,
  "Nick Name" text,
  is_blocked boolean NOT NULL DEFAULT false,
  tags text[],
  edited int NOT NULL DEFAULT 0
);
CREATE TABLE orders (
  id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  customer_id int NOT NULL REFERENCES customers ON DELETE CASCADE,
  total numeric(8, 2) NOT NULL CHECK (total >= 0),
  state state NOT NULL DEFAULT 'open',
  details json,
  weight float8,
  placed_at timestamptz NOT NULL DEFAULT '2026-01-01 10:00+01',
  doubled numeric GENERATED ALWAYS AS (total * 2) STORED
);
CREATE TABLE notes (
  id serial PRIMARY KEY,
  customer_id int REFERENCES customers ON DELETE CASCADE,
  body text,
  reply_to int REFERENCES notes ON DELETE CASCADE
);
CREATE TABLE events (name text);
CREATE INDEX open_orders ON orders (customer_id) WHERE state = 'open';
CREATE VIEW paid WITH (security_barrier) AS SELECT id, total FROM orders WHERE state = 'paid';

CREATE FUNCTION count_edit() RETURNS trigger LANGUAGE plpgsql
  AS $$ BEGIN NEW.edited := OLD.edited + 1; RETURN NEW; END $$;
CREATE TRIGGER count_edit BEFORE UPDATE ON customers FOR EACH ROW EXECUTE FUNCTION count_edit();
CREATE FUNCTION is_staff(who int) RETURNS boolean LANGUAGE sql SECURITY DEFINER AS 'SELECT who < 3';

REVOKE ALL ON FUNCTION is_staff FROM PUBLIC, visitor;
ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
CREATE POLICY staff ON notes TO visitor USING (is_staff(customer_id));
REVOKE ALL ON notes, paid FROM visitor;
GRANT SELECT (id, body) ON notes TO visitor;

COMMENT ON TABLE notes IS 'What the staff knows';
COMMENT ON VIEW paid IS 'For the report';
COMMENT ON COLUMN customers."Nick Name" IS 'It''s optional';

INSERT INTO customers (email, "Nick Name", is_blocked, tags)
  SELECT n || '@example.com', nullif('n' || n, 'n3'), n % 4 = 0, ARRAY['a', NULL, 'b,"c']
  FROM generate_series(1, 20) n;
INSERT INTO orders (customer_id, total, state, details, weight)
  SELECT 1 + n % 20, n * 1.25, (ARRAY['open', 'paid'])[1 + n % 2]::state, '{"a":  1}', n / 7.0
  FROM generate_series(1, 60) n;
INSERT INTO notes (customer_id, body, reply_to) SELECT n, 'note ' || n, nullif(n - 1, 0) FROM generate_series(1, 5) n;
INSERT INTO events VALUES ('a'), ('a'), (NULL);
