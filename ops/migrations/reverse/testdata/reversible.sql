-- Files that dbbot must undo exactly. Each runs on shop.sql, and on the statements above its "-- The file:".

-- Case: nothing
SELECT 1;

-- Case: new column and index
ALTER TABLE orders ADD note text NOT NULL DEFAULT '';
CREATE UNIQUE INDEX ON orders (id, note);

-- Case: new column with a volatile default
ALTER TABLE events ADD id uuid DEFAULT gen_random_uuid();

-- Case: new tables in a circle
CREATE TYPE size AS ENUM ('s', 'm');
CREATE TABLE a (id serial PRIMARY KEY, b_id int, size size DEFAULT 's');
CREATE TABLE b (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, a_id int REFERENCES a);
ALTER TABLE a ADD FOREIGN KEY (b_id) REFERENCES b;
ALTER TABLE orders ADD a_id int REFERENCES a;
CREATE FUNCTION list_a() RETURNS SETOF a LANGUAGE sql AS 'TABLE a';
CREATE POLICY p ON a USING (id IN (SELECT id FROM list_a()));
INSERT INTO a DEFAULT VALUES;

-- Case: new schema and extension
CREATE SCHEMA billing;
CREATE EXTENSION citext SCHEMA billing;
CREATE TABLE billing.plans (name billing.citext);
GRANT USAGE ON SCHEMA billing TO visitor;

-- Case: renames
ALTER TABLE customers RENAME "Nick Name" TO nick;
ALTER TABLE customers RENAME TO clients;
ALTER INDEX open_orders RENAME TO unpaid;
ALTER TYPE state RENAME VALUE 'open' TO 'new';
ALTER TYPE state RENAME TO phase;
ALTER FUNCTION is_staff RENAME TO is_admin;
ALTER TABLE clients RENAME CONSTRAINT customers_pkey TO clients_pkey;
ALTER POLICY staff ON notes RENAME TO admins;
ALTER SEQUENCE notes_id_seq RENAME TO note_numbers;
ALTER VIEW paid RENAME COLUMN total TO amount;

-- Case: other schema
CREATE SCHEMA private;
ALTER TABLE notes SET SCHEMA private;

-- Case: replaced function
ALTER FUNCTION count_edit SET search_path = '';
CREATE OR REPLACE FUNCTION is_staff(who int) RETURNS boolean LANGUAGE sql AS 'SELECT true';

-- Case: function with another head
DROP POLICY staff ON notes;
DROP FUNCTION is_staff;
CREATE FUNCTION is_staff(person int, level int DEFAULT 1) RETURNS boolean LANGUAGE sql AS 'SELECT true';
CREATE POLICY staff ON notes TO visitor USING (is_staff(customer_id));

-- Case: dropped function
DROP FUNCTION is_staff, count_edit CASCADE;

-- Case: replaced view with a dependent
CREATE MATERIALIZED VIEW sales AS SELECT sum(total) FROM paid;
CREATE INDEX ON sales (sum);
-- The file:
CREATE OR REPLACE VIEW paid AS SELECT id, total, state FROM orders;

-- Case: policies and row security
ALTER POLICY staff ON notes TO PUBLIC USING (true);
ALTER TABLE notes DISABLE ROW LEVEL SECURITY;
ALTER TABLE orders ENABLE ROW LEVEL SECURITY;
ALTER TABLE orders FORCE ROW LEVEL SECURITY;
CREATE POLICY own ON orders AS RESTRICTIVE FOR INSERT WITH CHECK (false);

-- Case: grants
GRANT ALL ON notes TO visitor WITH GRANT OPTION;
REVOKE INSERT ON orders FROM visitor;
GRANT EXECUTE ON FUNCTION is_staff TO PUBLIC;
REVOKE ALL ON FUNCTION count_edit FROM PUBLIC;
GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO visitor;
GRANT UPDATE (email) ON customers TO PUBLIC;

-- Case: default privileges
ALTER DEFAULT PRIVILEGES IN SCHEMA public REVOKE ALL ON TABLES FROM visitor;
ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
DROP VIEW paid;

-- Case: defaults and constraints
ALTER TABLE orders ALTER state SET DEFAULT 'paid', ALTER placed_at DROP DEFAULT,
  ALTER total DROP NOT NULL, ALTER weight SET NOT NULL, DROP CONSTRAINT orders_total_check,
  DROP CONSTRAINT orders_customer_id_fkey, ADD FOREIGN KEY (customer_id) REFERENCES customers;
ALTER TABLE customers DROP CONSTRAINT customers_email_key;

-- Case: settings and comments
ALTER TABLE customers DISABLE TRIGGER count_edit, REPLICA IDENTITY FULL,
  SET (fillfactor = 70);
