package service

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// featureTemplates are properties of a database that affect how rows are read, or who may see them. {a|b} is one of the two, {n}
// a small number, and DB the name of the database.
var featureTemplates = []string{
	"ALTER DATABASE DB SET {datestyle = 'SQL, DMY'|intervalstyle = sql_standard|timezone = 'Asia/Kolkata'|bytea_output = escape|xmloption = document|extra_float_digits = -5}",
	"ALTER DATABASE DB SET {quote_all_identifiers = on|standard_conforming_strings = off|transform_null_equals = on|default_transaction_read_only = off|row_security = off}",
	"ALTER DATABASE DB SET {search_path = app, \"Od d\", public|default_text_search_config = 'german'|statement_timeout = '9s'|default_transaction_isolation = 'serializable'}",
	"ALTER ROLE {reader|writer|postgres} IN DATABASE DB SET {timezone = 'America/Lima'|work_mem = '{n}MB'|lc_monetary = 'POSIX'|search_path = app}",
	"ALTER DATABASE DB CONNECTION LIMIT 2{n}; GRANT {CREATE|TEMP} ON DATABASE DB TO reader {WITH GRANT OPTION|}; REVOKE CONNECT ON DATABASE DB FROM {PUBLIC|writer}",
	"ALTER DATABASE DB OWNER TO {writer|postgres}",
	`CREATE FUNCTION app.of_settings(int) RETURNS text LANGUAGE sql IMMUTABLE AS $$ SELECT concat($1, current_setting('app.key'), to_tsvector('Häuser running'), '2026-05-04 12:00+00'::timestamptz) $$;
		CREATE TABLE app.computed (id int PRIMARY KEY, told text GENERATED ALWAYS AS (app.of_settings(id)) STORED);
		INSERT INTO app.computed SELECT generate_series(1, 3{n})`,
	"ALTER TABLE app.items {ENABLE|FORCE} ROW LEVEL SECURITY; CREATE POLICY {own|\"Ow n\"} ON app.items {FOR SELECT|AS RESTRICTIVE} TO {reader|writer, reader|PUBLIC} USING (id > {n})",
	"GRANT {SELECT|UPDATE (note)|ALL} ON app.items TO {reader|writer WITH GRANT OPTION}; GRANT USAGE ON SCHEMA app TO {reader|PUBLIC}; REVOKE EXECUTE ON FUNCTION app.twice FROM PUBLIC",
	"ALTER DEFAULT PRIVILEGES {FOR ROLE writer|IN SCHEMA app|} {GRANT SELECT ON TABLES TO reader|GRANT USAGE ON SEQUENCES TO reader|GRANT EXECUTE ON FUNCTIONS TO writer}",
	"ALTER {TABLE app.items|FUNCTION app.twice|SCHEMA app|TYPE app.mood} OWNER TO writer",
	`CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN IF current_database() <> 'DB' THEN RAISE 'nothing may be changed'; END IF; END $$;
		CREATE EVENT TRIGGER closed ON {ddl_command_end|ddl_command_start|sql_drop} EXECUTE FUNCTION refuse(); ALTER EVENT TRIGGER closed {ENABLE ALWAYS|DISABLE|ENABLE}`,
	"CREATE PUBLICATION changes FOR {ALL TABLES|TABLE app.items|TABLE app.spread} WITH (publish = '{insert|update, delete}')",
	"CREATE COLLATION app.own (provider = icu, locale = '{de-u-co-phonebk|sv}', deterministic = {true|false}); CREATE TABLE app.sorted (name text COLLATE app.own UNIQUE); INSERT INTO app.sorted VALUES ('Öl'), ('Zu')",
	"CREATE TABLE app.spread (m app.mood, n int) PARTITION BY {HASH (m)|HASH (n, m)}; " + `CREATE TABLE app.s0 PARTITION OF app.spread FOR VALUES WITH (MODULUS 2, REMAINDER 0);
		CREATE TABLE app.s1 PARTITION OF app.spread FOR VALUES WITH (MODULUS 2, REMAINDER 1); INSERT INTO app.spread SELECT (enum_range(NULL::app.mood))[1 + n % 4], n FROM generate_series(1, 40) n`,
	"ALTER TABLE app.items ADD CONSTRAINT {few|\"Fe w\"} CHECK (id < 1{n}) NOT VALID; CREATE TABLE app.child (item int REFERENCES app.items ON DELETE {CASCADE|SET NULL}); INSERT INTO app.child SELECT id FROM app.items",
	"CREATE MATERIALIZED VIEW app.sums AS SELECT note, sum(id) FROM app.items GROUP BY 1 {WITH NO DATA|}; COMMENT ON MATERIALIZED VIEW app.sums IS 'of DB'; CREATE RULE quiet AS ON DELETE TO app.items DO INSTEAD NOTHING",
	"CREATE TABLE app.numbered (id int GENERATED {ALWAYS|BY DEFAULT} AS IDENTITY (START {n} INCREMENT 3), t text DEFAULT current_setting('app.key')); INSERT INTO app.numbered (t) SELECT 'x' FROM generate_series(1, {n}); ALTER TABLE app.numbered ALTER t SET STATISTICS 1{n}, ALTER t SET STORAGE {EXTERNAL|MAIN}, REPLICA IDENTITY {FULL|NOTHING}",
	"CREATE TABLE app.days (d date, v int) PARTITION BY RANGE (d); CREATE TABLE app.d1 PARTITION OF app.days (PRIMARY KEY (d)) FOR VALUES FROM (MINVALUE) TO ('2026-0{n}-01') WITH (fillfactor = 7{n}); CREATE TABLE app.d2 PARTITION OF app.days DEFAULT; CREATE INDEX ON {ONLY|} app.days (v); INSERT INTO app.days SELECT '2026-01-01'::date + n * 9, n FROM generate_series(1, 30) n",
	"CREATE DOMAIN app.short AS text {COLLATE \"C\"|} CHECK (length(VALUE) < 9{n}) DEFAULT 'd'; CREATE TABLE app.parent (a app.short, b int UNIQUE DEFERRABLE); CREATE TABLE app.heir (c int) INHERITS (app.parent); ALTER TABLE app.parent ADD z timestamptz(0) DEFAULT '2026-01-01 00:00+00'; INSERT INTO app.heir (b, c) VALUES ({n}, 1); INSERT INTO app.parent (a) VALUES ('p')",
	"CREATE FUNCTION app.up() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = app AS $$ BEGIN NEW.note = 'up ' || NEW.note; RETURN NEW; END $$; CREATE TRIGGER up BEFORE {INSERT|UPDATE OF note} ON app.items FOR EACH ROW EXECUTE FUNCTION app.up(); ALTER TABLE app.items {DISABLE|ENABLE ALWAYS|ENABLE REPLICA} TRIGGER up",
	"CREATE UNLOGGED TABLE app.fast (k text PRIMARY KEY, h public.hstore) ; INSERT INTO app.fast VALUES ('a', 'x=>{n}'); CREATE INDEX ON app.fast USING gin (h)",
	"CREATE VIEW app.grouped WITH ({security_barrier|security_invoker}) AS SELECT i.*, count(*) FROM app.items i GROUP BY i.id; GRANT SELECT ON app.grouped TO reader",
	"CREATE FOREIGN DATA WRAPPER none; CREATE SERVER far FOREIGN DATA WRAPPER none OPTIONS (host 'h{n}'); CREATE USER MAPPING FOR {reader|PUBLIC} SERVER far OPTIONS (password 'p'); CREATE FOREIGN TABLE app.away (a int) SERVER far; GRANT USAGE ON FOREIGN SERVER far TO writer",
	"CREATE TYPE app.pair AS (x int, y text); CREATE TYPE app.span AS RANGE (subtype = int); CREATE TABLE app.typed (p app.pair[], r app.span, EXCLUDE USING gist (r WITH &&)); INSERT INTO app.typed VALUES (ARRAY[ROW({n}, 'a,\"b')::app.pair, NULL], '[1,{n}]'); CREATE CAST (app.pair AS text) WITH INOUT",
	"CREATE STATISTICS app.both (ndistinct, mcv) ON id, note FROM app.items; CREATE TEXT SEARCH CONFIGURATION app.own (COPY = {german|english}); CREATE INDEX ON app.items USING gin (to_tsvector('app.own', note)); ALTER TABLE app.items CLUSTER ON items_pkey; COMMENT ON INDEX app.items_pkey IS 'k{n}'",
	"SELECT lo_from_bytea(44, 'large'); GRANT {SELECT|UPDATE} ON LARGE OBJECT 44 TO reader; ALTER SEQUENCE app.items_id_seq RESTART 7{n}",
}

