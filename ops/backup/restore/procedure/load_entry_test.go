package procedure_test

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// rejectedObjectCases are databases with objects that PostgreSQL rejects in a restore, although all rows can be restored.
var rejectedObjectCases = map[string]rejectedObjectCase{
	"a foreign key that was violated": {
		sql: `CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (id int, parent int CONSTRAINT has_parent REFERENCES parent); INSERT INTO parent VALUES (1), (2);
			INSERT INTO child VALUES (1, 1), (2, 2); SET session_replication_role = replica; DELETE FROM parent WHERE id = 1`,
		wantIncomplete: []string{"foreign key has_parent of public.child is not validated: ", "(23503)", "ALTER TABLE public.child VALIDATE CONSTRAINT has_parent;"},
	},
	"a foreign key that was violated, beside a view that can be filled later": {
		needsOwnDatabase: true,
		sql: `CREATE TABLE category (id int PRIMARY KEY, parent int); CREATE FUNCTION known(int) RETURNS boolean LANGUAGE sql STABLE AS 'SELECT $1 IS NULL OR EXISTS (SELECT FROM public.category WHERE id = $1)';
			ALTER TABLE category ADD CONSTRAINT known_parent CHECK (known(parent)); INSERT INTO category VALUES (1, NULL); INSERT INTO category VALUES (2, 1);
			CREATE MATERIALIZED VIEW categories AS SELECT count(*) FROM category; CREATE TABLE item (category int CONSTRAINT of_category REFERENCES category); INSERT INTO item VALUES (1), (2);
			SET session_replication_role = replica; INSERT INTO item VALUES (3)`,
		equalQuery: "SELECT count::text FROM categories", wantIncomplete: []string{"foreign key of_category of public.item is not validated: ", "(23503)", "ALTER TABLE public.item VALIDATE CONSTRAINT of_category;"},
	},
	"a check that looks for other rows": {
		sql: `CREATE TABLE category (id int PRIMARY KEY, parent int); CREATE FUNCTION known(int) RETURNS boolean LANGUAGE sql STABLE AS 'SELECT $1 IS NULL OR EXISTS (SELECT FROM public.category WHERE id = $1)';
			ALTER TABLE category ADD CONSTRAINT known_parent CHECK (known(parent)); INSERT INTO category VALUES (1, NULL); INSERT INTO category VALUES (2, 1)`,
		equalQuery: "SELECT pg_get_constraintdef(oid) || convalidated FROM pg_constraint WHERE conname = 'known_parent'",
	},
	"a check that is not true any more": {
		sql: `CREATE TABLE season (id int, ends date CONSTRAINT open CHECK (ends > '2020-01-01')); INSERT INTO season VALUES (1, '2021-01-01');
			CREATE FUNCTION open(date) RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT true'; ALTER TABLE season ADD CONSTRAINT still_open CHECK (open(ends));
			CREATE OR REPLACE FUNCTION open(date) RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT false'`,
		wantIncomplete: []string{"constraint still_open of public.season is not validated: ", "(23514)", "VALIDATE CONSTRAINT still_open;"},
	},
	"a domain that is not true any more": {
		sql: `CREATE FUNCTION fits(int) RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT true'; CREATE DOMAIN size AS int CONSTRAINT fitting CHECK (fits(VALUE)); CREATE TABLE shoe (id size); INSERT INTO shoe VALUES (40);
			CREATE OR REPLACE FUNCTION fits(int) RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT false'`,
		wantIncomplete: []string{"constraint fitting of public.size is not validated: ", "(23514)", "ALTER DOMAIN public.size VALIDATE CONSTRAINT fitting;"},
	},
	"a generated column on a bare function": {
		sql: `CREATE FUNCTION small(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT lower($1)'; CREATE FUNCTION plain(text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN small($1); END';
			CREATE TABLE person (name text, plain text GENERATED ALWAYS AS (plain(name)) STORED); INSERT INTO person VALUES ('Åsa')`,
		equalQuery: "SELECT string_agg(plain, ' ') FROM person", wantFix: "ALTER FUNCTION public.plain(text) SET search_path = public;",
	},
	"an index on a bare function": { // ANALYZE evaluates it, too
		needsOwnDatabase: true, lastMajor: 16, // later servers refuse to create one
		sql: `CREATE FUNCTION small(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT lower($1)'; CREATE FUNCTION plain(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'SELECT small($1)';
			CREATE TABLE person (name text); INSERT INTO person VALUES ('Åsa'), ('Bo'); CREATE INDEX person_plain ON person (plain(name)); ANALYZE`,
		equalQuery: "SELECT string_agg(concat(tablename, attname, n_distinct), ' ' ORDER BY tablename) FROM pg_stats WHERE schemaname = 'public'", wantFix: "ALTER FUNCTION public.plain(text) SET search_path = public;",
	},
	"a table without triggers while its rows come": {
		sql: `CREATE TABLE stock (id int, seen int DEFAULT 0); CREATE FUNCTION count_up() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.seen = NEW.seen + 1; RETURN NEW; END';
			CREATE TRIGGER up BEFORE INSERT ON stock FOR EACH ROW EXECUTE FUNCTION count_up(); CREATE FUNCTION held() RETURNS boolean LANGUAGE sql STABLE AS 'SELECT true';
			ALTER TABLE stock ADD CONSTRAINT others CHECK (id < 0 OR held()); INSERT INTO stock VALUES (1);
			CREATE OR REPLACE FUNCTION held() RETURNS boolean LANGUAGE sql STABLE AS 'SELECT EXISTS (SELECT FROM public.stock)'`,
		equalQuery: "SELECT concat(sum(seen), max(tgenabled)) FROM stock, pg_trigger WHERE tgname = 'up'",
	},
	"a collation that the server lacks": {
		sql: `CREATE COLLATION pg_catalog."es_XX" (LOCALE = 'C'); CREATE TABLE sorted (name text COLLATE "es_XX" UNIQUE, town text); INSERT INTO sorted VALUES ('Zoe', 'Ávila');
			CREATE INDEX ON sorted (lower(town) COLLATE "es_XX")`,
		wantIncomplete: []string{"text of the collation es_XX is sorted like C"},
	},
	"a view of a server that is away": {
		sql: `CREATE FUNCTION far() RETURNS int LANGUAGE sql AS 'SELECT 1'; CREATE MATERIALIZED VIEW of_far AS SELECT public.far();
			CREATE OR REPLACE FUNCTION far() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RAISE 'could not connect' USING ERRCODE = '08001'; END $$`,
		wantIncomplete: []string{"materialized view public.of_far is not filled: could not connect (08001)", "REFRESH MATERIALIZED VIEW public.of_far;"},
	},
	"a function that fails with an internal error": {
		sql: `CREATE FUNCTION srid(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT $1'; CREATE TABLE place (id int); INSERT INTO place VALUES (1); CREATE INDEX by_srid ON place (srid(id));
			CREATE OR REPLACE FUNCTION srid(int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RAISE 'no such SRID' USING ERRCODE = 'XX000'; END $$`,
		wantIncomplete: []string{"index public.by_srid is left out: no such SRID (XX000)"},
	},
	"a function of an extension that was declared immutable": {
		sql: `CREATE EXTENSION unaccent; ALTER FUNCTION unaccent(text) IMMUTABLE; CREATE TABLE guest (name text, plain text GENERATED ALWAYS AS (lower(unaccent(name))) STORED);
			INSERT INTO guest VALUES ('Zoé'); CREATE INDEX guest_plain ON guest (unaccent(name))`,
		equalQuery: "SELECT concat(max(plain), to_regclass('guest_plain')) FROM guest",
	},
	"values that name an index": {
		sql: `CREATE TABLE sold (id int); CREATE MATERIALIZED VIEW totals AS SELECT count(*) AS n FROM sold; CREATE UNIQUE INDEX totals_n ON totals (n); CREATE INDEX sold_id ON sold (id);
			CREATE TABLE watched (relation regclass, note text); INSERT INTO watched VALUES ('totals_n', 'x'), ('sold_id', 'y'), ('totals', 'z')`,
		equalQuery: "SELECT string_agg(concat(relation, note), ' ' ORDER BY note) FROM watched",
	},
	"a column whose function is not immutable any more": {
		sql: `CREATE FUNCTION half(int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN $1 / 2; END'; CREATE TABLE halves (id int DEFAULT 7 CHECK (id > 0), half int GENERATED ALWAYS AS (half(id)) STORED, "Note" varchar(9) NOT NULL);
			INSERT INTO halves VALUES (4, DEFAULT, 'x'); ALTER FUNCTION half(int) VOLATILE`,
		equalQuery:     `SELECT concat(sum(id), max("Note"), (SELECT string_agg(pg_get_constraintdef(oid), '') FROM pg_constraint WHERE conrelid = 'halves'::regclass)) FROM halves`,
		wantIncomplete: []string{"part of table public.halves is left out: ", "(42P17)", "ADD COLUMN half int"},
	},
	"a column whose function fails": {
		sql: `CREATE FUNCTION region(text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN left($1, 1); END'; CREATE TABLE trip (town text, region text GENERATED ALWAYS AS (region(town)) STORED);
			INSERT INTO trip VALUES ('Ås'); CREATE OR REPLACE FUNCTION region(text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RAISE ''regions are gone''; END'`,
		equalQuery: "SELECT max(town) FROM trip", wantIncomplete: []string{"generated column of public.trip is left out: regions are gone (P0001)", "ADD region text GENERATED ALWAYS AS"},
	},
	"a key of rows that are there twice": {
		sql: `CREATE TABLE twice (id int); INSERT INTO twice VALUES (1), (2); CREATE FUNCTION same(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT $1'; CREATE UNIQUE INDEX once ON twice (same(id));
			CREATE OR REPLACE FUNCTION same(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 0'`,
		wantIncomplete: []string{"index public.once is left out: ", "(23505)", "CREATE UNIQUE INDEX once ON public.twice"},
	},
}