COMMENT ON TABLE notes IS NULL;
COMMENT ON COLUMN customers."Nick Name" IS 'x';
COMMENT ON INDEX open_orders IS 'y';
ALTER SEQUENCE notes_id_seq INCREMENT 5;

-- Case: publication
CREATE PUBLICATION live FOR TABLE notes;
-- The file:
ALTER PUBLICATION live SET TABLE orders;

-- Case: enum value
ALTER TABLE events ADD states state[] DEFAULT '{open}';
CREATE INDEX ON orders (state);
-- The file:
ALTER TYPE state ADD VALUE 'lost' BEFORE 'paid';

-- Case: concurrent indexes
CREATE INDEX CONCURRENTLY by_total ON orders (total);
DROP INDEX CONCURRENTLY open_orders;

-- Case: dropped columns
ALTER TABLE customers DROP "Nick Name", DROP is_blocked, DROP tags, DROP email;
ALTER TABLE orders DROP details, DROP weight, DROP placed_at, DROP doubled;

-- Case: dropped tables and type
DROP TABLE orders, notes, customers, events CASCADE;
DROP TYPE state;

-- Case: add, copy and drop
ALTER TABLE customers ADD nick text;
UPDATE customers SET nick = "Nick Name";
ALTER TABLE customers DROP "Nick Name";

-- Case: fill without a key
ALTER TABLE events ADD kind text;
UPDATE events SET kind = upper(name);

-- Case: update with a trigger
UPDATE customers SET email = upper(email), tags = NULL WHERE id < 9;

-- Case: own transaction
BEGIN;
UPDATE orders SET total = total * 2, weight = 0, details = '{}';
COMMIT;

-- Case: cascading deletion
DELETE FROM customers WHERE id IN (2, 7);

-- Case: truncation
TRUNCATE orders;

-- Case: inserted tree
INSERT INTO customers (id, email) VALUES (50, 'x');
INSERT INTO notes VALUES (50, 50, 'a', 1), (51, 50, 'b', 50), (52, NULL, 'c', 51);

-- Case: unique value in another row
DELETE FROM customers WHERE id = 20;
INSERT INTO customers (id, email) VALUES (70, '20@example.com');

-- Case: moved to a new parent
INSERT INTO customers (id, email) VALUES (70, 'x');
UPDATE orders SET customer_id = 70 WHERE id = 1;

-- Case: duplicates removed for an index
DELETE FROM orders o WHERE id > (SELECT min(id) FROM orders WHERE customer_id = o.customer_id);
CREATE UNIQUE INDEX ON orders (customer_id);

-- Case: hidden write
DO $$ BEGIN EXECUTE 'UPD' || 'ATE orders SET total = 0'; END $$;

-- Case: update and rename
UPDATE orders SET total = 1;
ALTER TABLE orders RENAME total TO cents;
ALTER TABLE orders RENAME TO sales;
SET search_path = '';
SET TimeZone = 'Asia/Tokyo';

-- Case: column of a partitioned table
CREATE TABLE visits (id int, day date, page text, PRIMARY KEY (id, day)) PARTITION BY RANGE (day);
CREATE TABLE visits_26 PARTITION OF visits FOR VALUES FROM ('2026-01-01') TO ('2027-01-01');
INSERT INTO visits VALUES (1, '2026-02-01', 'home'), (2, '2026-03-01', NULL);
-- The file:
ALTER TABLE visits DROP page, ADD path text;

-- Case: dropped partitioned table
CREATE TABLE visits (id int, day date, page text, PRIMARY KEY (id, day)) PARTITION BY RANGE (day);
CREATE TABLE visits_26 PARTITION OF visits FOR VALUES FROM ('2026-01-01') TO ('2027-01-01');
INSERT INTO visits VALUES (1, '2026-02-01', 'home'), (2, '2026-03-01', NULL);
-- The file:
DROP TABLE visits;

-- Case: new table whose trigger writes an older one
CREATE TABLE gifts (customer_id int);
ALTER TABLE orders ADD note text;
CREATE FUNCTION discount() RETURNS trigger LANGUAGE plpgsql
  AS $$ BEGIN UPDATE orders SET total = 0 WHERE customer_id = NEW.customer_id; RETURN NEW; END $$;
CREATE TRIGGER discount AFTER INSERT ON gifts FOR EACH ROW EXECUTE FUNCTION discount();
INSERT INTO gifts VALUES (3);

-- Case: volatile default and fill without a key
ALTER TABLE events ADD id uuid DEFAULT gen_random_uuid(), ADD kind text;
UPDATE events SET kind = name;

-- Case: a narrower type rounds values
ALTER TABLE orders ALTER weight TYPE int;

-- Case: USING computes other values of the same type
ALTER TABLE orders ALTER weight TYPE float8 USING weight * 2;