const baseSchemaSQL = `CREATE EXTENSION hstore; CREATE SCHEMA app; GRANT USAGE ON SCHEMA app TO writer; CREATE SCHEMA "Od d"; CREATE TYPE app.mood AS ENUM ('a', 'b', 'c', 'd'); CREATE FUNCTION app.twice(int) RETURNS int RETURN $1 * 2;
	CREATE TABLE app.items (id serial PRIMARY KEY, note text, amount money, span interval, at timestamptz, raw bytea, share float8, many text[], body jsonb, during tstzrange);
	INSERT INTO app.items (note, amount, span, at, raw, share, many, body, during) SELECT E'line\t' || n, n * 12345.67::numeric::money, n * interval '-1 day 3 hours', '2026-03-29 01:30+00'::timestamptz + n * interval '1 h',
		decode(md5(n::text), 'hex'), 1 / n::float8, ARRAY['a b', NULL, 'NULL', E'\\'], jsonb_build_object('n', n), tstzrange(NULL, '2026-01-01 00:00+00') FROM generate_series(1, 50) n`

// recomputedObjectTemplates are objects whose values PostgreSQL computes again in a restore, with another result.
var recomputedObjectTemplates = map[string]string{
	"materialized view app.totals":  "CREATE TABLE app.visits AS SELECT generate_series(1, 30) AS n; CREATE MATERIALIZED VIEW app.totals AS SELECT {count(*)|max(n)|sum(n)} AS t FROM app.visits; DELETE FROM app.visits WHERE n > 2{n}",
	"materialized view app.winners": "CREATE MATERIALIZED VIEW app.winners AS SELECT id, random() AS lot FROM app.items {LIMIT 3{n}|}",
	"table app.invoices": `CREATE FUNCTION app.tax(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT $1 * 19'; CREATE TABLE app.invoices (id int {PRIMARY KEY|}, tax int GENERATED ALWAYS AS (app.tax(id)) STORED);
		INSERT INTO app.invoices SELECT generate_series(1, 3000); CREATE OR REPLACE FUNCTION app.tax(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT CASE WHEN $1 = 15{n} THEN 0 ELSE $1 * 19 END'`,
}