type rejectedObjectCase struct {
	sql            string
	equalQuery     string   // a query with the same result in both databases; may be empty
	wantIncomplete []string // parts of the description of the incomplete object
	wantFix        string   // part of the fix for an object that could be created

	needsOwnDatabase bool // needs its own database, because the names conflict with others
	lastMajor        int  // last version that supports this; 0: all
}

// Whatever objects PostgreSQL rejects, all rows are restored. Each object is either restored or reported with
// PostgreSQL's reason and the SQL that creates it. A verification predicts the same result.
func TestAllRowsAreRestoredAndRejectedObjectsReported(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, needsOwnDatabase := range []bool{false, true} {
		t.Run(fmt.Sprintf("apart: %t", needsOwnDatabase), func(t *testing.T) {
			t.Parallel()
			url := NewExclusiveDatabase(t)
			version, err := strconv.Atoi(QueryText(t, url, "SHOW server_version_num"))
			Must(t, err)
			all, incomplete := maps.Clone(rejectedObjectCases), 0
			maps.DeleteFunc(all, func(_ string, r rejectedObjectCase) bool {
				return r.needsOwnDatabase != needsOwnDatabase || r.lastMajor > 0 && version/10000 > r.lastMajor
			})
			for _, what := range slices.Sorted(maps.Keys(all)) {
				clustertest.Exec(t, url, all[what].sql)
				incomplete += min(len(all[what].wantIncomplete), 1)
			}
			own := DatabaseName(t, url) + "_back"
			s := TakeBackup(t, url, BackupFormat{HasZstd: true})
			r, err := restoreInto(t.Context(), s, withThreeSessions(NewTarget(url, own)), IgnoreProgress)
			Must(t, err)
			back := URLForDatabase(t, url, own)
			got, _ := ReadInventory(t, back)
			if len(r.IncompleteTables) > 0 ||
				!slices.EqualFunc(got.Tables, s.Backup.Contents.Tables, func(a, b backup.Table) bool {
					written, _, _ := strings.Cut(a.Hash, "/")
					return strings.HasPrefix(b.Hash, written) && a.Rows == b.Rows || b.Hash == ""
				}) {
				t.Errorf("incomplete tables = %q, tables = %v; want all rows of %v",
					r.IncompleteTables, got.Tables, s.Backup.Contents.Tables)
			}
			v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(url)}, backup.VerifyByRestoring,
				IgnoreProgress)
			if err != nil || len(v.Problems) > 0 || len(v.IncompleteObjects) != incomplete || len(r.IncompleteObjects) != incomplete {
				t.Errorf("want %d incomplete objects, got: %s\nverification = %+v, %v",
					incomplete, backup.FormatRepairScript(r.IncompleteObjects), v, err)
			}
			for what, tt := range all {
				if !describesOneObject(r.IncompleteObjects, tt.wantIncomplete) {
					t.Errorf("%s: repair script = %s\nwant %q for one object",
						what, backup.FormatRepairScript(r.IncompleteObjects), tt.wantIncomplete)
				}
				if tt.equalQuery != "" && QueryText(t, back, tt.equalQuery) != QueryText(t, url, tt.equalQuery) {
					t.Errorf("%s: query result = %s, want %s", what, QueryText(t, back, tt.equalQuery),
						QueryText(t, url, tt.equalQuery))
				}
				for _, notes := range [][]string{r.Notes, v.Notes} {
					if !strings.Contains(strings.Join(notes, " "), tt.wantFix) {
						t.Errorf("%s: notes = %q, want %s", what, notes, tt.wantFix)
					}
				}
			}
			clustertest.Exec(t, url, "DROP DATABASE "+own)
		})
	}
}

