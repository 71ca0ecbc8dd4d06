package apply

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// newToolCommand returns a call of the real goose or dbmate.
func newToolCommand(tb testing.TB, url string, folder planner.Folder, direction string) *exec.Cmd {
	tb.Helper()
	variable := strings.ToUpper(string(folder.Tool))
	program := os.Getenv(variable)
	if program == "" {
		tb.Skip(variable + " does not say where the program is (.ci/run tools installs it)")
	}

	args := []string{"-allow-missing", "-dir", folder.Dir, "postgres", url, direction}
	if folder.Tool == planner.Dbmate {
		args = []string{"--url", url, "--migrations-dir", folder.Dir, "--no-dump-schema", direction}
	}
	command := exec.CommandContext(tb.Context(), program, args...)
	command.Env = []string{"PGSSLMODE=disable"}
	return command
}

func (p *project) runTool(direction string) {
	p.Helper()
	if output, err := newToolCommand(p, p.url, p.folder, direction).CombinedOutput(); err != nil {
		p.Fatalf("%s %s: %v: %s", p.folder.Tool, direction, err, output)
	}
}

// readContents returns the schema, the rows and the history without its times.
func (p *project) readContents() string {
	historySQL := "SELECT (id, version_id, is_applied)::text FROM goose_db_version"
	if p.folder.Tool == planner.Dbmate {
		historySQL = "SELECT version FROM schema_migrations"
	}

	return clustertest.QueryText(p, p.url, `SELECT string_agg(line, E'\n' ORDER BY line) FROM (
		SELECT concat_ws(' ', table_name, ordinal_position, column_name, data_type, character_maximum_length,
			is_nullable, column_default, identity_generation)
		FROM information_schema.columns WHERE table_schema = 'public'
		UNION ALL SELECT indexdef FROM pg_indexes WHERE schemaname = 'public'
		UNION ALL SELECT pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace = 'public'::regnamespace
		UNION ALL SELECT notes::text FROM notes
		UNION ALL `+historySQL+`) lines (line)`)
}

// turnExamples have SQL for both directions. {n} stands for the version.
var turnExamples = [][2]string{
	{"CREATE TABLE t{n} (id integer PRIMARY KEY);", "DROP TABLE t{n};"},
	{"ALTER TABLE notes ADD c{n} text;\nUPDATE notes SET c{n} = 'a;\nb'", "ALTER TABLE notes DROP c{n};"},
	{"INSERT INTO notes SELECT count(*) + {n} FROM notes;", "UPDATE notes SET id = 2 * id + {n};"},
	{"CREATE INDEX CONCURRENTLY i{n} ON notes (id);", "DROP INDEX CONCURRENTLY i{n};"},
	{"CREATE FUNCTION f{n}() RETURNS int LANGUAGE plpgsql AS $$ BEGIN\nRETURN 1;\nEND $$;", "DROP FUNCTION f{n};"},
}

func TestToolAndDbbotTakeTurns(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, tool := range []planner.Tool{planner.Goose, planner.Dbmate} {
		for seed := range uint64(2) {
			t.Run(fmt.Sprint(tool, "/", seed), func(t *testing.T) {
				t.Parallel()
				takeTurns(t, tool, seed)
			})
		}
	}
}

func takeTurns(t *testing.T, tool planner.Tool, seed uint64) {
	t.Helper()
	random := rand.New(rand.NewPCG(seed, 1))
	shared, alone := newProject(t, tool), newProject(t, tool)
	alone.folder = shared.folder
	shared.writeFile("01_notes.sql", tool.FormatMigration(createNotesSQL+insertNoteSQL))

	for turn, number := range random.Perm(24) {
		direction, plan := "down", planDown(1)
		if len(shared.readStatus().Applied) < 2 || random.IntN(2) == 0 {
			direction, plan = "up", planAllUp
			version, example := strconv.Itoa(number+2), turnExamples[random.IntN(len(turnExamples))]
			lineEnd := []string{"\n", "\r\n"}[random.IntN(2)]
			content := tool.FormatMigration(strings.ReplaceAll(example[0], "{n}", version)) + "\n" + example[1]
			shared.writeFile(version+"_turn.sql", strings.NewReplacer("{n}", version, "\n", lineEnd).Replace(content))
		}

		alone.runTool(direction)
		if uint64(turn)%2 == seed%2 {
			testkit.FailOnError(t, shared.run(plan))
		} else {
			shared.runTool(direction)
		}
		if got, want := shared.readContents(), alone.readContents(); got != want {
			t.Fatalf("after %s in turn %d, got\n%s\nwant\n%s", direction, turn, got, want)
		}
	}
}

