package effects

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
)

var actionNames = strings.Fields("unknown other call read insert update delete truncate create drop rename grant " +
	"revoke alter retype require release default undefault")

func formatEffect(e Effect) string {
	text := actionNames[e.Action] + " " + strings.Trim(e.Schema+e.Table.GetRelname()+"."+e.Name, ".") + " " + e.NewName
	if e.KeepsValues {
		text += " (keeps)"
	}
	return strings.Join(strings.Fields(text), " ")
}

func readSQL(sql string) []Effect { return NewReader(nil).ReadFile("1_a", script.Parse([]byte(sql))) }

func TestReaderFindsEffectsOfStatements(t *testing.T) {
	const function = "CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS $$ BEGIN DELETE FROM a; RETURN f(); END $$;"

	for _, test := range [][2]string{
		{"UPDATE a SET x = 1, y = coalesce(y, 0) FROM b", "update a.x, update a.y (keeps), read b"},
		{"INSERT INTO a VALUES (1) ON CONFLICT (id) DO UPDATE SET x = 1", "insert a, update a.x"},
		{"MERGE INTO a USING b ON true WHEN MATCHED THEN DELETE", "delete a, read b"},
		{"CREATE TABLE c AS WITH d AS (DELETE FROM a) SELECT", "create c, delete a"},
		{"EXPLAIN ANALYZE DELETE FROM a", "other, delete a"},
		{"TRUNCATE a, b", "truncate a, truncate b"},
		{"SELECT 'DELETE FROM a'", ""},
		{"SET lock_timeout = 1; EXECUTE p", "other, unknown"},
		{"SELEC", "unknown"},

		{"ALTER TABLE a ADD x int CONSTRAINT k UNIQUE, DROP y", "create a.x, create a.k, drop a.y"},
		{"ALTER TABLE a ALTER x TYPE text, ALTER y TYPE int USING y * 2", "retype a.x (keeps), retype a.y"},
		{"ALTER TABLE a ALTER x SET DEFAULT NULL, ALTER y SET DEFAULT 1", "undefault a.x, default a.y"},
		{"ALTER TABLE a RENAME x TO y; ALTER TABLE a RENAME TO b", "rename a.x y, rename a b"},
		{"ALTER TABLE a SET SCHEMA s; ALTER SCHEMA s RENAME TO t", "rename a a, rename s t"},
		{"DROP POLICY p ON s.a; DROP FUNCTION s.f(int); DROP INDEX i", "drop a.p, drop s.f, drop i"},
		{"ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'", "rename mood.sad blue"},

		{"DO $$ BEGIN IF g() THEN DROP TABLE a; END IF; END $$", "drop a, call g"},
		{"DO $$ BEGIN EXECUTE 'DELETE FROM a'; END $$", "delete a"},
		{"DO $$ BEGIN DELETE FROM a; EXECUTE 'DELETE FROM ' || 'b'; END $$", "delete a, unknown"},
		{"DO LANGUAGE plperl $$ 1 $$", "unknown"},
		{"CREATE FUNCTION f() RETURNS int LANGUAGE c AS 'lib', 'f'; SELECT f()", "create f, call f, unknown"},
		{"CREATE FUNCTION f() RETURNS int LANGUAGE plperl AS 'return 1'; SELECT f()", "create f, call f, unknown"},
		{function, "create f"},
		{function + "INSERT INTO b (x) VALUES (1), (f())", "create f, insert b, call f, delete a, call f"},
	} {
		if got := strings.Join(ops.Map(readSQL(test[0]), formatEffect), ", "); got != test[1] {
			t.Errorf("%s: got %q, want %q", test[0], got, test[1])
		}
	}
}

func TestTrackerKnowsWhatIsNew(t *testing.T) {
	for sql, want := range map[string]bool{
		"CREATE TABLE a (x int)":                                     true,
		"CREATE TABLE b (x int); ALTER TABLE b RENAME TO a":          true,
		"DROP TABLE a; CREATE TABLE public.a (x int)":                true,
		"ALTER TABLE a ADD y int; ALTER TABLE a RENAME y TO x":       true,
		"CREATE TABLE IF NOT EXISTS a (x int)":                       false,
		"CREATE TABLE other.a (x int)":                               false,
		"ALTER TABLE b ADD x int":                                    false,
		"CREATE TABLE a (); DROP TABLE a; ALTER TABLE b RENAME TO a": false,
	} {
		var tracker Tracker
		for _, e := range readSQL(sql) {
			tracker.Track(e)
		}
		if got := tracker.IsNew(readSQL("UPDATE a SET x = 1")[0]); got != want {
			t.Errorf("%s: a.x is new = %t, want %t", sql, got, want)
		}
	}
}

