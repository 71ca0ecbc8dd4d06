DROP TABLE carts;
ALTER TABLE orders ADD COLUMN basket text;
