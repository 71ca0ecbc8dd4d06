UPDATE products SET price = price * (80 / 100)
WHERE name LIKE '%teapot';
