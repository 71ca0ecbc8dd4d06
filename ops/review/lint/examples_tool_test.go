package lint

var toolExamples = []ruleExample{
	{
		rule: "cannot-run",
		reported: []string{
			"COPY big FROM stdin;\n1\n\\.\n",
			"\\connect other\n",
			"SELECT 1;\x00",
			"BEGIN; CREATE INDEX CONCURRENTLY i ON big (total); COMMIT",
		},
		accepted: []string{
			"SELECT 1",
		},
	},
	{
		rule: "not-understood",
		reported: []string{
			"CREATE TABEL t (a int)",
		},
		accepted: []string{
			"ALTER TABLE big ADD CONSTRAINT c NOT NULL total NOT VALID",
			"SELECT 1",
			"COPY big FROM stdin;\n1\n\\.\n",
		},
	},
	{
		rule: "empty-file",
		reported: []string{
			"-- later\n",
			" \n;;",
		},
		accepted: []string{
			"SELECT 1",
			"CREATE TABEL t",
		},
	},

	{
		rule: "tools-own-table",
		reported: []string{
			"UPDATE schema_migrations SET version = 3",
			"DROP TABLE _prisma_migrations",
			"INSERT INTO dbbot_migrations VALUES (1)",
			"TRUNCATE schema_migrations",
		},
		accepted: []string{
			"SELECT * FROM schema_migrations",
			"UPDATE big SET note = 'schema_migrations' WHERE id = 1",
		},
	},
	{
		rule: "server-wide",
		reported: []string{
			"ALTER SYSTEM SET work_mem = '1GB'",
			"CREATE DATABASE other",
			"CREATE TABLESPACE fast LOCATION '/x'",
			"DROP SUBSCRIPTION s",
			"ALTER DATABASE shop SET work_mem = '1GB'",
		},
		accepted: []string{
			"SET work_mem = '1GB'",
		},
	},
	{
		rule: "unseen-code",
		reported: []string{
			"DO $$ BEGIN EXECUTE 'DROP TABLE ' || 'big'; END $$",
			"DO $$ BEGIN PERFORM 1; END $$",
			"CALL app.tidy()",
			"ALTER TABLE big SPLIT PARTITION a INTO (PARTITION b DEFAULT, PARTITION c FOR VALUES IN (1))",
		},
		accepted: []string{
			"CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1'",
			"SELECT f()",
		},
	},
}

var liveCodeExamples = []ruleExample{
	{
		rule: "rename-column",
		reported: []string{
			"ALTER TABLE big RENAME COLUMN note TO remark",
			"ALTER TABLE empty RENAME note TO remark",
		},
		accepted: []string{
			"CREATE TABLE t (a int); ALTER TABLE t RENAME a TO b",
			"ALTER TABLE big RENAME CONSTRAINT a TO b",
		},
	},
	{
		rule: "rename",
		reported: []string{
			"ALTER TABLE big RENAME TO bigger",
			"ALTER VIEW shown RENAME TO seen",
			"ALTER TYPE mood RENAME VALUE 'calm' TO 'still'",
			"ALTER SCHEMA app RENAME TO shop",
			"ALTER TABLE big SET SCHEMA old",
			"ALTER TYPE mood RENAME TO m",
		},
		accepted: []string{
			"CREATE TABLE t (a int); ALTER TABLE t RENAME TO u",
			"ALTER INDEX i RENAME TO j",
			"ALTER TYPE mood ADD VALUE 'x'",
			"CREATE TYPE mood_new AS ENUM ('x'); ALTER TYPE mood_new RENAME TO mood",
		},
	},
	{
		rule: "default-changed",
		reported: []string{
			"ALTER TABLE big ALTER id SET DEFAULT 0",
		},
		accepted: []string{
			"ALTER TABLE big ALTER total SET DEFAULT 0",
			"CREATE TABLE t (a int DEFAULT 1); ALTER TABLE t ALTER a DROP DEFAULT",
		},
	},
	{
		rule: "drop-not-null",
		reported: []string{
			"ALTER TABLE big ALTER id DROP NOT NULL",
		},
		accepted: []string{
			"ALTER TABLE big ALTER total DROP NOT NULL",
			"CREATE TABLE t (a int NOT NULL); ALTER TABLE t ALTER a DROP NOT NULL",
		},
	},
	{
		rule: "enum-replaced",
		reported: []string{
			"CREATE TYPE mood_new AS ENUM ('calm')",
			"DROP TYPE app.mood",
		},
		accepted: []string{
			"CREATE TYPE mood AS ENUM ('calm')",
			"ALTER TYPE mood ADD VALUE 'x'",
		},
	},

	{
		rule: "required-column",
		reported: []string{
			"ALTER TABLE big ALTER id DROP DEFAULT",
			"ALTER TABLE big ADD x int NOT NULL DEFAULT 0; ALTER TABLE big ALTER x DROP DEFAULT",
		},
		accepted: []string{
			"ALTER TABLE big ALTER note DROP DEFAULT",
			"ALTER TABLE big ALTER id DROP DEFAULT; ALTER TABLE big ALTER id SET DEFAULT 1",
			"CREATE TABLE t (a int NOT NULL)",
		},
	},
	{
		rule: "changed-access",
		reported: []string{
			"REVOKE SELECT ON theirs FROM web",
			"GRANT SELECT ON big TO PUBLIC",
			"ALTER TABLE tenants DISABLE ROW LEVEL SECURITY",
		},
		accepted: []string{
			"REVOKE SELECT ON big FROM ana",
			"REVOKE ALL ON big FROM PUBLIC",
		},
	},
	{
		rule: "grants",
		reported: []string{
			"GRANT EXECUTE ON FUNCTION secret() TO PUBLIC",
			"REVOKE staff FROM app",
			"GRANT USAGE ON SCHEMA shut TO web",
		},
		accepted: []string{
			"GRANT EXECUTE ON FUNCTION total(int, text[]) TO PUBLIC",
			"REVOKE USAGE ON SCHEMA shut FROM web",
			"REVOKE writers FROM ana",
		},
	},
}

