INSERT INTO carts (note) VALUES ('seed');
