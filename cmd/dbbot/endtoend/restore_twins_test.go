package endtoend

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const twinsSchemaSQL = `
	DROP TABLE IF EXISTS invoices, notes, schema_migrations;
	CREATE TABLE schema_migrations AS SELECT 1::bigint AS version, false AS dirty;
	CREATE TABLE notes (id int PRIMARY KEY);
	CREATE TABLE invoices (id int PRIMARY KEY, col_a numeric, col_b int, col_c int);
	INSERT INTO invoices SELECT n, n + 0.25, n * 3, n % 2 FROM generate_series(1, 40) n`

// twinMigration has {old} for a column that exists, and {new} for a free name.
type twinMigration struct {
	sql        string
	removesOld bool
	isHarmless bool // it must cause no question and no warning
}

var twinMigrations = []twinMigration{
	{sql: "ALTER TABLE invoices RENAME {old} TO {new}", removesOld: true, isHarmless: true},
	{sql: "ALTER TABLE invoices ALTER {old} TYPE numeric(20, 2)", isHarmless: true},
	{sql: "ALTER TABLE invoices ADD {new} int NOT NULL DEFAULT 7", isHarmless: true},
	{sql: "UPDATE notes SET id = id + 1; CREATE INDEX ON invoices ({old})", isHarmless: true},
	{sql: "ALTER TABLE invoices RENAME {old} TO {new}; UPDATE invoices SET {new} = {new} * 100", removesOld: true},
	{sql: "ALTER TABLE invoices ALTER {old} TYPE bigint USING {old} * 100"},
	{sql: "UPDATE invoices SET {old} = {old} * 100"},
	{sql: "UPDATE invoices SET {old} = -1 WHERE id > 35"},
	{sql: "ALTER TABLE invoices ADD {new} int; UPDATE invoices SET {new} = {old} + 1"},
	{sql: "ALTER TABLE invoices ADD {new} int; UPDATE invoices SET {new} = id / 36;" +
		"ALTER TABLE invoices ALTER {new} SET NOT NULL"},
}

// The twin gets the same migrations as the live database, but never loses a row.
func TestRestoredRowsEqualTheirTwinsOrAnswerNamesTheCause(t *testing.T) {
	t.Parallel()
	seeds := uint64(60)
	if testkit.IsShortened(t) {
		seeds = 10
	}

	// Each seed leaves dead rows in the catalogue. Autovacuum would lock it, and a plan waits only briefly for locks.
	server := clustertest.Start(t, map[string]string{"autovacuum": "off"})
	clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE live", "CREATE DATABASE twin", "CREATE DATABASE copy")
	liveURL := server.URL("live")
	twinURL := server.URL("twin")
	copyURL := server.URL("copy")

	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			for _, url := range []string{liveURL, twinURL, copyURL} {
				clustertest.Exec(t, url, twinsSchemaSQL)
			}
			story := &twinStory{
				t: t, random: rand.New(rand.NewPCG(seed, 0)), liveURL: liveURL, twinURL: twinURL, dir: t.TempDir(),
				columns: []string{"col_a", "col_b", "col_c"}, writers: map[string][]string{},
			}
			story.loseRowsAndMigrate()
			story.judgeAnswer(story.restoreRows(copyURL, ""))
		})
	}
}

func TestRowsThatMissedAMigrationWaitForAChoice(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const lastRowSQL = "SELECT coalesce(max(col_b) FILTER (WHERE id = 40), 0)::text FROM invoices"
	const cents = "UPDATE invoices SET col_b = col_b * 100"

	for arguments, want := range map[string]string{
		"":                        "0",
		"set col_c = 5":           "0",
		"set col_b = col_b * 100": "12000",
		"as-is":                   "120",
		"as-is set col_c = 5":     "120",
		"columns=col_b":           "0",
		"columns=col_c":           "0", // it restores another column, and no missing row
	} {
		story := &twinStory{t: t, liveURL: clustertest.NewDatabase(t), dir: t.TempDir()}
		copyURL := clustertest.NewDatabase(t)
		clustertest.Exec(t, copyURL, twinsSchemaSQL)
		clustertest.Exec(t, story.liveURL, twinsSchemaSQL, "DELETE FROM invoices WHERE id = 40", cents,
			"UPDATE invoices SET col_c = 9", "UPDATE schema_migrations SET version = 2")
		story.writeFile("1_init", "")
		story.writeFile("2_cents", cents)

		shown, isRestored := story.restoreRows(copyURL, arguments)

		wantsQuestion := want == "0" && arguments != "columns=col_c"
		if isRestored == wantsQuestion || strings.Contains(shown, "Which values") != wantsQuestion {
			t.Errorf("%q: got\n%s\nwant a question: %t", arguments, shown, wantsQuestion)
		}
		if got := clustertest.QueryText(t, story.liveURL, lastRowSQL); got != want {
			t.Errorf("%q: the lost row has %s, want %s", arguments, got, want)
		}
	}
}