var offendingRowExamples = []ruleExample{{
	rule: "rows-in-the-way",
	reported: []string{
		"ALTER TABLE small ALTER note SET NOT NULL",
		"ALTER TABLE big ALTER total SET NOT NULL",
		"ALTER TABLE big ADD CHECK (total > 0)",
	},
	accepted: []string{
		"ALTER TABLE small ALTER total SET NOT NULL",
		"ALTER TABLE big ADD CHECK (total > 0) NOT VALID",
		"ALTER TABLE middling ALTER note SET NOT NULL",
	},
}}

var deferredExamples = []ruleExample{{
	rule: "events-pending",
	reported: []string{
		"INSERT INTO bills (id) VALUES (1); ALTER TABLE bills ADD x int",
		"UPDATE bills SET customer = 1 WHERE id = 1; CREATE INDEX i ON bills (note)",
		"SET CONSTRAINTS ALL DEFERRED; UPDATE bills SET note = '' WHERE id = 1; ALTER TABLE bills ADD x int",
		"DELETE FROM paid WHERE id = 1; DROP TABLE paid",
		"BEGIN; INSERT INTO bills (id) VALUES (1); TRUNCATE bills; COMMIT",
	},
	accepted: []string{
		"INSERT INTO bills (id) VALUES (1); SET CONSTRAINTS ALL IMMEDIATE; ALTER TABLE bills ADD x int",
		"INSERT INTO bills (id) VALUES (1); ALTER TABLE paid ADD x int",
		"INSERT INTO bills (id) VALUES (1); ALTER TABLE bills RENAME note TO text",
		"UPDATE bills SET note = '' WHERE id = 1; ALTER TABLE bills ADD x int",
		"BEGIN; INSERT INTO bills (id) VALUES (1); COMMIT; ALTER TABLE bills ADD x int",
		"DELETE FROM bills WHERE id = 1; ALTER TABLE bills ADD x int",
	},
}}