-- Case: a key and its references get a wider type
ALTER TABLE customers ALTER id TYPE bigint;
ALTER TABLE orders ALTER customer_id TYPE bigint;
ALTER SEQUENCE customers_id_seq AS bigint;

-- Case: a type changes without a rewrite
CREATE TABLE labels (id int PRIMARY KEY, name varchar(10) NOT NULL DEFAULT 'none' UNIQUE CHECK (name <> ''));
INSERT INTO labels VALUES (1, 'one'), (2, 'two');
-- The file:
ALTER TABLE labels ALTER name TYPE text;

-- Case: a column that a view reads gets another type
DROP VIEW paid;
DROP INDEX open_orders;
ALTER TABLE orders ALTER state DROP DEFAULT, ALTER state TYPE text, ALTER state SET DEFAULT 'open';
DROP TYPE state;
CREATE VIEW paid AS SELECT id, total FROM orders WHERE state = 'paid';

-- Case: text becomes an enum
CREATE TABLE labels (id int PRIMARY KEY, color text NOT NULL DEFAULT 'red');
INSERT INTO labels VALUES (1, 'red'), (2, 'Blue');
-- The file:
CREATE TYPE color AS ENUM ('red', 'blue');
ALTER TABLE labels ALTER color DROP DEFAULT;
ALTER TABLE labels ALTER color TYPE color USING lower(color)::color, ALTER color SET DEFAULT 'red';

-- Case: Prisma removes a value of an enum
CREATE TYPE "Role" AS ENUM ('USER', 'GUEST', 'ADMIN');
CREATE TABLE "User" (id text PRIMARY KEY, role "Role" NOT NULL DEFAULT 'USER');
INSERT INTO "User" VALUES ('a', 'USER'), ('b', 'ADMIN');
-- The file:
BEGIN;
CREATE TYPE "Role_new" AS ENUM ('USER', 'ADMIN');
ALTER TABLE "User" ALTER COLUMN "role" DROP DEFAULT;
ALTER TABLE "User" ALTER COLUMN "role" TYPE "Role_new" USING ("role"::text::"Role_new");
ALTER TYPE "Role" RENAME TO "Role_old";
ALTER TYPE "Role_new" RENAME TO "Role";
DROP TYPE "Role_old";
ALTER TABLE "User" ALTER COLUMN "role" SET DEFAULT 'USER';
COMMIT;

-- Case: the values of an enum get other names
CREATE TYPE size AS ENUM ('s', 'm', 'l');
CREATE TABLE shirts (id int PRIMARY KEY, size size NOT NULL DEFAULT 'm');
INSERT INTO shirts VALUES (1, 's'), (2, 'm'), (3, 'l');
-- The file:
ALTER TABLE shirts ALTER size DROP DEFAULT, ALTER size TYPE text;
UPDATE shirts SET size = CASE size WHEN 's' THEN 'small' ELSE 'large' END;
DROP TYPE size;
CREATE TYPE size AS ENUM ('small', 'large');
ALTER TABLE shirts ALTER size TYPE size USING size::size;

