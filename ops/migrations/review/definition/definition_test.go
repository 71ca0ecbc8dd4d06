package definition

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

const shopSQL = `
CREATE TABLE vouchers (id int PRIMARY KEY, holder text, uses int, max_uses int);
CREATE POLICY own ON vouchers FOR SELECT USING (holder = current_user AND uses < max_uses);
CREATE VIEW unused WITH (security_barrier) AS SELECT id FROM vouchers WHERE uses = 0 AND max_uses > 0;
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER touch BEFORE INSERT OR UPDATE ON vouchers FOR EACH ROW EXECUTE FUNCTION touch();
CREATE FUNCTION absolute(int) RETURNS int LANGUAGE internal AS 'int4abs';
CREATE FUNCTION redeem(wanted int) RETURNS void LANGUAGE sql SECURITY DEFINER AS $$
  UPDATE vouchers SET uses = uses + 1
  WHERE id = wanted
    AND uses < max_uses
$$`

// compareAfter runs a migration in a transaction that it rolls back.
func compareAfter(t *testing.T, conn *pgx.Conn, migrationSQL string) []Change {
	t.Helper()
	exec := func(sql string) { testkit.FailOnError(t, conn.PgConn().Exec(t.Context(), sql).Close()) }
	read := func() (database catalog.Database) {
		var batch pgx.Batch
		batch.Queue(catalog.CopySQL()).QueryRow(connect.ScanInto(&database))
		testkit.FailOnError(t, conn.SendBatch(t.Context(), &batch).Close())
		return database
	}

	exec("BEGIN; SET LOCAL jit = off")
	defer exec("ROLLBACK")
	before := read()
	exec(migrationSQL)
	after := read()
	return Compare(&before, &after, []string{migrationSQL})
}

// formatChanges omits the kept lines, and the table's name that older servers write before the columns of a view.
func formatChanges(changes []Change) string {
	var lines []string
	for _, c := range changes {
		lines = append(lines, strings.TrimSpace(fmt.Sprintln(c.Action, c.Kind, c.Name, c.NewName)))
		if c.IsUnreadable {
			lines = append(lines, "unreadable")
		}
		for _, line := range c.Lines {
			if line.Sign != Kept {
				lines = append(lines, string(line.Sign)+" "+strings.ReplaceAll(line.Text, "vouchers.", ""))
			}
		}
	}
	return strings.Join(lines, " | ")
}

func TestCompareShowsWhatDefinitionsLoseAndGain(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, shopSQL)
	conn := clustertest.Connect(t, url)

	const redeem = "CREATE OR REPLACE FUNCTION redeem(wanted int) RETURNS void LANGUAGE sql "
	const update = "\nUPDATE vouchers SET uses = uses + 1\nWHERE id = wanted\n"
	for _, tt := range []struct{ name, sql, want string }{
		{
			"lost condition and property",
			redeem + "AS $$" + update + "$$",
			"replaced function redeem | - SECURITY DEFINER | - AND uses < max_uses",
		},
		{
			"other layout",
			redeem + "SECURITY DEFINER AS $$ -- counts\nupdate \"vouchers\"\nset uses=uses+1 where id = wanted\n" +
				"and uses < max_uses $$",
			"replaced function redeem",
		},
		{
			"dropped and created with another argument",
			"DROP FUNCTION redeem; CREATE FUNCTION redeem(wanted bigint) RETURNS void LANGUAGE sql " +
				"SECURITY DEFINER AS $$" + update + "AND uses < max_uses $$",
			"replaced function redeem | - FUNCTION public.redeem(wanted integer) | " +
				"+ FUNCTION public.redeem(wanted bigint)",
		},
		{
			"altered function",
			"ALTER FUNCTION redeem SECURITY INVOKER",
			"replaced function redeem | - SECURITY DEFINER",
		},
		{
			"other language",
			"CREATE OR REPLACE FUNCTION absolute(int) RETURNS int LANGUAGE internal AS 'int4um'",
			"replaced function absolute | unreadable",
		},
		{
			"policy under another name",
			"DROP POLICY own ON vouchers; CREATE POLICY other ON vouchers FOR SELECT USING (id = 1 OR id = 2);" +
				"CREATE POLICY mine ON vouchers FOR SELECT USING (holder = current_user)",
			"replaced policy own mine | - AND uses < max_uses | " +
				"new policy other | + FOR SELECT TO public | + USING id = 1 | + OR id = 2",
		},
		{
			"dropped policy",
			"DROP POLICY own ON vouchers",
			"dropped policy own | - FOR SELECT TO public | - USING holder = CURRENT_USER | - AND uses < max_uses",
		},
		{
			"view",
			"CREATE OR REPLACE VIEW unused AS SELECT id, holder FROM vouchers WHERE uses = 0",
			"replaced view unused | - WITH (security_barrier) | + holder | - AND max_uses > 0",
		},
		{
			"trigger",
			"DROP TRIGGER touch ON vouchers;" +
				"CREATE TRIGGER touch BEFORE INSERT ON vouchers FOR EACH ROW EXECUTE FUNCTION touch()",
			"replaced trigger touch | - BEFORE INSERT OR UPDATE FOR EACH ROW | + BEFORE INSERT FOR EACH ROW",
		},
		{"disabled trigger", "ALTER TABLE vouchers DISABLE TRIGGER touch", "replaced trigger touch | + DISABLED"},
		{"dropped table", "DROP TABLE vouchers CASCADE", "dropped view unused"},
		{"dropped function", "DROP FUNCTION redeem", "dropped function redeem"},

		{"added column", "ALTER TABLE vouchers ADD note text", ""},
		{"new objects", "CREATE POLICY more ON vouchers USING (true); CREATE VIEW one AS SELECT 1", ""},
		{"renamed column", "ALTER TABLE vouchers RENAME holder TO person", ""},
		{"renamed objects", "ALTER FUNCTION redeem RENAME TO spend; ALTER TRIGGER touch ON vouchers RENAME TO t", ""},
		{"renamed table", "DROP VIEW unused; ALTER TABLE vouchers RENAME TO coupons", "dropped view unused"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := formatChanges(compareAfter(t, conn, tt.sql)); got != tt.want {
				t.Errorf("\n got %s\nwant %s", got, tt.want)
			}
		})
	}
}