var rightsExamples = []ruleExample{
	{
		rule: "lacks-right",
		reported: []string{
			"ALTER TABLE theirs ADD x int",
			"CREATE INDEX ON theirs (note)",
			"DROP TABLE theirs",
			"CREATE POLICY p ON theirs USING (true)",
			"DELETE FROM theirs WHERE id = 1",
			"CREATE TABLE t (id bigint REFERENCES theirs)",
			"ALTER TABLE small ADD FOREIGN KEY (id) REFERENCES theirs",
			"SET ROLE web; ALTER TABLE tenants ADD x int",
			"ALTER TABLE tenants OWNER TO admin; ALTER TABLE tenants ADD x int",
			"REVOKE INSERT ON theirs FROM app; INSERT INTO theirs VALUES (1)",
			"REVOKE ALL ON ALL TABLES IN SCHEMA public FROM app; INSERT INTO theirs VALUES (1)",
			"GRANT admin TO app; REVOKE admin FROM app; ALTER TABLE theirs ADD x int",
			"CREATE OR REPLACE FUNCTION lent() RETURNS int LANGUAGE sql AS 'SELECT 1'",
			"ALTER FUNCTION lent() SECURITY DEFINER",
			"ALTER TYPE mood ADD VALUE 'x'",
			"ALTER TYPE mood RENAME TO m",
			"DROP TYPE public.mood",
			"DROP SCHEMA shut",
			"ALTER SCHEMA shut RENAME TO s",
			"CREATE TABLE shut.t (id bigint)",
			"CREATE TYPE shut.t AS ENUM ('a')",
			"CREATE VIEW shut.v AS SELECT 1 AS one",
		},
		accepted: []string{
			"DROP FUNCTION lent",
			"CREATE OR REPLACE FUNCTION total(a int, b text[], OUT c int) LANGUAGE sql AS 'SELECT 1'",
			"CREATE TYPE crm.t AS ENUM ('a'); ALTER TYPE crm.t ADD VALUE 'b'; DROP TYPE crm.t",
			"GRANT CREATE ON SCHEMA shut TO app; CREATE TABLE shut.t (id bigint)",
			"CREATE SCHEMA s; CREATE TABLE s.t (id bigint)",
			"CREATE TEMP TABLE t (id bigint)",
			"ALTER TABLE tenants ADD x int",
			"INSERT INTO theirs VALUES (1)",
			"REVOKE INSERT (note) ON theirs FROM app; INSERT INTO theirs VALUES (1)",
			"REVOKE GRANT OPTION FOR INSERT ON theirs FROM app; INSERT INTO theirs VALUES (1)",
			"UPDATE theirs SET note = 'a' WHERE id = 1",
			"CREATE TRIGGER t BEFORE INSERT ON theirs EXECUTE FUNCTION f()",
			"SET ROLE admin; ALTER TABLE theirs ADD x int",
			"GRANT admin TO app; ALTER TABLE theirs ADD x int",
			"CREATE TABLE t (id bigint); ALTER TABLE t ADD x int",
			"GRANT DELETE ON ALL TABLES IN SCHEMA public TO app; DELETE FROM theirs WHERE id = 1",
		},
	},
	{
		rule: "rows-hidden",
		reported: []string{
			"UPDATE tenants SET total = 0 WHERE id = 1",
			"INSERT INTO tenants VALUES (1)",
			"SET ROLE web; DELETE FROM tenants WHERE id = 1",
			"DROP POLICY staff ON tenants; DELETE FROM tenants WHERE id = 1",
			"ALTER TABLE theirs ENABLE ROW LEVEL SECURITY; UPDATE theirs SET total = 0 WHERE id = 1",
		},
		accepted: []string{
			"ALTER TABLE tenants NO FORCE ROW LEVEL SECURITY; UPDATE tenants SET total = 0 WHERE id = 1; ALTER TABLE tenants FORCE ROW LEVEL SECURITY",
			"ALTER TABLE tenants DISABLE ROW LEVEL SECURITY; UPDATE tenants SET total = 0 WHERE id = 1",
			"DELETE FROM tenants WHERE id = 1",
			"DROP POLICY other ON tenants; DELETE FROM tenants WHERE id = 1",
			"INSERT INTO small SELECT * FROM tenants",
			"CREATE POLICY any ON tenants FOR UPDATE TO app USING (true); UPDATE tenants SET total = 0 WHERE id = 1",
			"UPDATE small SET total = 0 WHERE id = 1",
			"ALTER TABLE tenants ADD x int",
		},
	},
	{
		rule: "grants-missing",
		reported: []string{
			"DROP VIEW report; CREATE VIEW report WITH (security_invoker) AS SELECT 1 AS id",
			"DROP VIEW report; CREATE VIEW report AS SELECT 1 AS id; GRANT SELECT ON report TO web, PUBLIC",
			"DROP VIEW report; CREATE VIEW report WITH (security_invoker) AS SELECT 1 AS id; GRANT ALL ON report TO staff",
			"CREATE OR REPLACE VIEW report AS SELECT 1 AS id",
			"DROP TABLE tenants; CREATE TABLE tenants (id bigint); GRANT SELECT ON tenants TO web",
			"ALTER TABLE theirs RENAME TO old; CREATE TABLE theirs (id bigint)",
			"DROP VIEW report---CREATE VIEW report WITH (security_invoker) AS SELECT 1 AS id",
			"CREATE TABLE shop.gifts (id bigint)",
			"CREATE TABLE shop.gifts AS SELECT 1 AS id; GRANT SELECT ON shop.gifts TO web",
			"DROP FUNCTION secret(); CREATE FUNCTION secret() RETURNS int LANGUAGE sql AS 'SELECT 1'",
			"DROP FUNCTION secret; CREATE FUNCTION secret() RETURNS int LANGUAGE sql AS 'SELECT 1'; REVOKE ALL ON FUNCTION secret() FROM PUBLIC",
			"DROP SCHEMA crm CASCADE; CREATE SCHEMA crm",
			"DROP SCHEMA crm CASCADE; CREATE SCHEMA crm; GRANT USAGE ON SCHEMA crm TO web; CREATE FUNCTION crm.f() RETURNS int LANGUAGE sql AS 'SELECT 1'",
			"CREATE SCHEMA billing",
			"ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC; CREATE FUNCTION strict.f() RETURNS int LANGUAGE sql AS 'SELECT 1'",
		},
		accepted: []string{
			"DROP FUNCTION total(int, text[]); CREATE FUNCTION total(a int, b text[]) RETURNS int LANGUAGE sql AS 'SELECT 1'",
			"DROP FUNCTION secret(); CREATE FUNCTION secret() RETURNS int LANGUAGE sql AS 'SELECT 1'; " +
				"REVOKE ALL ON FUNCTION secret() FROM PUBLIC; GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO web",
			"ALTER FUNCTION secret() RENAME TO hidden",
			"CREATE SCHEMA billing; GRANT USAGE ON SCHEMA billing TO web",
			"CREATE SCHEMA IF NOT EXISTS crm",
			"CREATE FUNCTION strict.f() RETURNS int LANGUAGE sql AS 'SELECT 1'",
			"ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC; CREATE FUNCTION strict.f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN END'",
			"DROP VIEW report; CREATE VIEW report WITH (security_invoker = true) AS SELECT 1 AS id; GRANT SELECT ON report TO web, PUBLIC",
			"DROP VIEW report; CREATE VIEW report AS SELECT 1 AS id; ALTER VIEW report SET (security_invoker = true); GRANT ALL ON ALL TABLES IN SCHEMA public TO PUBLIC",
			"DROP VIEW easy.report; CREATE VIEW easy.report WITH (security_invoker) AS SELECT 1 AS id; GRANT SELECT ON easy.report TO PUBLIC",
			"CREATE OR REPLACE VIEW report WITH (security_invoker) AS SELECT 1 AS id",
			"ALTER TABLE theirs RENAME TO old; ALTER TABLE old RENAME TO theirs",
			"DROP VIEW report",
			"REVOKE ALL ON report FROM web, PUBLIC; DROP VIEW report; CREATE VIEW report WITH (security_invoker) AS SELECT 1 AS id",
			"DROP VIEW report; CREATE VIEW report WITH (security_invoker) AS SELECT 1 AS id; REVOKE ALL ON report FROM web, PUBLIC",
			"CREATE TABLE shop.gifts (id bigint); REVOKE ALL ON shop.gifts FROM web",
			"CREATE SEQUENCE shop.numbers",
			"CREATE TABLE shop.gifts (id bigint); GRANT SELECT, INSERT ON shop.gifts TO web",
			"ALTER DEFAULT PRIVILEGES IN SCHEMA shop GRANT ALL ON TABLES TO web; CREATE TABLE shop.gifts (id bigint)",
			"CREATE TEMP TABLE gifts (id bigint)",
			"CREATE TABLE gifts (id bigint)",
		},
	},
}