type twinStory struct {
	t                     *testing.T
	random                *rand.Rand
	liveURL, twinURL, dir string

	columns       []string
	writers       map[string][]string // the files that have given each column other values
	harmlessFiles []string
}

func (ts *twinStory) loseRowsAndMigrate() {
	losses := []string{"id > 35", "id % 7 = 0", "id > 1", "true"}
	loss := "DELETE FROM invoices WHERE " + losses[ts.random.IntN(len(losses))]
	ts.t.Log(loss)
	clustertest.Exec(ts.t, ts.liveURL, loss)

	ts.writeFile("1_init", "")
	for i := range 1 + ts.random.IntN(3) {
		ts.applyMigration(i+2, twinMigrations[ts.random.IntN(len(twinMigrations))])
	}
}

func (ts *twinStory) writeFile(name, sql string) {
	testkit.FailOnError(ts.t, os.WriteFile(filepath.Join(ts.dir, name+".up.sql"), []byte(sql), 0o600))
}

func (ts *twinStory) applyMigration(version int, m twinMigration) {
	position := ts.random.IntN(len(ts.columns))
	file, old, changed := fmt.Sprint(version, "_file"), ts.columns[position], ts.columns[position]
	if strings.Contains(m.sql, "{new}") {
		changed = fmt.Sprint("col_", version)
		ts.columns = append(ts.columns, changed)
	}
	if m.removesOld {
		ts.columns = slices.Delete(ts.columns, position, position+1)
		ts.writers[changed] = ts.writers[old]
	}
	if m.isHarmless {
		ts.harmlessFiles = append(ts.harmlessFiles, file)
	} else {
		ts.writers[changed] = append(ts.writers[changed], file)
	}

	sql := strings.NewReplacer("{old}", old, "{new}", changed).Replace(m.sql)
	ts.t.Log(file, sql)
	ts.writeFile(file, sql)
	clustertest.Exec(ts.t, ts.twinURL, sql)
	clustertest.Exec(ts.t, ts.liveURL, sql, fmt.Sprint("UPDATE schema_migrations SET version = ", version))
}

// restoreRows returns the card or the question. It runs the plan of a card.
func (ts *twinStory) restoreRows(copyURL, arguments string) (shown string, isRestored bool) {
	folder := planner.Folder{Tool: planner.GolangMigrate, Dir: ts.dir}
	d := config.Database{
		Name: "shop", Environment: "staging", URL: ops.Secret(ts.liveURL),
		Migrations: &config.Migrations{Tool: folder.Tool, Dir: folder.Dir, Rehearse: config.RehearseNever},
	}
	cfg := config.Config{Databases: []config.Database{d}}
	migrator := services.NewMigrations(cfg, nil, nil, nil)

	runner := &statementRunner{requests: map[approval.RequestID]approval.Request{}}
	runner.commands = wiredtest.Tools{
		Targets:   []ops.Target{d.Target()},
		Databases: map[string]command.Database{d.Name: {Provider: fakeProvider{}, Migrations: folder}},
		Requests:  runner, Migrator: migrator, Statements: localCopyRunner{migrator.ForStatements(), ts.t, copyURL},
	}.CommandSet()

	clustertest.Exec(ts.t, ts.liveURL, "DROP SCHEMA IF EXISTS dbbot_migrations CASCADE")
	shown = runner.showCardAndOutcome(ts.t, "restore rows dbbot-look-7 shop invoices "+arguments)
	shown, _, _ = strings.Cut(shown, "It can be undone for a week.") // the outcome comes too late for a decision
	return shown, len(runner.requests) > 0
}

func (ts *twinStory) judgeAnswer(shown string, isRestored bool) {
	isNamed := func(file string) bool { return strings.Contains(shown, file) }
	if slices.ContainsFunc(ts.harmlessFiles, isNamed) {
		ts.t.Errorf("got a warning of a harmless file:\n%s", shown)
	}

	if !isRestored {
		isAskedFor := func(column string) bool {
			return len(ts.writers[column]) > 0 && strings.Contains(shown, "invoices."+column+" = <")
		}
		if !slices.ContainsFunc(ts.columns, isAskedFor) {
			ts.t.Errorf("got no rows, and no question about a changed column:\n%s", shown)
		}
		return
	}

	live, twin := clustertest.Connect(ts.t, ts.liveURL), clustertest.Connect(ts.t, ts.twinURL)
	for _, column := range ts.columns {
		sql := "SELECT array_agg(" + column + " ORDER BY id)::text FROM invoices"
		if worldtest.QueryText(ts.t, live, sql) != worldtest.QueryText(ts.t, twin, sql) {
			ts.t.Errorf("%s differs from its twin, and nobody was asked:\n%s", column, shown)
		}
	}
}
