ALTER TABLE products DROP COLUMN stock,
ADD COLUMN in_stock integer NOT NULL DEFAULT 0;
