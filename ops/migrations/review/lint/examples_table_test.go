package lint

var tableExamples = []ruleExample{
	{
		rule: "closes-for-a-moment",
		reported: []string{
			"ALTER TABLE big ADD COLUMN x int",
			"CREATE TRIGGER t AFTER INSERT ON busy EXECUTE FUNCTION f()",
			"DROP TRIGGER t ON big",
			"CREATE RULE r AS ON INSERT TO busy DO NOTHING",
			"CREATE POLICY p ON big USING (true)",
			"ALTER POLICY p ON big USING (true)",
			"DROP POLICY p ON big",
			"ALTER TABLE big ENABLE ROW LEVEL SECURITY",
		},
		accepted: []string{
			"ALTER TABLE small ADD COLUMN x int",
			"ALTER TABLE big ALTER total SET STATISTICS 10",
			"ALTER TABLE big ADD CHECK (total > 0)",
			"CREATE TABLE t (a int); ALTER TABLE t ADD b int",
			"DROP FUNCTION f",
		},
	},
	{
		rule: "attach-scans",
		reported: []string{
			"ALTER TABLE events ATTACH PARTITION small FOR VALUES IN (1)",
			"ALTER TABLE events ATTACH PARTITION big FOR VALUES IN (1)", // its CHECK says nothing of that
		},
		accepted: []string{
			"CREATE TABLE t (a int); ALTER TABLE events ATTACH PARTITION t FOR VALUES IN (1)",
			"ALTER TABLE small ADD CONSTRAINT w CHECK (id IN (1, 2)) NOT VALID; ALTER TABLE small VALIDATE CONSTRAINT w; ALTER TABLE events ATTACH PARTITION small FOR VALUES IN (1)",
			"ALTER TABLE events DETACH PARTITION events_1",
		},
	},
	{
		rule: "default-partition-scans",
		reported: []string{
			"CREATE TABLE e2 PARTITION OF events FOR VALUES IN (2)",
			"CREATE TABLE e2 (a int); ALTER TABLE events ATTACH PARTITION e2 FOR VALUES IN (1)",
		},
		accepted: []string{
			"ALTER TABLE events ADD CHECK (id > 0)",
			"CREATE TABLE e2 (a int)",
		},
	},
	{
		rule: "partition-of-closes-parent",
		reported: []string{
			"CREATE TABLE e2 PARTITION OF events FOR VALUES IN (2)",
		},
		accepted: []string{
			"CREATE TABLE p (a int) PARTITION BY LIST (a); CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1)",
			"CREATE TABLE x () INHERITS (big)",
		},
	},
	{
		rule: "detach-closes-parent",
		reported: []string{
			"ALTER TABLE events DETACH PARTITION events_1",
		},
		accepted: []string{
			"ALTER TABLE events DETACH PARTITION events_1 CONCURRENTLY",
			"ALTER TABLE events DETACH PARTITION events_1 FINALIZE",
		},
	},
	{
		rule: "rewritten-in-place",
		reported: []string{
			"CLUSTER big USING big_note",
			"VACUUM FULL big",
			"VACUUM (FULL, ANALYZE) middling",
			"CLUSTER",
			"VACUUM FULL",
		},
		accepted: []string{
			"VACUUM big",
			"VACUUM (FULL false) big",
			"ANALYZE big",
			"CLUSTER empty USING x",
		},
	},
	{
		rule: "refresh-closes-view",
		reported: []string{
			"REFRESH MATERIALIZED VIEW totals",
		},
		accepted: []string{
			"REFRESH MATERIALIZED VIEW CONCURRENTLY totals",
			"REFRESH MATERIALIZED VIEW totals WITH NO DATA",
			"CREATE MATERIALIZED VIEW m AS SELECT 1; REFRESH MATERIALIZED VIEW m",
		},
	},
	{
		rule: "lock-table",
		reported: []string{
			"LOCK TABLE big",
			"LOCK big IN SHARE MODE",
		},
		accepted: []string{
			"LOCK big IN ACCESS SHARE MODE",
			"CREATE TABLE t (a int); LOCK t",
		},
	},
}

var transactionExamples = []ruleExample{
	{
		rule: "lock-held",
		reported: []string{
			"ALTER TABLE small ADD COLUMN x int; CREATE INDEX i ON big (total)",
			"ALTER TABLE big ADD COLUMN x int; UPDATE big SET x = 1 WHERE id > 5",
			"ALTER TABLE small ADD COLUMN x int; INSERT INTO big (id) SELECT id FROM small",
			"ALTER TABLE big DISABLE TRIGGER USER; UPDATE big SET total = 1 WHERE id > 5",
			"CREATE INDEX i ON small (total); CREATE INDEX j ON big (total)",
			"CREATE TABLE fees (id bigint REFERENCES big); INSERT INTO fees SELECT id FROM big",
		},
		accepted: []string{
			"CREATE INDEX i ON big (total); ALTER TABLE small ADD COLUMN x int",
			"ALTER TABLE small ADD COLUMN x int---CREATE INDEX i ON big (total)",
			"CREATE TABLE t (a int); CREATE INDEX i ON big (total)",
			"CREATE INDEX i ON big (total); CREATE INDEX j ON big (customer)",
			"CREATE TABLE fees (id bigint REFERENCES small); INSERT INTO fees SELECT id FROM small WHERE id = 7",
			"ALTER TABLE big ADD CHECK (total > 0); ALTER TABLE big ADD CHECK (total > 1)",
			"ALTER TABLE small ADD COLUMN x int; INSERT INTO big (id) VALUES (1)",
			"BEGIN; ALTER TABLE small ADD COLUMN x int; COMMIT; CREATE INDEX i ON big (total)",
		},
	},
	{
		rule: "several-tables-locked",
		reported: []string{
			"ALTER TABLE big ADD x int; ALTER TABLE small ADD x int",
		},
		accepted: []string{
			"ALTER TABLE big ADD x int; ALTER TABLE big ADD y int",
			"ALTER TABLE big ADD x int; CREATE TABLE t (a int); ALTER TABLE t ADD b int",
			"ALTER TABLE big ADD x int---ALTER TABLE small ADD x int",
		},
	},

	{
		rule: "own-timeout",
		reported: []string{
			"SET lock_timeout = 0; ALTER TABLE big ADD x int",
			"SET LOCAL lock_timeout = '10min'; CREATE INDEX ON big (total)",
			"SET lock_timeout = '2s'; RESET lock_timeout; DROP TABLE big",
		},
		accepted: []string{
			"SET lock_timeout = '5s'; ALTER TABLE big ADD x int",
			"SET lock_timeout = 3000; ALTER TABLE big ADD x int",
			"SET lock_timeout = 0; CREATE INDEX CONCURRENTLY i ON big (total); SET lock_timeout = '5s'; ALTER TABLE big ADD x int",
			"SET LOCAL statement_timeout = '1h'",
			"SET LOCAL work_mem = '1GB'",
			"SELECT 1",
		},
	},

	{
		rule: "own-transaction",
		reported: []string{
			"BEGIN; SELECT 1; COMMIT; SELECT 2",
			"SELECT 1; ROLLBACK",
			"BEGIN; SELECT 1; PREPARE TRANSACTION 'a'",
		},
		accepted: []string{
			"BEGIN; SELECT 1; COMMIT",
			"SELECT 1; SAVEPOINT a; ROLLBACK TO a",
			"SELECT 1",
		},
	},
}