// expandTemplate picks one variant of a template: it replaces each {a|b} by one of its parts, beginning with the
// innermost.
func expandTemplate(r *rand.Rand, text string) string {
	for {
		end := strings.IndexByte(text, '}')
		if end < 0 {
			return text
		}
		begin := strings.LastIndexByte(text[:end], '{')
		parts := strings.Split(text[begin+1:end], "|")
		if text[begin:end+1] == "{n}" {
			parts = strings.Split("1 2 3 4 5", " ")
		}
		text = text[:begin] + parts[r.IntN(len(parts))] + text[end+1:]
	}
}

// startRestoreServer returns another server for restores. Its version is that of the programs in DBBOT_OTHER_POSTGRES, or the same
// as the original's.
func startRestoreServer(t *testing.T, like privateserver.Binaries) (url func(string) string, programs clients.Programs) {
	t.Helper()
	programs, err := clients.FindProgramsOrNewer(like.Major)
	testkit.FailOnError(t, err)
	if folder := os.Getenv("DBBOT_OTHER_POSTGRES"); !testkit.IsShortened(t) && folder != "" {
		if like, err = privateserver.InspectBinaries(t.Context(), folder); err != nil {
			t.Fatal(err)
		}
		programs = clients.Programs{DumpPath: filepath.Join(folder, "pg_dump"), RestorePath: filepath.Join(folder, "pg_restore")}
	}
	server, err := clustertest.StartWithoutCleanup(like, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.StopAndRemoveIfTemporary() })
	return server.URL, programs
}