var accessExamples = []ruleExample{
	{
		rule: "needs-superuser",
		reported: []string{
			"CREATE EXTENSION postgis",
			"ALTER SYSTEM SET work_mem = '1GB'",
			"COPY big FROM '/etc/passwd'",
			"CREATE FUNCTION f() RETURNS int LANGUAGE c AS 'x'",
			"CREATE EVENT TRIGGER t ON ddl_command_end EXECUTE FUNCTION f()",
		},
		accepted: []string{
			"CREATE EXTENSION IF NOT EXISTS pg_trgm",
			"CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1'",
		},
	},
	{
		rule: "triggers-off",
		reported: []string{
			"ALTER TABLE big DISABLE TRIGGER ALL",
			"SET session_replication_role = replica",
		},
		accepted: []string{
			"ALTER TABLE big ENABLE TRIGGER ALL",
			"SET session_replication_role = origin",
			"RESET session_replication_role",
		},
	},
	{
		rule: "password-in-file",
		reported: []string{
			"CREATE ROLE ana LOGIN PASSWORD 'hunter2'",
			"ALTER USER ana WITH PASSWORD 'hunter2'",
			"CREATE USER MAPPING FOR ana SERVER s OPTIONS (user 'a', password 'hunter2')",
		},
		accepted: []string{
			"CREATE ROLE ana LOGIN",
			"ALTER ROLE ana PASSWORD NULL",
			"ALTER ROLE ana NOLOGIN",
		},
	},
	{
		rule: "no-row-security",
		reported: []string{
			"CREATE TABLE t (id bigint PRIMARY KEY)",
		},
		accepted: []string{
			"CREATE TABLE t (id bigint); ALTER TABLE t ENABLE ROW LEVEL SECURITY",
			"CREATE TABLE app.t (id bigint)",
		},
	},
}
