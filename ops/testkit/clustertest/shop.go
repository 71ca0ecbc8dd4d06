package clustertest

import "fmt"

// ShopSQL returns statements that fill a database with about mb megabytes: customers with texts, and three times as many orders with JSON
// documents. ShopSQL(1240) creates 1.24 GB with 1.5 million customers and 4.5 million orders.
func ShopSQL(mb int) []string {
	customers := mb * 1_500_000 / 1240
	return []string{
		"CREATE TABLE customers (id int PRIMARY KEY, name text, email text, address text, joined timestamptz)",
		fmt.Sprintf(`INSERT INTO customers SELECT n, 'Customer ' || md5(n::text), md5((n * 7)::text) || '@example.org',
			(n %% 997) || ' ' || md5((n %% 9973)::text) || ' Street, ' || md5((n %% 499)::text), now() - n * interval '1 min'
			FROM generate_series(1, %d) n`, customers),
		"CREATE TABLE orders (id bigint PRIMARY KEY, customer int, at timestamptz, body jsonb)",
		fmt.Sprintf(`INSERT INTO orders SELECT n, 1 + n %% %d, now() + n * interval '1 s',
			jsonb_build_object('ref', md5(n::text), 'items', n %% 17, 'price', n * 31 %% 100000,
				'tags', ARRAY['a' || n %% 7, 'b' || n %% 11])
			FROM generate_series(1, %d) n`, customers, 3*customers),
		"VACUUM ANALYZE",
	}
}
