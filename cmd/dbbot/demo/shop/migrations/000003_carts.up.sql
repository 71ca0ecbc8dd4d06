CREATE TABLE carts (
    id          bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    customer_id bigint NOT NULL REFERENCES customers (id),
    product_id  bigint NOT NULL REFERENCES products (id),
    touched_at  timestamptz NOT NULL DEFAULT now()
);

-- Carts take its place.
ALTER TABLE orders DROP COLUMN basket;
