-- An import has just filled a table that is larger than the cache, and has set its sequence. Autovacuum has not seen the table
-- yet. An empty line ends a transaction.
CREATE TABLE product (id serial PRIMARY KEY, sku text NOT NULL, description text);
INSERT INTO product SELECT n, 'sku-' || n, repeat('d', 400) FROM generate_series(1, 30000) n;
SELECT setval('product_id_seq', 30000);

CREATE UNIQUE INDEX ON product (sku)

CHECKPOINT
