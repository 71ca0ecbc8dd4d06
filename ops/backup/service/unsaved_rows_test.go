package service

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

// auditTablesSQL has names that need quotes, columns in no alphabetical order, and a foreign key to a later name.
const auditTablesSQL = `CREATE TABLE "Who's" (
		id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
		"Name $HOME" text,
		action text,
		size int GENERATED ALWAYS AS (length(action)) STORED);
	CREATE TABLE "Audit Log" (id int, who int REFERENCES "Who's") PARTITION BY RANGE (id);
	CREATE TABLE log_1 PARTITION OF "Audit Log" FOR VALUES FROM (0) TO (10);
	CREATE TABLE log_rest PARTITION OF "Audit Log" DEFAULT;
	CREATE TABLE jobs (id int);
	INSERT INTO "Who's" ("Name $HOME", action) VALUES ('ana', 'login')`

const laterAuditRowsSQL = `CREATE TABLE log_2 PARTITION OF "Audit Log" FOR VALUES FROM (10) TO (20);
	INSERT INTO "Audit Log" SELECT n, 1 FROM generate_series(1, 30) n`

func findUnsavedRows(t *testing.T, s *Service, database string) (restore.RetainedDatabase, restore.UnsavedRows) {
	t.Helper()
	replaced, _, err := s.ListReplacedDatabases(t.Context(), database)
	testkit.FailOnError(t, err)
	return replaced[0], s.FindUnsavedRows(t.Context(), database, replaced[0])
}

// runInShell runs commands as a person does who has set the variables of psql.
func runInShell(t *testing.T, url string, commands []string) {
	t.Helper()
	login, err := pgx.ParseConfig(url)
	testkit.FailOnError(t, err)
	programs, err := clients.FindProgramsOrNewer(14)
	testkit.FailOnError(t, err)

	script := strings.Join(commands, "\n")
	shell := exec.CommandContext(t.Context(), "sh", "-ec", script)
	shell.Env = []string{
		"PATH=" + filepath.Dir(programs.DumpPath) + ":" + os.Getenv("PATH"),
		"PGHOST=" + login.Host,
		"PGPORT=" + strconv.Itoa(int(login.Port)),
		"PGUSER=" + login.User,
		"PGPASSWORD=" + login.Password,
	}
	if output, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%s\nfails with %v: %s", script, err, output)
	}
}

func TestCopyCommandsBringUnsavedRowsBack(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, newDatabase := range map[string]func(*testing.T) Database{
		"exchanged": newShopDatabase,
		"in place": func(t *testing.T) Database {
			return newHostedService(t, hosted.StartSupabase(t)).databases["shop"]
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDatabase(t)
			d.WithoutRows = []string{"Who's", "Audit Log", "jobs"}
			url := d.LiveURL.Reveal()
			clustertest.Exec(t, url, auditTablesSQL)
			s := newServiceOfTest(t, d)
			id, err := takeVerifiedID(t.Context(), s, d.Name, Origin{})
			testkit.FailOnError(t, err)
			clustertest.Exec(t, url, laterAuditRowsSQL)
			_, err = s.Restore(t.Context(), d.Name, id, Destination{ReplacesLive: true}, Origin{}, ignoreProgress)
			testkit.FailOnError(t, err)

			// The empty table jobs could get rows between the undo and the redo.
			var rows restore.UnsavedRows
			for step, want := range []string{"Audit Log, Who's", "", "Audit Log, Who's, jobs"} {
				if step > 0 {
					retained, _ := findUnsavedRows(t, s, d.Name)
					_, err = s.UndoRestore(t.Context(), d.Name, retained.Name, Origin{}, ignoreProgress)
					testkit.FailOnError(t, err)
				}
				if _, rows = findUnsavedRows(t, s, d.Name); rows.Tables.String() != want {
					t.Errorf("after %d undos: tables = %q, want %q", step, rows.Tables, want)
				}
			}

			runInShell(t, url, rows.CopyCommands)
			const rowsSQL = `SELECT concat_ws(' ', (SELECT count(*) FROM "Audit Log"), w) FROM "Who's" w`
			if got := clustertest.QueryText(t, url, rowsSQL); got != "30 (1,ana,login,5)" {
				t.Errorf("rows = %s, want 30 (1,ana,login,5)", got)
			}
		})
	}
}

func TestUnsavedRowsOfAnOlderMarkComeFromItsBackup(t *testing.T) {
	t.Parallel()
	d := newShopWithLogs(t)
	s := newServiceOfTest(t, d)
	id, err := takeVerifiedID(t.Context(), s, d.Name, Origin{})
	testkit.FailOnError(t, err)

	mark, _ := restore.ParseMark(`{"dbbot":"kept","backup":"` + string(id) + `","at":"2027-01-03T10:00:00Z"}`)
	retained := restore.RetainedDatabase{Name: "before", LiveName: "dropped", BackupID: mark.Backup, Mark: mark}

	rows := s.FindUnsavedRows(t.Context(), d.Name, retained)
	if rows.Tables.String() != "logs" || rows.CopyCommands != nil {
		t.Errorf("got %+v, want the table logs, and no commands without a live database", rows)
	}
}

func TestUnsavedRowsAreUnknownOnlyForAnOlderMarkWithoutItsBackup(t *testing.T) {
	t.Parallel()
	d := newShopDatabase(t)
	s := newServiceOfTest(t, d)
	id, err := takeVerifiedID(t.Context(), s, d.Name, Origin{})
	testkit.FailOnError(t, err)
	_, err = s.Restore(t.Context(), d.Name, id, Destination{ReplacesLive: true}, Origin{}, ignoreProgress)
	testkit.FailOnError(t, err)

	retained, _ := findUnsavedRows(t, s, d.Name)
	retained.BackupID = "shop-20200101-000000-0000"
	if rows := s.FindUnsavedRows(t.Context(), d.Name, retained); rows.Fault != nil || len(rows.Tables) > 0 {
		t.Errorf("got %+v, want no warning, because the mark says that no table is unsaved", rows)
	}

	retained.Mark, _ = restore.ParseMark(`{"dbbot":"kept","backup":"shop-20200101-000000-0000"}`)
	if rows := s.FindUnsavedRows(t.Context(), d.Name, retained); !errors.Is(rows.Fault, backup.ErrMissing) {
		t.Errorf("got %+v for an older mark, want the missing backup as the fault", rows)
	}
}

func TestRowsOfAnExtensionsTableAreUnsaved(t *testing.T) {
	t.Parallel()
	d := newShopDatabase(t)
	clustertest.Exec(t, d.LiveURL.Reveal(), "CREATE EXTENSION citext", "CREATE TABLE zones AS SELECT 1 AS id",
		"ALTER EXTENSION citext ADD TABLE zones")
	s := newServiceOfTest(t, d)
	id, err := takeVerifiedID(t.Context(), s, d.Name, Origin{})
	testkit.FailOnError(t, err)
	_, err = s.Restore(t.Context(), d.Name, id, Destination{ReplacesLive: true}, Origin{}, ignoreProgress)
	testkit.FailOnError(t, err)

	if _, rows := findUnsavedRows(t, s, d.Name); rows.Tables.String() != "zones" {
		t.Errorf("tables = %q, want zones", rows.Tables)
	}
}
