package dump

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const logsSQL = `CREATE TABLE users (id int PRIMARY KEY);
	INSERT INTO users VALUES (1);
	CREATE TABLE logs (id serial PRIMARY KEY, user_id int REFERENCES users,
		twice int GENERATED ALWAYS AS (id * 2) STORED);
	INSERT INTO logs (user_id) SELECT 1 FROM generate_series(1, 50);
	CREATE TABLE logs_kept AS SELECT 1 AS id;
	CREATE VIEW recent AS SELECT id FROM logs;
	CREATE MATERIALIZED VIEW daily AS SELECT * FROM recent;
	CREATE MATERIALIZED VIEW people AS SELECT * FROM users;
	CREATE TABLE events (id int GENERATED ALWAYS AS IDENTITY, kind int) PARTITION BY RANGE (id);
	CREATE TABLE events_old PARTITION OF events FOR VALUES FROM (0) TO (10) PARTITION BY LIST (kind);
	CREATE TABLE events_old_all PARTITION OF events_old DEFAULT;
	CREATE TABLE events_new PARTITION OF events DEFAULT;
	INSERT INTO events (kind) SELECT 1 FROM generate_series(1, 30);
	CREATE SCHEMA "Odd ""one""";
	CREATE TABLE "Odd ""one"""."a.* $b" AS SELECT 1 AS id;
	CREATE TABLE "Odd ""one"""."a.x $b" AS SELECT 1 AS id`

func TestBackupWithoutRowsRestoresWithPgRestore(t *testing.T) {
	t.Parallel()
	source := newDatabase(t, logsSQL)

	for _, sessions := range []int{1, 2} {
		f := newFixture(t, source)
		f.ParallelSessions = sessions
		f.WithoutRows = []string{"logs", "events", `"Odd ""one"""."a.* $b"`}

		m := readManifest(t, f, f.takeBackup(t).ID)

		if want := `Odd "one".a.* $b, events, logs`; m.WithoutRows.String() != want {
			t.Errorf("omitted tables = %s with the warnings %q, want %s", m.WithoutRows, m.WithoutRowsWarnings, want)
		}
		if m.Format != backup.ManifestFormatWithoutRows || m.RestoredBytes() >= m.Server.Bytes {
			t.Errorf("format %d, %d of %d bytes, want 2 and fewer bytes", m.Format, m.RestoredBytes(), m.Server.Bytes)
		}
		hashed := ops.Map(m.Contents.MaterializedViews, func(view backup.Table) string { return view.Name })
		if got := m.WithoutRows.ListViews(); !slices.Equal(got, []string{"public.daily"}) || len(hashed) != 1 {
			t.Errorf("dependent views = %q, compared views = %q, want daily and people", got, hashed)
		}

		const stateSQL = `SELECT concat_ws(' ', (SELECT count(*) FROM logs), (SELECT count(*) FROM events),
			(SELECT count(*) FROM "Odd ""one"""."a.* $b"), 'saved:', (SELECT count(*) FROM users),
			(SELECT count(*) FROM logs_kept), (SELECT count(*) FROM "Odd ""one"""."a.x $b"),
			'sequences:', nextval('logs_id_seq'), nextval('events_id_seq'),
			'keys:', (SELECT count(*) FROM pg_constraint WHERE contype = 'f' AND convalidated))`
		got := clustertest.QueryText(t, f.restoreIntoNewDatabase(t, m), stateSQL)
		if want := "0 0 0 saved: 1 1 1 sequences: 51 31 keys: 1"; got != want {
			t.Errorf("%d sessions: restored %q, want %q", sessions, got, want)
		}
	}
}

const namesSQL = `CREATE TABLE logs (id int PRIMARY KEY);
	CREATE TABLE "RequestLog" (id int);
	CREATE TABLE "Twin" (id int);
	CREATE TABLE twin (id int);
	CREATE SCHEMA audit;
	CREATE TABLE audit.trail (id int);
	CREATE TABLE audit.logs (id int);
	CREATE TABLE visits (id int PRIMARY KEY, previous int REFERENCES visits);
	CREATE TABLE clicks (id int PRIMARY KEY, visit int REFERENCES visits);
	CREATE TABLE jobs (id int PRIMARY KEY);
	CREATE TABLE runs (id int PRIMARY KEY, job int REFERENCES jobs);
	CREATE TABLE invoices (run int REFERENCES runs);
	CREATE TABLE events (id int PRIMARY KEY) PARTITION BY RANGE (id);
	CREATE TABLE events_1 PARTITION OF events FOR VALUES FROM (0) TO (10);
	CREATE TABLE events_2 PARTITION OF events DEFAULT;
	CREATE TABLE payments (id int PRIMARY KEY) PARTITION BY RANGE (id);
	CREATE TABLE payments_1 PARTITION OF payments DEFAULT;
	CREATE TABLE refunds (payment int REFERENCES payments);
	CREATE TABLE cities (id int);
	CREATE TABLE capitals () INHERITS (cities);
	CREATE VIEW seen AS SELECT 1;
	CREATE TABLE versions (version bigint, dirty boolean);
	CREATE TABLE alembic_version (version_num varchar(32));
	CREATE SCHEMA dbbot;
	CREATE TABLE dbbot.audit (id int)`