-- Case: times get a zone in a database that is not in UTC
DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET TimeZone = ''Asia/Tokyo''', current_database()); END $$;
CREATE TABLE visits (id int PRIMARY KEY, at timestamp(3), day date);
INSERT INTO visits VALUES (1, '2026-03-01 02:00', '2026-03-01'), (2, NULL, NULL);
-- The file:
ALTER TABLE visits ALTER at TYPE timestamptz USING at AT TIME ZONE 'UTC', ALTER day TYPE timestamptz;

-- Case: JSON and arrays change their types
ALTER TABLE orders ALTER details TYPE jsonb;
ALTER TABLE customers ALTER "Nick Name" TYPE text[] USING ARRAY["Nick Name"];

-- Case: a key of text becomes a uuid
CREATE TABLE teams (id text PRIMARY KEY);
CREATE TABLE members (id int PRIMARY KEY, team_id text REFERENCES teams);
INSERT INTO teams VALUES ('a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11');
INSERT INTO members SELECT 1, id FROM teams;
-- The file:
ALTER TABLE members DROP CONSTRAINT members_team_id_fkey;
ALTER TABLE teams ALTER id TYPE uuid USING id::uuid;
ALTER TABLE members ALTER team_id TYPE uuid USING team_id::uuid, ADD FOREIGN KEY (team_id) REFERENCES teams;

-- Case: a column is dropped and added again
ALTER TABLE orders DROP weight, ADD weight float8;

-- Case: a filled column takes the name of a dropped one
CREATE INDEX by_weight ON orders (weight);
-- The file:
ALTER TABLE orders ADD grams int;
UPDATE orders SET grams = weight * 1000;
ALTER TABLE orders DROP weight;
ALTER TABLE orders RENAME grams TO weight;
CREATE INDEX by_weight ON orders (weight);

-- Case: a column is emptied before it is replaced
UPDATE orders SET weight = NULL;
ALTER TABLE orders DROP weight;
ALTER TABLE orders ADD weight text;

-- Case: a dropped column has an enum, a key, a reference and a check
CREATE TYPE tier AS ENUM ('free', 'pro');
CREATE TABLE seats (
  id int PRIMARY KEY,
  tier tier NOT NULL DEFAULT 'free',
  token uuid NOT NULL DEFAULT gen_random_uuid() UNIQUE,
  owner_id int REFERENCES customers ON DELETE SET NULL,
  price int CHECK (price > 0 OR tier = 'free')
);
CREATE INDEX by_owner ON seats (owner_id, (price + 1)) WHERE price IS NOT NULL;
INSERT INTO seats SELECT n, 'pro', md5(n::text)::uuid, n, n FROM generate_series(1, 9) n;
-- The file:
ALTER TABLE seats DROP tier, DROP token, DROP owner_id, DROP price;
DROP TYPE tier;

-- Case: a block writes through a partitioned table and a parent
CREATE TABLE visits (id int PRIMARY KEY, page text) PARTITION BY RANGE (id);
CREATE TABLE old_visits PARTITION OF visits FOR VALUES FROM (0) TO (5);
CREATE TABLE new_visits PARTITION OF visits FOR VALUES FROM (5) TO (99);
INSERT INTO visits SELECT n, 'page ' || n FROM generate_series(1, 8) n;
-- The file:
DO $$ BEGIN
  UPDATE visits SET page = upper(page);
  UPDATE visits SET id = id + 20 WHERE id = 2;
END $$;

-- Case: a block writes values that JSON would alter, several times
CREATE TABLE documents (id int PRIMARY KEY, body json, event text, tables text);
INSERT INTO documents VALUES (1, 'null'), (2, NULL), (3, '{"a":  "\u0041", "a": 1}'), (4, '4');
-- The file:
DO $$ BEGIN
  EXECUTE 'UPDATE documents SET body = ''1''';
  UPDATE documents SET body = '4' WHERE id > 2;
  DELETE FROM documents WHERE id = 1;
  INSERT INTO documents VALUES (1, '"again"'), (5, 'null');
END $$;

-- Case: a block catches an error after a write
DO $$ BEGIN
  UPDATE notes SET body = 'kept' WHERE id = 1;
  BEGIN
    UPDATE notes SET body = 'rolled back';
    PERFORM 1 / 0;
  EXCEPTION WHEN division_by_zero THEN NULL;
  END;
END $$;

-- Case: a file disables all triggers while it writes
ALTER TABLE customers DISABLE TRIGGER USER;
DO $$ BEGIN UPDATE customers SET email = upper(email); END $$;
ALTER TABLE customers ENABLE TRIGGER USER;

-- Case: integers of a table without a key get a wider type
CREATE TABLE uses (cache_id int, build_id smallint, token uuid);
INSERT INTO uses VALUES (1, 1, md5('a')::uuid), (1, 1, NULL);
-- The file:
ALTER TABLE uses ALTER cache_id TYPE bigint, ALTER build_id TYPE numeric, ALTER token TYPE text;

-- Case: a column is widened before an update of its table
CREATE TABLE roles (id int PRIMARY KEY, name varchar(5));
INSERT INTO roles VALUES (1, 'admin'), (2, 'guest');
-- The file:
ALTER TABLE roles ALTER name TYPE varchar(255);
UPDATE roles SET name = name || ' of the project' WHERE id = 1;

-- Case: a key is widened, and a column is dropped
ALTER TABLE notes ALTER id TYPE bigint, DROP body CASCADE;

-- Case: an integer passes through a type that loses it
CREATE TABLE counts (id int PRIMARY KEY, total int);
INSERT INTO counts VALUES (1, 123456789);
-- The file:
ALTER TABLE counts ALTER total TYPE real;
ALTER TABLE counts ALTER total TYPE bigint;

-- Case: USING has a cast that loses an integer
CREATE TABLE counts (id int PRIMARY KEY, total int);
INSERT INTO counts VALUES (1, 123456789);
-- The file:
ALTER TABLE counts ALTER total TYPE bigint USING total::real::bigint;

-- Case: no cast leads back from the computed values
CREATE INDEX by_tags ON customers (tags);
-- The file:
ALTER TABLE customers ALTER tags TYPE jsonb USING array_to_json(tags);
ALTER TABLE orders ALTER placed_at DROP DEFAULT, ALTER placed_at TYPE float8 USING extract(epoch FROM placed_at);