func splitFunction(body string) []codeLine {
	return (&object{kind: Function, sql: "FUNCTION f()\nAS $function$" + body + "$function$"}).splitLines(Mask{})
}

func TestOnlyChangedLinesHaveWeight(t *testing.T) {
	const old = "SELECT a\nFROM orders\nWHERE paid\nORDER BY a"
	for present, want := range map[string]string{
		"SELECT a\nFROM public.orders\nORDER BY a":                             "WHERE paid",
		"SELECT a, b\nFROM orders WHERE paid AND b\nORDER BY a":                "",
		"SELECT a, paid\nFROM orders\nWHERE a > 0\nORDER BY a":                 "WHERE paid",
		"SELECT 1;\nORDER BY a;\nSELECT 2;\nSELECT a\nFROM orders\nWHERE paid": "",
	} {
		var weighed []string
		for _, line := range compareLines(splitFunction(old), splitFunction(present)) {
			if line.Sign == Removed && line.Weight > 0 {
				weighed = append(weighed, line.Text)
			}
		}
		if got := strings.Join(weighed, "|"); got != want {
			t.Errorf("%q: removed lines with weight = %q, want %q", present, got, want)
		}
	}
}

func TestOffsetIsWhereLinesBeginToDiffer(t *testing.T) {
	lines := compareLines(splitFunction("  SELECT é, b, c"), splitFunction("PERFORM 1;\nselect é,  c"))

	got := ops.Map(lines[1:], func(line Line) string { return line.Text[line.Offset:] })
	if want := []string{"b, c", "PERFORM 1;", "c"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// BenchmarkCompareLines changes every fifth line.
func BenchmarkCompareLines(b *testing.B) {
	for _, lineCount := range []int{200, 2000} {
		b.Run(fmt.Sprint(lineCount), func(b *testing.B) {
			var before, after strings.Builder
			for i := range lineCount {
				fmt.Fprintf(&before, "PERFORM step(%d, 'open', 0);\n", i)
				fmt.Fprintf(&after, "PERFORM step(%d, 'open', %d);\n", i, i%5/4)
			}
			for b.Loop() {
				compareLines(splitFunction(before.String()), splitFunction(after.String()))
			}
		})
	}
}

func FuzzDifferenceIsEmptyOnlyForSameTerms(f *testing.F) {
	f.Add("SELECT 1\n-- a\nFROM t", "select 1 from t")
	f.Add("'a\nb' $$", "/* \"")
	f.Fuzz(func(t *testing.T, old, present string) {
		before := splitFunction(old)
		after := splitFunction(present)
		if len(compareLines(before, after)) == 0 && joinTerms(before...) != joinTerms(after...) {
			t.Errorf("no difference between %q and %q", old, present)
		}
		if lines := compareLines(before, before); len(lines) > 0 {
			t.Errorf("%q differs from itself in %+v", old, lines)
		}
	})
}
