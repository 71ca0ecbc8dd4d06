# What the release cd844fc7 said about harmful migrations of shop.sql. Its `dbbot init` wrote dbbot.yml, in which only
# the folders were changed. The wording of a warning may change, but no entry may be removed or get a lower verdict.

- sql: ALTER TABLE customers ALTER phone TYPE bigint USING phone::bigint;
  verdict: bad
  will_fail: true
  warning: '1 row of customers conflicts: phone is no bigint.'

- sql: ALTER TABLE customers ALTER born TYPE date USING born::date;
  verdict: bad
  will_fail: true
  warning: '1 row of customers conflicts: born is no date.'

- sql: ALTER TABLE orders ALTER points TYPE int;
  verdict: bad
  will_fail: true
  warning: '1 row of orders conflicts: points is too large for int.'

- sql: ALTER TABLE orders ALTER total TYPE numeric(4, 2);
  verdict: bad
  will_fail: true
  warning: '1 row of orders conflicts: total is too large for numeric(4, 2).'

- sql: ALTER TABLE customers ALTER email TYPE varchar(5);
  verdict: bad
  will_fail: true
  warning: '3 rows of customers conflict: email is longer than 5 characters.'

- sql: UPDATE customers SET email = lower(email) WHERE id = 2;
  verdict: bad
  will_fail: true
  warning: '2 rows of customers conflict: email exists more than once.'

- sql: UPDATE customers SET age = age - 5 WHERE id = 1;
  verdict: bad
  will_fail: true
  warning: '1 row of customers conflicts: adult refuses their new values.'

- sql: INSERT INTO customers (email) VALUES ('b@example.com');
  verdict: bad
  will_fail: true
  warning: '1 row of customers conflicts: the INSERT has the same email.'

- sql: INSERT INTO orders (customer) VALUES (99);
  verdict: bad
  will_fail: true
  warning: 'refer to rows of customers that do not exist.'

- sql: DELETE FROM customers WHERE id = 1;
  verdict: bad
  will_fail: true
  warning: '1 row of orders conflicts: they refer to deleted rows of customers.'

- sql: ALTER DOMAIN percent ADD CHECK (VALUE <= 100);
  verdict: bad
  will_fail: true
  warning: 'A column of the domain percent has values that the new constraint refuses.'

- sql: ALTER TABLE customers ALTER phone SET NOT NULL;
  verdict: bad
  will_fail: true
  warning: '1 row of customers conflicts: phone is NULL.'

- sql: ALTER TABLE customers ADD UNIQUE (age);
  verdict: bad
  will_fail: true
  warning: '2 rows of customers conflict: age exists more than once.'

- sql: ALTER TABLE orders ADD CHECK (total < 100);
  verdict: bad
  will_fail: true
  warning: '1 row of orders conflicts: the CHECK is false for them.'

- sql: ALTER TABLE orders ADD FOREIGN KEY (points) REFERENCES customers;
  verdict: bad
  will_fail: true
  warning: '1 row of orders conflicts: public.customers has no such row.'

- sql: ALTER TABLE customers ADD country text NOT NULL;
  verdict: bad
  will_fail: true
  warning: 'The new column country of customers is NOT NULL and has no default.'

- sql: ALTER SEQUENCE orders_id_seq RESTART;
  verdict: bad
  warning: '2 rows of orders conflict: the sequence will return their id again, so that the next INSERT fails.'

- sql: ALTER TABLE customers DROP fax;
  verdict: bad
  will_fail: true
  warning: 'column "fax" of relation "customers" does not exist (42703)'

- sql: ALTER TABLE customers DROP phone;
  verdict: bad
  warning: 'Deletes 2 values of customers.phone.'

- sql: DROP TABLE notes;
  verdict: bad
  warning: 'notes is dropped (2 rows, 8 kB).'

- sql: TRUNCATE orders;
  verdict: bad
  warning: 'orders is emptied (2 rows, 8 kB).'

- sql: DELETE FROM orders;
  verdict: bad
  warning: 'DELETE deletes every row of orders.'

- sql: UPDATE customers SET phone = NULL;
  verdict: watch
  warning: 'UPDATE changes every row of customers.'

- sql: ALTER TABLE orders ALTER total TYPE int;
  verdict: watch
  warning: 'The type of total in orders changes from numeric(10,2) to int, which rounds values in 1 row.'

- sql: DROP TYPE order_state CASCADE;
  verdict: bad
  warning: 'orders.state was dropped in the rehearsal.'

- sql: ALTER TABLE customers RENAME phone TO mobile;
  verdict: bad
  warning: 'The column phone of customers becomes mobile.'

- sql: ALTER TABLE notes RENAME TO remarks;
  verdict: bad
  warning: 'The table notes becomes remarks.'

- sql: ALTER TYPE order_state RENAME VALUE 'new' TO 'open';
  verdict: bad
  warning: "The value 'new' of the enum order_state is renamed to 'open'."

- sql: DROP FUNCTION count_orders;
  verdict: watch
  warning: 'Calls of count_orders fail after the migration.'

- sql: ALTER TABLE customers DROP CONSTRAINT customers_email_key;
  verdict: watch
  warning: |-
    customers (email) loses its unique key. Upserts on this key then fail.
    Duplicates of customers (email) are then possible.

- sql: ALTER TABLE notes DISABLE ROW LEVEL SECURITY;
  verdict: bad
  warning: 'Every role can now read all rows of notes.'

- sql: ALTER POLICY own ON notes USING (true);
  verdict: watch
  warning: 'Every role can now read all rows of notes.'

- sql: GRANT ALL ON customers TO PUBLIC;
  verdict: watch
  warning: 'Every role can now read and write all rows of customers.'

- sql: CREATE ROLE reports LOGIN PASSWORD 'swordfish';
  verdict: bad
  warning: 'The file contains a password.'

- sql: CREATE INDEX ON events (kind);
  verdict: bad
  warning: 'The index on events blocks writes to the table while it is built.'

- sql: ALTER TABLE events ALTER id TYPE bigint;
  verdict: bad
  warning: 'The type of id in events changes from integer to bigint.'

- sql: ALTER TABLE events ADD token uuid DEFAULT gen_random_uuid();
  verdict: bad
  warning: 'The new column token has a different default for each row (gen_random_uuid()).'

- sql: ALTER TABLE events ADD CHECK (id > 0);
  verdict: bad
  warning: 'The new CHECK reads every row of events.'

- sql: VACUUM FULL events;
  verdict: bad
  warning: 'VACUUM FULL rewrites events.'
