-- A shop whose migrations were written by hand.
CREATE EXTENSION citext;
CREATE TABLE customers (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, email text NOT NULL, name varchar(80), phone varchar(20), created timestamp DEFAULT now());
CREATE TABLE products (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, sku varchar(20) NOT NULL, price numeric(8,2) NOT NULL, stock int NOT NULL DEFAULT 0, tags text[]);
CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, customer bigint NOT NULL REFERENCES customers, status text NOT NULL DEFAULT 'new', total numeric(10,2), placed timestamp NOT NULL DEFAULT now(), note varchar(100));
CREATE TABLE settings (key text PRIMARY KEY, value text);
CREATE INDEX orders_placed ON orders (placed);
CREATE INDEX customers_email ON customers (lower(email));
INSERT INTO customers (email, name) SELECT 'c' || i || '@example.org', 'Ada' FROM generate_series(1, 12000) i;
INSERT INTO products (sku, price) SELECT 'p' || i, 10 FROM generate_series(1, 12000) i;
INSERT INTO orders (customer, total) SELECT 1 + i % 12000, i FROM generate_series(1, 24000) i;
INSERT INTO settings VALUES ('currency', 'EUR');

-- file: coupons
CREATE TABLE coupons (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, code text NOT NULL UNIQUE, percent int CHECK (percent BETWEEN 1 AND 100));
-- file: order_coupon
ALTER TABLE orders ADD COLUMN coupon bigint REFERENCES coupons;
CREATE INDEX orders_coupon ON orders (coupon);
-- file: longer_phone
ALTER TABLE customers ALTER COLUMN phone TYPE varchar(40);
-- file: name_as_text
ALTER TABLE customers ALTER COLUMN name TYPE text;
-- file: email_citext
ALTER TABLE customers ALTER COLUMN email TYPE citext;
-- file: placed_zone
ALTER TABLE orders ALTER COLUMN placed TYPE timestamptz;
-- file: created_zone
ALTER TABLE customers ALTER COLUMN created TYPE timestamptz USING created AT TIME ZONE 'UTC';
-- file: price_precision
ALTER TABLE products ALTER COLUMN price TYPE numeric(10,2);
-- file: price_scale
ALTER TABLE products ALTER COLUMN price TYPE numeric(12,4);
-- file: weight
ALTER TABLE products ADD COLUMN weight int NOT NULL DEFAULT 0;
-- file: public_id
ALTER TABLE orders ADD COLUMN public_id uuid NOT NULL DEFAULT gen_random_uuid();
-- file: public_id_unique
CREATE UNIQUE INDEX CONCURRENTLY orders_public_id ON orders (public_id);
-- file: public_id_constraint
ALTER TABLE orders ADD CONSTRAINT orders_public_id UNIQUE USING INDEX orders_public_id;
-- file: total_required
ALTER TABLE orders ALTER COLUMN total SET NOT NULL;
-- file: note_there
ALTER TABLE orders ADD CONSTRAINT note_there CHECK (note IS NOT NULL) NOT VALID;
-- file: note_filled
UPDATE orders SET note = '' WHERE note IS NULL;
-- file: note_validated
ALTER TABLE orders VALIDATE CONSTRAINT note_there;
-- file: note_required
ALTER TABLE orders ALTER COLUMN note SET NOT NULL;
ALTER TABLE orders DROP CONSTRAINT note_there;
-- file: setting
INSERT INTO settings VALUES ('vat', '19');
UPDATE settings SET value = 'CHF' WHERE key = 'currency';
-- file: status_check
ALTER TABLE orders ADD CONSTRAINT known_status CHECK (status IN ('new', 'paid', 'sent'));
-- file: status_check_later
ALTER TABLE orders DROP CONSTRAINT known_status;
ALTER TABLE orders ADD CONSTRAINT known_status CHECK (status IN ('new', 'paid', 'sent', 'back')) NOT VALID;
-- file: status_index_with_condition
CREATE INDEX CONCURRENTLY orders_open ON orders (customer) WHERE status = 'new';
-- file: status_varchar
ALTER TABLE orders ALTER COLUMN status TYPE varchar;
-- file: one_correction
ALTER TABLE orders ADD COLUMN checked boolean NOT NULL DEFAULT false;
UPDATE orders SET checked = true WHERE id = 17;
-- file: slug
ALTER TABLE products ADD COLUMN slug text;
UPDATE products SET slug = lower(sku);
-- file: slug_unique
ALTER TABLE products ADD CONSTRAINT products_slug UNIQUE (slug);
-- file: drop_tags
ALTER TABLE products DROP COLUMN tags;
-- file: sku_shorter
ALTER TABLE products ALTER COLUMN sku TYPE varchar(12);