// dbbot restores the same database on another server as pg_dump and pg_restore -C do, whatever the settings and
// encodings are. PostgreSQL itself writes both databases for the comparison.
func TestRestoreGivesSameDatabaseAsPgRestore(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := clustertest.Start(t, nil)
	version, err := clustertest.FindBinaries(t.Context())
	testkit.FailOnError(t, err)
	targetURL, programs := startRestoreServer(t, version)
	same, err := clients.FindProgramsOrNewer(version.Major) // the version that dbbot uses for the dump, because a newer one lists the rights in ALL separately
	testkit.FailOnError(t, err)
	for _, url := range []string{server.URL("postgres"), targetURL("postgres")} {
		clustertest.Exec(t, url, "CREATE ROLE reader", "CREATE ROLE writer")
	}
	admin := targetURL("postgres")
	run := func(program string, args ...string) string {
		out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s = %v, want success: %s", program, err, out)
		}
		return string(out)
	}
	for seed := range uint64(clustertest.BenchmarkSize(8, 3)) {
		r := rand.New(rand.NewPCG(seed, 0))
		db := fmt.Sprintf("shop%d", seed)
		url := server.URL(db)
		clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE "+db+" TEMPLATE template0 LOCALE 'C' ENCODING "+[]string{"UTF8", "LATIN1", "UTF8", "WIN1252"}[seed%4])
		statements, changed := drawSchema(r, db)
		first := slices.Index(statements, baseSchemaSQL)
		clustertest.Exec(t, url, "ALTER DATABASE "+db+" SET app.key = 'it''s'", strings.Join(statements[:first], ";\n"))
		clustertest.Exec(t, url, strings.Join(statements[first:], ";\n"))
		d := Database{Name: db, StoreURL: "file://" + t.TempDir(), LiveURL: ops.Secret(url), BackupURL: ops.Secret(url), RestoreURL: ops.Secret(admin), VerifyPolicy: "each"}
		s := New(nil, d)
		id, err := takeVerifiedID(t.Context(), s, db, Origin{})
		if err != nil {
			t.Fatalf("TakeAndVerify = %v, want no error for\n%s", err, strings.Join(statements, ";\n"))
		}
		r1, err := s.Restore(t.Context(), db, id, Destination{Name: "ours"}, Origin{}, ignoreProgress)
		var named []string
		for _, object := range r1.IncompleteObjects {
			named = append(named, object.Object)
		}
		slices.Sort(named)
		if err != nil || len(r1.IncompleteTables)+len(r1.Notes) > 0 || !slices.Equal(named, changed) {
			t.Errorf("Restore = %+v, %v; want only the incomplete objects %q for\n%s",
				r1, err, changed, strings.Join(statements, ";\n"))
		}
		if source, restored := clustertest.QueryText(t, url, valuesSQL), clustertest.QueryText(t, targetURL("ours"), valuesSQL); (source == restored) != (len(changed) == 0) {
			t.Errorf("seed %d: values differ from the source: %t, want that only with incomplete objects (%q)",
				seed, source != restored, named)
		}
		_ = s.Close()
		file := filepath.Join(t.TempDir(), "dump")
		run(same.DumpPath, "-Fc", "-f", file, "-d", url)
		run(programs.RestorePath, "-C", "-d", admin, file)
		if slices.Contains(changed, "materialized view app.winners") { // random() differs in each restore
			clustertest.Exec(t, targetURL(db), "REFRESH MATERIALIZED VIEW app.winners WITH NO DATA")
			clustertest.Exec(t, targetURL("ours"), "REFRESH MATERIALIZED VIEW app.winners WITH NO DATA")
		}
		theirs, ours := dumpAsSortedLines(t, run, programs, targetURL(db), db), dumpAsSortedLines(t, run, programs, targetURL("ours"), db)
		if theirs != ours {
			t.Errorf("seed %d: dumps differ, want the same as from pg_restore: %s\nfor\n%s",
				seed, diffLines(theirs, ours), strings.Join(statements, ";\n"))
		}
		clustertest.Exec(t, admin, "DROP DATABASE ours", "DROP DATABASE "+db)
	}
}