var readableFunctions = []string{
	"() RETURNS trigger AS $$ BEGIN NEW.updated_at := now(); DELETE FROM a; RETURN NEW; END $$",
	`() RETURNS trigger AS $$ BEGIN NEW."updatedAt" = now(); SELECT 1 INTO NEW.n; DELETE FROM a; RETURN NULL; END $$`,
	"() RETURNS trigger AS $$ BEGIN CASE TG_OP WHEN 'INSERT' THEN DELETE FROM a; END CASE; RETURN OLD; END $$",
	"() RETURNS trigger AS $$ DECLARE r s.b%ROWTYPE; BEGIN r.n := 1; DELETE FROM a; RETURN NEW; END $$",
	"() RETURNS trigger AS $$ DECLARE r s.b; BEGIN SELECT 1 INTO r.n; DELETE FROM a; RETURN r; END $$",
	`() RETURNS trigger AS $$ DECLARE r s.b; BEGIN r."userId" := 1; DELETE FROM a; RETURN r; END $$`,
	"() RETURNS trigger AS $$ DECLARE m s.mood[]; n b.n%TYPE; BEGIN m[1] := 'x'; DELETE FROM a; RETURN NEW; END $$",
	"() RETURNS trigger AS $$ DECLARE t text; BEGIN FOREACH t IN ARRAY TG_ARGV LOOP DELETE FROM a; END LOOP; END $$",
	"() RETURNS void AS $$ DECLARE c CURSOR FOR TABLE b; BEGIN FOR r IN c LOOP DELETE FROM a; END LOOP; END $$",
	"() RETURNS void AS $$ DECLARE c refcursor; BEGIN OPEN c FOR TABLE b; CLOSE c; DELETE FROM a; END $$",
	"(OUT n integer) RETURNS integer AS $$ BEGIN DELETE FROM a; GET DIAGNOSTICS n = ROW_COUNT; RETURN; END $$",
	"() RETURNS TABLE(n integer) AS $$ BEGIN DELETE FROM a RETURNING id INTO n; RETURN NEXT; END $$",
	"(integer, r s.b) RETURNS SETOF s.b AS $$ DECLARE n ALIAS FOR $1; BEGIN DELETE FROM a; RETURN NEXT r; END $$",
	"(integer) RETURNS integer AS $$ BEGIN $1 := 2; DELETE FROM a; RETURN $1; END $$",
	"() RETURNS trigger AS $$ BEGIN DELETE FROM a; EXCEPTION WHEN unique_violation THEN RAISE; END $$",
}

func TestFunctionsAreReadWithoutTheirTypes(t *testing.T) {
	for _, function := range readableFunctions {
		found := OfFunction("CREATE FUNCTION f" + function + " LANGUAGE plpgsql")
		found = ops.Filter(found, func(e Effect) bool { return !e.Is(Call, Read) })
		if got := strings.Join(ops.Map(found, formatEffect), ", "); got != "delete a" {
			t.Errorf("%s: got %q, want only the deletion", function, got)
		}
	}
}

func TestScanFindsWritesAndCallsByKeywords(t *testing.T) {
	for _, test := range [][2]string{
		{`BEGIN new.updated_at := now(); RETURN new; END`, "call now"},
		{`INSERT INTO public."Audit ""Log""" (a) SELECT 1`, `insert Audit "Log"`},
		{`insert into Sums select 1 on conflict on constraint c do update set n = 1`, "insert sums, update sums"},
		{`IF x THEN UPDATE ONLY a SET n = 1; ELSE DELETE FROM s.Ärger; END IF`, "update a, delete Ärger"},
		{`MERGE INTO a USING b ON true WHEN MATCHED THEN UPDATE SET n = 1`, "insert a, update a, delete a"},
		{`TRUNCATE TABLE a, b`, "truncate a, truncate b"},
		{`SELECT 'DELETE FROM a', r.execute, "execute" FOR NO KEY UPDATE OF r -- UPDATE b`, ""},
		{`DELETE FROM a; OPEN c FOR EXECUTE sql`, "delete a, unknown"},
	} {
		if got := strings.Join(ops.Map(ScanCode(test[0]), formatEffect), ", "); got != test[1] {
			t.Errorf("%s: got %q, want %q", test[0], got, test[1])
		}
	}
}

func FuzzFunctionShowsWriteBeforeAnyText(f *testing.F) {
	for _, rest := range []string{"", "EXECUTE sql;", "TRUNCATE a, b;", "'not closed", "END; BEGIN"} {
		f.Add(rest)
	}
	f.Fuzz(func(t *testing.T, rest string) {
		body := ops.QuoteLiteral("BEGIN DELETE FROM a; " + rest + " END")
		found := OfFunction("CREATE FUNCTION f() RETURNS void LANGUAGE plpgsql AS " + body)
		if !slices.ContainsFunc(found, func(e Effect) bool { return e.Is(Delete, Unknown) }) {
			t.Errorf("%q: got %v, want a deletion or an unknown effect", rest, ops.Map(found, formatEffect))
		}
	})
}
