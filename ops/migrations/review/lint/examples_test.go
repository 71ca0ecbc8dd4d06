package lint

var indexExamples = []ruleExample{
	{
		rule: "index-blocks-writes",
		reported: []string{
			"CREATE UNIQUE INDEX i ON big (note) WHERE total > 0",
			"CREATE INDEX ON middling USING gin (note)",
			"CREATE INDEX i ON events_1 (id)",
			"CREATE INDEX ON events (id)",
		},
		accepted: []string{
			"CREATE INDEX CONCURRENTLY i ON big (note)",
			"CREATE TABLE t (a int); CREATE INDEX ON t (a)",
			"CREATE TABLE t (a int)---CREATE INDEX ON t (a)",
			"CREATE INDEX ON empty (note)",
		},
	},
	{
		rule: "used-index-dropped",
		reported: []string{
			"DROP INDEX counted_used",
			"DROP INDEX CONCURRENTLY IF EXISTS counted_idle, counted_used",
		},
		accepted: []string{
			"DROP INDEX counted_idle",
			"DROP INDEX counted_used; CREATE INDEX counted_used ON counted (note, id)",
			"CREATE INDEX wider ON counted (note, id); DROP INDEX counted_used",
		},
	},
	{
		rule: "drop-index-blocks",
		reported: []string{
			"DROP INDEX big_note",
			"DROP INDEX IF EXISTS public.big_note, big_pkey",
		},
		accepted: []string{
			"DROP INDEX CONCURRENTLY big_note",
			"CREATE TABLE t (a int); CREATE INDEX i ON t (a); DROP INDEX i",
		},
	},
	{
		rule: "reindex-blocks",
		reported: []string{
			"REINDEX TABLE big",
			"REINDEX INDEX big_note",
			"REINDEX SCHEMA public",
		},
		accepted: []string{
			"REINDEX TABLE CONCURRENTLY big",
			"REINDEX (CONCURRENTLY) INDEX big_note",
			"REINDEX TABLE empty",
		},
	},
	{
		rule: "invalid-index-kept",
		reported: []string{
			"CREATE INDEX CONCURRENTLY IF NOT EXISTS big_broken ON big (total)",
			"CREATE INDEX CONCURRENTLY IF NOT EXISTS big_note ON big (note)",
			"CREATE INDEX CONCURRENTLY IF NOT EXISTS i ON big (note)",
		},
		accepted: []string{
			"CREATE INDEX CONCURRENTLY i ON big (note)",
			"CREATE INDEX IF NOT EXISTS i ON big (note)",
		},
	},
	{
		rule: "several-concurrently",
		reported: []string{
			"CREATE INDEX CONCURRENTLY i ON big (note); CREATE INDEX CONCURRENTLY j ON big (total)",
			"SELECT 1; VACUUM big",
		},
		accepted: []string{
			"CREATE INDEX CONCURRENTLY i ON big (note)",
			"SELECT 1; SELECT 2",
		},
	},
}