func TestToolThatStartsDuringRunWaitsAndSkipsFile(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, tool := range []planner.Tool{planner.Goose, planner.Dbmate} {
		p := newProject(t, tool)
		p.addMigration(1, createNotesSQL)
		p.runTool("up")
		p.addMigration(2, insertNoteSQL)

		command := newToolCommand(t, p.url, p.folder, "up")
		ctx := onFirstCrashPoint(t.Context(), "begun", func() {
			testkit.FailOnError(t, command.Start())
			clustertest.WaitUntil(t, "the tool waits", func() bool {
				return clustertest.QueryText(t, p.url, `SELECT count(*)::text FROM pg_stat_activity
					WHERE datname = current_database() AND wait_event_type = 'Lock'`) == "1"
			})
		})
		_, err := runMigrationsWithContext(ctx, t, p.url, 1, p.folder, planAllUp)
		testkit.FailOnError(t, err)
		testkit.FailOnError(t, command.Wait())
		p.expectState("1 rows, 2 applied, 0 pending")
	}
}

func TestUnclearHistoryStopsGooseAndDbmate(t *testing.T) {
	t.Parallel()
	const gooseColumns = " (id serial, version_id bigint, is_applied boolean, tstamp timestamp);"
	for _, tt := range []struct {
		tool      planner.Tool
		sql, want string
	}{
		{planner.Goose, "CREATE TABLE versions" + gooseColumns, "set migrations.table to public.versions"},
		{planner.Dbmate, "CREATE TABLE versions (version varchar)", "set migrations.table to public.versions"},
		{planner.Dbmate, "CREATE TABLE schema_migrations (version bigint, dirty bool)", "does not belong to dbmate"},
		{
			planner.Goose,
			"CREATE TABLE goose_db_version" + gooseColumns +
				"INSERT INTO goose_db_version VALUES (1, 0, true), (2, 1, true), (3, 1, false)",
			"runs nothing more",
		},
	} {
		p := newProject(t, tt.tool)
		p.writeFile("1_a.sql", tt.tool.FormatMigration(createNotesSQL))
		clustertest.Exec(t, p.url, tt.sql)
		set, err := p.folder.Load()
		testkit.FailOnError(t, err)

		history, err := openConn(t, p.url, tt.tool, 0).ReadHistory(t.Context())
		if err == nil {
			_, err = set.CompareWith(history).PlanUp(0, "")
		}
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", tt.sql, err, tt.want)
		}
	}
}

func TestDbmateCreatesFirstSchemaOfSearchPath(t *testing.T) {
	t.Parallel()
	p := newProject(t, planner.Dbmate)
	p.url += "&search_path=app,public"
	p.addMigration(1, createNotesSQL)
	testkit.FailOnError(t, p.run(planAllUp))

	got := clustertest.QueryText(t, p.url, "SELECT count(*)::text FROM pg_tables WHERE schemaname = 'app'")
	if got != "2" {
		t.Errorf("got %s tables in app, want the notes and the history", got)
	}
}

func TestDbbotRunsRandomFileOnlyIfToolDoes(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	common := []string{
		insertNoteSQL, insertNoteSQL + " -- why", "INSERT INTO notes", "VALUES (2);", "", " ", "-- a note;",
		"/* a note */", "SELECT 'a;\n';", "SELECT 1 / 0;", "VACUUM notes;",
	}
	for tool, markers := range map[planner.Tool][]string{
		planner.Goose: {
			"-- +goose Up", "-- +goose Down", "-- +goose StatementBegin", "-- +goose StatementEnd",
			"-- +goose StatementBegin\nSELECT 1\n-- +goose StatementEnd", " -- +goose Down",
		},
		planner.Dbmate: {"-- migrate:up", "-- migrate:down", "-- migrate:upper", " -- migrate:down"},
	} {
		shared, alone := newProject(t, tool), newProject(t, tool)
		alone.folder = shared.folder
		shared.writeFile("100_notes.sql", tool.FormatMigration(createNotesSQL))
		random, parts := rand.New(rand.NewPCG(1, 1)), slices.Concat(common, markers[2:])

		for version := 101; version < 140; version++ {
			lines := slices.Clone(markers[:2])
			for range 1 + random.IntN(3) {
				place := []int{0, 1, 1, 1, 1, len(lines)}[random.IntN(6)]
				lines = slices.Insert(lines, place, parts[random.IntN(len(parts))])
			}
			compareFile(shared, alone, fmt.Sprint(version, "_a.sql"), strings.Join(lines, "\n"))
		}
	}
}

func compareFile(shared, alone *project, name, content string) {
	shared.writeFile(name, content)
	output, toolErr := newToolCommand(alone, alone.url, alone.folder, "up").CombinedOutput()
	if err := shared.run(planAllUp); (err == nil) != (toolErr == nil) {
		shared.Fatalf("%q: dbbot says %v, and the tool %s", content, err, output)
	}

	if toolErr == nil && shared.readContents() != alone.readContents() {
		shared.Fatalf("%q: got\n%s\nwant\n%s", content, shared.readContents(), alone.readContents())
	}
	if toolErr != nil {
		testkit.FailOnError(shared, os.Remove(filepath.Join(shared.folder.Dir, name)))
	}
}
