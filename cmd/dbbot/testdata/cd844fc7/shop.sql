CREATE DOMAIN percent AS int;
CREATE TYPE order_state AS ENUM ('new', 'paid');

CREATE TABLE customers (
  id serial PRIMARY KEY,
  email text NOT NULL UNIQUE,
  phone text,
  born text,
  age int CONSTRAINT adult CHECK (age >= 18),
  discount percent
);
INSERT INTO customers (email, phone, born, age, discount) VALUES
  ('a@example.com', '123', '1990-01-01', 20, 10),
  ('A@example.com', 'n/a', '', 30, 110),
  ('b@example.com', NULL, NULL, 30, 0);

CREATE TABLE orders (
  id serial PRIMARY KEY,
  customer int REFERENCES customers,
  total numeric(10, 2),
  points bigint,
  state order_state
);
INSERT INTO orders (customer, total, points, state) VALUES (1, 9.99, 3000000000, 'new'), (2, 1200, 1, 'paid');
CREATE VIEW order_states AS SELECT id, state FROM orders;
CREATE FUNCTION count_orders() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM orders';

CREATE TABLE notes (author text, body text);
INSERT INTO notes VALUES ('ana', 'first'), ('ben', 'second');
ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON notes USING (author = current_user);
GRANT SELECT ON notes TO PUBLIC;

-- The test gives this table the statistics of a large one.
CREATE TABLE events (id int, kind text);
INSERT INTO events VALUES (1, 'click');

ANALYZE customers, orders, notes, events;