var constraintExamples = []ruleExample{
	{
		rule: "unique-blocks",
		reported: []string{
			"ALTER TABLE big ADD CONSTRAINT u UNIQUE (note, total)",
			"ALTER TABLE big ADD PRIMARY KEY (id)",
			"ALTER TABLE big ADD COLUMN code text UNIQUE",
			"ALTER TABLE big ADD EXCLUDE USING gist (id WITH =)",
		},
		accepted: []string{
			"ALTER TABLE big ADD CONSTRAINT u UNIQUE USING INDEX big_note",
			"ALTER TABLE empty ADD UNIQUE (note)",
			"CREATE TABLE t (a int); ALTER TABLE t ADD UNIQUE (a)",
			"ALTER TABLE big ADD COLUMN code text",
		},
	},
	{
		rule: "check-scans",
		reported: []string{
			"ALTER TABLE big ADD CONSTRAINT positive CHECK (total > 0)",
			"ALTER TABLE big ADD CHECK (total > 0)",
			"ALTER TABLE events ADD CHECK (id > 0)",
			"ALTER TABLE big ADD COLUMN x int DEFAULT 1 CHECK (x > 0)",
			"ALTER TABLE big ALTER price TYPE numeric(12,2)",
		},
		accepted: []string{
			"ALTER TABLE big ADD CONSTRAINT positive CHECK (total > 0) NOT VALID",
			"ALTER TABLE empty ADD CHECK (total > 0)",
			"ALTER TABLE big ADD COLUMN x int DEFAULT 1",
			"ALTER TABLE big ALTER note TYPE varchar(30)",
		},
	},
	{
		rule: "foreign-key-scans",
		reported: []string{
			"ALTER TABLE big ADD CONSTRAINT f FOREIGN KEY (customer) REFERENCES customers (id) ON DELETE CASCADE",
			"ALTER TABLE middling ADD FOREIGN KEY (customer) REFERENCES customers",
		},
		accepted: []string{
			"ALTER TABLE big ADD CONSTRAINT f FOREIGN KEY (customer) REFERENCES customers (id) NOT VALID",
			"CREATE TABLE t (a bigint); ALTER TABLE t ADD FOREIGN KEY (a) REFERENCES customers",
			"ALTER TABLE empty ADD FOREIGN KEY (customer) REFERENCES customers",
		},
	},
	{
		rule: "reference-locks",
		reported: []string{
			"CREATE TABLE t (a bigint REFERENCES big)",
			"CREATE TABLE t (a bigint, FOREIGN KEY (a) REFERENCES busy)",
			"ALTER TABLE small ADD COLUMN c bigint REFERENCES customers",
			"CREATE TABLE t (a bigint); ALTER TABLE t ADD FOREIGN KEY (a) REFERENCES customers",
		},
		accepted: []string{
			"CREATE TABLE p (a bigint PRIMARY KEY); CREATE TABLE t (a bigint REFERENCES p)",
			"CREATE TABLE t (a bigint PRIMARY KEY, b bigint REFERENCES t)",
		},
	},
	{
		rule: "validate-in-same-transaction",
		reported: []string{
			"ALTER TABLE big ADD CONSTRAINT c CHECK (total > 0) NOT VALID; ALTER TABLE big VALIDATE CONSTRAINT c",
		},
		accepted: []string{
			"ALTER TABLE big VALIDATE CONSTRAINT total_there",
			"ALTER TABLE big ADD CONSTRAINT c CHECK (total > 0) NOT VALID; ALTER TABLE big VALIDATE CONSTRAINT c; CREATE INDEX CONCURRENTLY i ON big (total)",
			"ALTER TABLE big ADD CONSTRAINT c CHECK (total > 0) NOT VALID---ALTER TABLE big VALIDATE CONSTRAINT c",
			"BEGIN; ALTER TABLE big ADD CONSTRAINT c CHECK (total > 0) NOT VALID; COMMIT; ALTER TABLE big VALIDATE CONSTRAINT c",
		},
	},
	{
		rule: "set-not-null-scans",
		reported: []string{
			"ALTER TABLE big ALTER COLUMN total SET NOT NULL",
			"ALTER TABLE big ALTER note SET NOT NULL",
			"ALTER TABLE big ADD CONSTRAINT c CHECK (note IS NOT NULL) NOT VALID---ALTER TABLE big VALIDATE CONSTRAINT total_there---ALTER TABLE big ALTER note SET NOT NULL",
			"ALTER TABLE big ADD CONSTRAINT c CHECK (note IS NOT NULL) NOT VALID; ALTER TABLE big ALTER note SET NOT NULL",
		},
		accepted: []string{
			"ALTER TABLE big ALTER COLUMN price SET NOT NULL",
			"ALTER TABLE big ALTER COLUMN id SET NOT NULL",
			"ALTER TABLE big VALIDATE CONSTRAINT total_there; ALTER TABLE big ALTER total SET NOT NULL",
			"ALTER TABLE big ADD CONSTRAINT c CHECK (note IS NOT NULL) NOT VALID---ALTER TABLE big VALIDATE CONSTRAINT c---ALTER TABLE big ALTER note SET NOT NULL",
			"ALTER TABLE empty ALTER total SET NOT NULL",
		},
	},
	{
		rule: "drop-locks-referenced",
		reported: []string{
			"ALTER TABLE big DROP CONSTRAINT big_customer_fkey",
			"DROP TABLE big",
			"ALTER TABLE big DROP COLUMN customer",
			"ALTER TABLE big ALTER customer TYPE int",
		},
		accepted: []string{
			"ALTER TABLE big ALTER total TYPE bigint",
			"ALTER TABLE big DROP CONSTRAINT price_there",
			"DROP TABLE small",
			"DROP TABLE big, customers",
			"DROP TABLE events",
			"ALTER TABLE events ADD COLUMN x int",
			"ALTER TABLE events ATTACH PARTITION small FOR VALUES IN (1)",
		},
	},
	{
		rule: "domain-constraint",
		reported: []string{
			"ALTER DOMAIN email ADD CONSTRAINT at CHECK (VALUE LIKE '%@%')",
		},
		accepted: []string{
			"ALTER DOMAIN email ADD CONSTRAINT at CHECK (VALUE LIKE '%@%') NOT VALID",
			"ALTER DOMAIN email DROP NOT NULL",
		},
	},
}

