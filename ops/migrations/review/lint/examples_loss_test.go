package lint

var lossExamples = []ruleExample{
	{
		rule: "type-loses-precision",
		reported: []string{
			"ALTER TABLE small ALTER at TYPE date",
			"ALTER TABLE small ALTER at TYPE date USING (at AT TIME ZONE 'UTC')::date",
			"ALTER TABLE small ALTER price TYPE int",
			"ALTER TABLE small ALTER price TYPE numeric(12) USING price::numeric(12)",
		},
		accepted: []string{
			"ALTER TABLE small ALTER price TYPE numeric(10,1)", // no row has a second digit
			"ALTER TABLE small ALTER price TYPE numeric(12,4)",
			"ALTER TABLE small ALTER price TYPE int USING price * 100",
			"ALTER TABLE small ALTER at TYPE timestamptz",
			"ALTER TABLE small ALTER total TYPE bigint",
		},
	},
	{
		rule: "drop-column",
		reported: []string{
			"ALTER TABLE big DROP COLUMN note",
			"ALTER TABLE empty DROP note, ADD x int",
		},
		accepted: []string{
			"CREATE TABLE t (a int); ALTER TABLE t DROP COLUMN a",
			"ALTER TABLE big DROP COLUMN IF EXISTS never_was",
			"ALTER TABLE big DROP CONSTRAINT price_there",
		},
	},
	{
		rule: "drop-table",
		reported: []string{
			"DROP TABLE big",
			"DROP TABLE IF EXISTS small, big",
			"DROP MATERIALIZED VIEW totals",
		},
		accepted: []string{
			"CREATE TABLE t (a int); DROP TABLE t",
			"DROP TABLE IF EXISTS never_was",
			"DROP VIEW shown",
		},
	},
	{
		rule: "drop-everything",
		reported: []string{
			"DROP SCHEMA old CASCADE",
			"DROP DATABASE shop",
			"DROP OWNED BY ana",
			"DROP SCHEMA old",
		},
		accepted: []string{
			"CREATE SCHEMA new",
		},
	},
	{
		rule: "cascade",
		reported: []string{
			"DROP TYPE mood CASCADE",
			"DROP VIEW shown CASCADE",
			"ALTER TABLE big DROP COLUMN note CASCADE",
			"ALTER TABLE customers DROP CONSTRAINT customers_pkey CASCADE",
		},
		accepted: []string{
			"DROP TYPE mood",
			"ALTER TABLE big DROP COLUMN note",
			"TRUNCATE big CASCADE",
		},
	},
	{
		rule: "truncate",
		reported: []string{
			"TRUNCATE big",
			"TRUNCATE customers CASCADE",
			"TRUNCATE empty",
		},
		accepted: []string{
			"CREATE TABLE t (a int); TRUNCATE t",
			"DELETE FROM big",
		},
	},
	{
		rule: "set-unlogged",
		reported: []string{
			"ALTER TABLE big SET UNLOGGED",
			"ALTER TABLE empty SET UNLOGGED",
			"DO $$ BEGIN ALTER TABLE empty ADD a int, SET UNLOGGED; END $$",
		},
		accepted: []string{
			"ALTER TABLE big SET LOGGED",
			"CREATE TABLE t (a int); ALTER TABLE t SET UNLOGGED",
		},
	},
	{
		rule: "change-without-where",
		reported: []string{
			"UPDATE big SET total = 0",
			"DELETE FROM small",
			"DELETE FROM small WHERE id > 0 AND 1 = 1",
			"DELETE FROM small WHERE EXISTS (SELECT 1)",
			"UPDATE big SET total = 0 WHERE total = 1 OR total <> 1",
			"UPDATE big SET total = 1 FROM big b JOIN small s ON s.id = b.id WHERE s.total = 2",
		},
		accepted: []string{
			"UPDATE big SET total = 0 WHERE id < 10",
			"DELETE FROM small WHERE id > 5",
			"DELETE FROM small WHERE id = 5 OR id > 7",
			"DELETE FROM small WHERE EXISTS (SELECT FROM big WHERE big.id = small.id)",
			"UPDATE empty SET total = 0",
			"CREATE TABLE t (a int); DELETE FROM t",
			"UPDATE big SET total = 1 FROM small WHERE big.id = small.id",
		},
	},
	{
		rule:     "bucket-access",
		reported: []string{"UPDATE storage.buckets SET public = false WHERE id = 'logos'"},
		accepted: []string{"UPDATE storage.buckets SET name = 'Logos' WHERE id = 'logos'"},
	},
	{
		rule: "delete-rows",
		reported: []string{
			"DELETE FROM big WHERE id = 1",
			"DELETE FROM big USING small WHERE big.id = small.id",
		},
		accepted: []string{
			"CREATE TABLE t (a int); DELETE FROM t WHERE a = 1",
			"INSERT INTO big (id) VALUES (1)",
		},
	},
}