// describesOneObject reports whether the description of one single object contains all parts.
func describesOneObject(incomplete []backup.IncompleteObject, all []string) bool {
	return len(all) == 0 || slices.ContainsFunc(incomplete, func(one backup.IncompleteObject) bool {
		text := backup.FormatRepairScript([]backup.IncompleteObject{one})
		return !slices.ContainsFunc(all, func(want string) bool { return !strings.Contains(text, want) })
	})
}

// Rows and statistics are computed with the application's search path even if nothing else fails.
func TestGeneratedColumnsAreRestoredWithApplicationSearchPath(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, rejectedObjectCases["a generated column on a bare function"].sql, "CREATE TABLE town (name text); INSERT INTO town VALUES ('Ås')")
	r, err := restoreInto(t.Context(), TakeBackup(t, url, BackupFormat{}), NewTarget(url, "named"), IgnoreProgress)
	if err != nil || len(r.IncompleteTables)+len(r.IncompleteObjects) > 0 || len(r.Notes) != 1 || !strings.Contains(r.Notes[0], "SET search_path = public") {
		t.Errorf("restore = %+v, %v; want it complete, with one note about the search path", r, err)
	}
	clustertest.Exec(t, url, "DROP DATABASE named")
}

// If ANALYZE fails for a table, the report says so, and all other tables get their statistics.
func TestFailedAnalyzeOnlyAddsNoteToRestore(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE share (n int)", "INSERT INTO share VALUES (0)", "CREATE FUNCTION part(int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 1 / $1; END'",
		"CREATE STATISTICS parts ON (part(n)), n FROM share", "CREATE TABLE whole (n int)", "INSERT INTO whole VALUES (1)")
	s, own := TakeBackup(t, url, BackupFormat{HasZstd: true}), DatabaseName(t, url)+"_back"
	r, err := restoreInto(t.Context(), s, NewTarget(url, own), IgnoreProgress)
	Must(t, err)
	if text := strings.Join(r.Notes, " "); len(r.IncompleteTables)+len(r.IncompleteObjects) > 0 || !strings.Contains(text, "public.share") || !strings.Contains(text, "(22012)") || strings.Contains(text, "public.whole") {
		t.Errorf("report = %+v, want it complete, with a note only about public.share", r)
	}
	known := QueryText(t, URLForDatabase(t, url, own),
		"SELECT string_agg(tablename, ' ') FROM pg_stats WHERE schemaname = 'public'")
	if known != "whole" {
		t.Errorf("tables with statistics = %q, want whole", known)
	}
	clustertest.Exec(t, url, "DROP DATABASE "+own)
}