// drawSchema returns the statements of a random database, and the objects that a restore must report as changed.
func drawSchema(r *rand.Rand, db string) (statements, changed []string) {
	statements = []string{baseSchemaSQL}
	for _, at := range r.Perm(len(featureTemplates))[:len(featureTemplates)/2] {
		statements = append(statements, strings.ReplaceAll(expandTemplate(r, featureTemplates[at]), "DB", db))
	}
	rank := func(text string) int { // first, because settings apply to the next session
		return strings.Count(text, "EVENT") - strings.Count(text[:min(len(text), 40)], " DATABASE ")
	}
	slices.SortStableFunc(statements, func(a, b string) int { return rank(a) - rank(b) })

	for _, object := range slices.Sorted(maps.Keys(recomputedObjectTemplates)) {
		if r.IntN(2) == 0 {
			changed = append(changed, object)
			statements = append(statements, expandTemplate(r, recomputedObjectTemplates[object]))
		}
	}
	return statements, changed
}

// valuesSQL returns all values, including generated ones, as a session of the database sees them.
const valuesSQL = `SELECT coalesce(string_agg(query_to_xml(format('SELECT t::text COLLATE "C" AS t FROM %s t ORDER BY 1', c.oid::regclass), false, true, '')::text, '' ORDER BY relname), '')
	FROM pg_class c WHERE relkind IN ('r', 'p', 'm') AND relispopulated AND NOT relispartition AND relnamespace::regnamespace::text IN ('app', '"app"')`

// dumpAsSortedLines returns a whole database as sorted lines, as PostgreSQL writes it. Rows can have any order.
func dumpAsSortedLines(t *testing.T, run func(string, ...string) string, programs clients.Programs, url, name string) string {
	t.Helper()
	lines := strings.Split(run(programs.DumpPath, "-C", "-d", url), "\n")
	lines = append(lines, strings.Split(clustertest.QueryText(t, url, valuesSQL), "\n")...)
	lines = slices.DeleteFunc(lines, func(line string) bool {
		return line == "" || strings.HasPrefix(line, "--") || strings.HasPrefix(line, `\`) || strings.HasPrefix(line, "COMMENT ON DATABASE") || strings.HasPrefix(line, `{"dbbot"`)
	})
	for i := range lines {
		lines[i] = strings.ReplaceAll(strings.ReplaceAll(lines[i], name, "DB"), "ours", "DB")
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func diffLines(theirs, ours string) (all string) {
	before, after := strings.Split(theirs, "\n"), strings.Split(ours, "\n")
	for _, line := range before {
		if !slices.Contains(after, line) {
			all += "\n- " + line
		}
	}
	for _, line := range after {
		if !slices.Contains(before, line) {
			all += "\n+ " + line
		}
	}
	return all
}