var columnExamples = []ruleExample{
	{
		rule: "not-null-without-default",
		reported: []string{
			"ALTER TABLE big ADD COLUMN x int NOT NULL",
			"ALTER TABLE small ADD COLUMN x int NOT NULL DEFAULT NULL",
		},
		accepted: []string{
			"ALTER TABLE big ADD COLUMN x int NOT NULL DEFAULT 0",
			"ALTER TABLE big ADD COLUMN x int",
			"ALTER TABLE empty ADD COLUMN x int NOT NULL",
			"ALTER TABLE big ADD COLUMN x bigserial NOT NULL",
			"CREATE TABLE t (a int NOT NULL); ALTER TABLE t ADD b int NOT NULL",
		},
	},
	{
		rule: "time-of-migration",
		reported: []string{
			"ALTER TABLE small ADD created_at timestamptz NOT NULL DEFAULT now()",
			`ALTER TABLE small ADD "createdAt" timestamp(3) NOT NULL DEFAULT CURRENT_TIMESTAMP`,
			"ALTER TABLE small ADD paid_at timestamp DEFAULT timezone('utc'::text, now())",
			"ALTER TABLE small ADD day date DEFAULT now()::date; UPDATE small SET note = 'x' WHERE id = 1",
		},
		accepted: []string{
			"ALTER TABLE empty ADD created_at timestamptz DEFAULT now()",
			"ALTER TABLE small ADD created_at timestamptz, ALTER created_at SET DEFAULT now()",
			"ALTER TABLE small ADD day date DEFAULT CURRENT_DATE; UPDATE small SET day = note::date",
			"ALTER TABLE small ADD author text DEFAULT CURRENT_USER",
			"CREATE TABLE t (a int); ALTER TABLE t ADD day date DEFAULT CURRENT_DATE",
		},
	},
	{
		rule: "column-rewrites",
		reported: []string{
			"ALTER TABLE big ADD COLUMN x uuid DEFAULT gen_random_uuid()",
			"ALTER TABLE big ADD COLUMN x bigserial",
			"ALTER TABLE big ADD COLUMN x bigint GENERATED ALWAYS AS IDENTITY",
			"ALTER TABLE big ADD COLUMN x int GENERATED ALWAYS AS (total * 2) STORED",
			"ALTER TABLE big ADD COLUMN x timestamptz DEFAULT clock_timestamp()",
			"ALTER TABLE big ADD COLUMN x text DEFAULT upper(our_own())",
			"CREATE DOMAIN positive AS int CHECK (VALUE > 0); ALTER TABLE big ADD COLUMN x positive",
		},
		accepted: []string{
			"ALTER TABLE big ADD COLUMN x timestamptz DEFAULT now()",
			"ALTER TABLE big ADD COLUMN x timestamptz DEFAULT CURRENT_TIMESTAMP",
			"ALTER TABLE big ADD COLUMN x text DEFAULT 'a' NOT NULL",
			"ALTER TABLE empty ADD COLUMN x bigserial",
			"CREATE DOMAIN plain AS int; ALTER TABLE big ADD COLUMN x plain",
		},
	},
	{
		rule: "serial-is-no-type",
		reported: []string{
			"ALTER TABLE big ALTER total TYPE bigserial",
		},
		accepted: []string{
			"ALTER TABLE big ALTER total TYPE bigint",
			"ALTER TABLE big ADD x bigserial",
		},
	},
	{
		rule: "numbers-begin-anew",
		reported: []string{
			"ALTER TABLE big ALTER id ADD GENERATED ALWAYS AS IDENTITY",
			"CREATE SEQUENCE numbers; ALTER TABLE big ALTER id SET DEFAULT nextval('numbers')",
			"CREATE TABLE roles (id serial, name text); INSERT INTO roles (id, name) VALUES (1, 'admin')",
		},
		accepted: []string{
			"ALTER TABLE empty ALTER id ADD GENERATED ALWAYS AS IDENTITY",
			"ALTER TABLE big ALTER id ADD GENERATED ALWAYS AS IDENTITY (START WITH 5000000)",
			"CREATE SEQUENCE numbers; ALTER TABLE big ALTER total SET DEFAULT nextval('numbers')",
			"CREATE SEQUENCE numbers; SELECT setval('numbers', max(id)) FROM big; ALTER TABLE big ALTER id SET DEFAULT nextval('numbers')",
			"CREATE TABLE roles (id serial, name text); INSERT INTO roles (name) VALUES ('admin')",
		},
	},
	{
		rule: "enum-value-used",
		reported: []string{
			"ALTER TYPE mood ADD VALUE 'calm'; ALTER TABLE moods ALTER mood SET DEFAULT 'calm'",
			"ALTER TYPE mood ADD VALUE 'calm'; ALTER TABLE big ADD mood mood DEFAULT 'calm'",
			"ALTER TYPE mood ADD VALUE 'calm'; DELETE FROM moods WHERE mood IN ('sad', 'calm')",
			"ALTER TYPE mood ADD VALUE 'calm'; CREATE INDEX ON moods (mood) WHERE mood = 'calm'",
			"ALTER TYPE mood ADD VALUE 'calm'; SELECT 'calm'::mood",
			"CREATE TYPE tone AS ENUM ('a'); ALTER TYPE tone ADD VALUE 'calm'; SELECT 'calm'::tone", // PostgreSQL 17 accepts it
		},
		accepted: []string{
			"ALTER TYPE mood ADD VALUE 'calm'",
			"ALTER TYPE mood ADD VALUE 'calm'---ALTER TABLE moods ALTER mood SET DEFAULT 'calm'",
			"ALTER TYPE mood ADD VALUE 'calm'; UPDATE big SET note = 'calm' WHERE id = 1",
		},
	},
	{
		rule: "table-kept",
		reported: []string{
			"CREATE TABLE IF NOT EXISTS big (id bigint, color text)",
			"CREATE TABLE IF NOT EXISTS big (id uuid)",
		},
		accepted: []string{
			"CREATE TABLE IF NOT EXISTS big (id bigint, note varchar(20))",
			"CREATE TABLE IF NOT EXISTS t (id int)",
		},
	},
	{
		rule: "sequence-ends-early",
		reported: []string{
			"ALTER TABLE counted ALTER id TYPE bigint",
			"ALTER TABLE counted ALTER id SET DATA TYPE int8",
			"ALTER TABLE counted ALTER id TYPE bigint; ALTER SEQUENCE counted_id_seq RESTART WITH 1000",
		},
		accepted: []string{
			"ALTER SEQUENCE counted_id_seq AS bigint; ALTER TABLE counted ALTER id TYPE bigint",
			"ALTER TABLE counted ALTER id TYPE text",
			"ALTER TABLE big ALTER total TYPE bigint",
		},
	},
	{
		rule: "type-rewrites",
		reported: []string{
			"ALTER TABLE big ALTER COLUMN total TYPE bigint",
			"ALTER TABLE big ALTER note TYPE varchar(10)",
			"ALTER TABLE big ALTER price TYPE numeric(12,3)",
			"ALTER TABLE big ALTER note TYPE text USING upper(note)",
			"ALTER TABLE big ALTER note TYPE varchar(30) USING note::int",
			"ALTER TABLE big ALTER at TYPE timestamptz",
		},
		accepted: []string{
			"ALTER TABLE big ALTER note TYPE varchar(30)",
			"ALTER TABLE big ALTER note TYPE text",
			"ALTER TABLE big ALTER note TYPE text USING note::text",
			"ALTER TABLE big ALTER price TYPE numeric(12,2)",
			"ALTER TABLE big ALTER price TYPE numeric",
			"ALTER TABLE empty ALTER total TYPE bigint",
			"ALTER TABLE big ALTER total TYPE int4",
		},
	},
	{
		rule: "type-rebuilds-indexes",
		reported: []string{
			"ALTER TABLE big ALTER note TYPE citext",
			"CREATE INDEX early ON big (lower(note)); ALTER TABLE big ALTER note TYPE varchar(30)",
		},
		accepted: []string{
			"ALTER TABLE big ALTER note TYPE text",
			"DROP INDEX big_note; ALTER TABLE big ALTER note TYPE citext",
			"ALTER TABLE big ALTER total TYPE bigint",
			"ALTER TABLE empty ALTER note TYPE citext",
		},
	},
	{
		rule: "table-rewrites",
		reported: []string{
			"ALTER TABLE big SET UNLOGGED",
			"ALTER TABLE big SET TABLESPACE fast",
			"ALTER TABLE big SET ACCESS METHOD columnar",
		},
		accepted: []string{
			"ALTER TABLE big SET LOGGED",
			"ALTER TABLE big SET (fillfactor = 70)",
			"ALTER TABLE empty SET UNLOGGED",
		},
	},
}