func TestNamesOfWithoutRowsSaveMoreInDoubt(t *testing.T) {
	t.Parallel()
	f := newFixture(t, newDatabase(t, namesSQL))
	f.History.Tool = planner.GolangMigrate
	f.History.Table.Name = "versions"

	for _, tt := range []struct{ names, want, warning string }{
		{"logs", "logs", ""},
		{` LOGS ;public.logs;"public"."logs"`, "logs", ""},
		{"Audit.Logs", "audit.logs", ""},
		{"RequestLog", "RequestLog", ""},
		{`requestlog;public."RequestLog"`, "RequestLog", ""},
		{"Twin", "Twin", ""},
		{"twin", "twin", ""},
		{"TWIN", "", "could mean 2 tables"},
		{"lgos;logs", "logs", "names lgos, but there is no such table"},
		{"trail", "", "If you mean audit.trail"},
		{"log*", "", "without patterns"},
		{"seen", "", "no such table"},
		{"logs_pkey", "", "no such table"},
		{`x'; DROP TABLE logs; --`, "", "no such table"},
		{"visits", "", "clicks has a foreign key to it"},
		{"visits;clicks", "clicks, visits", ""},
		{"jobs;runs", "", "jobs are saved despite backup.without_rows, because runs has a foreign key"},
		{"events;events_1", "events", ""},
		{"events_1", "events_1", ""},
		{"payments", "", "refunds has a foreign key"},
		{"payments_1", "", "refunds has a foreign key"},
		{"cities", "", "capitals inherits from it"},
		{"cities;capitals", "capitals, cities", ""},
		{"versions", "", "it is a migration history"},
		{"alembic_version", "", "it is a migration history"},
		{"dbbot.audit", "", "it belongs to dbbot"},
	} {
		f.WithoutRows = strings.Split(tt.names, ";")

		check := checkRole(t.Context(), f.Options, skipProgramTest)
		check.close()

		testkit.FailOnError(t, check.combineFaults(f.Options))
		got := check.preview.WithoutRows.String()
		warnings := strings.Join(check.preview.WithoutRowsWarnings, " ")
		if got != tt.want || !strings.Contains(warnings, tt.warning) || (warnings == "") != (tt.warning == "") {
			t.Errorf("%s: omits %q and warns %q, want %q and %q", tt.names, got, warnings, tt.want, tt.warning)
		}
	}
}

func TestLaterForeignKeyMakesTheBackupCompleteAgain(t *testing.T) {
	t.Parallel()
	source := newDatabase(t, logsSQL)
	f := newFixture(t, source)
	f.WithoutRows = []string{"logs", "misspelt"}
	if m := f.takeBackup(t); !m.LacksRowsOf("public.logs") {
		t.Fatalf("omitted tables = %v, want logs", m.WithoutRows)
	}

	clustertest.Exec(t, source, "ALTER TABLE logs_kept ADD FOREIGN KEY (id) REFERENCES logs")
	m := f.takeBackup(t)

	if m.OmitsRows() || m.Format != backup.ManifestFormat || len(m.WithoutRowsWarnings) != 2 {
		t.Errorf("format %d, omitted %v, warnings %q, want format 1 with all rows and two warnings",
			m.Format, m.WithoutRows, m.WithoutRowsWarnings)
	}
	if got := clustertest.QueryText(t, f.restoreIntoNewDatabase(t, m), "SELECT count(*)::text FROM logs"); got != "50" {
		t.Errorf("restored logs = %s, want 50", got)
	}
}

func TestWithoutRowsFindsNamesInTheEncodingOfTheDatabase(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := clustertest.Start(t, nil)
	clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE shop ENCODING LATIN1 LOCALE 'C' TEMPLATE template0")
	clustertest.Exec(t, server.URL("shop")+"&client_encoding=UTF8", `CREATE TABLE "aufrufe_ä" AS SELECT 1 AS id`)
	f := newFixture(t, server.URL("shop"))
	f.WithoutRows = []string{"aufrufe_ä"}

	m := f.takeBackup(t)

	if !m.LacksRowsOf("public.aufrufe_ä") || m.Contents.Tables[0].Rows != 0 {
		t.Errorf("omitted %v of %+v, want the table without its row", m.WithoutRows, m.Contents.Tables)
	}
}
