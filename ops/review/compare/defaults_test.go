package compare

import (
	"testing"

	"github.com/dbbot/dbbot/ops/review/lint"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestChangedDefaultIsReportedIfStatementsFindOtherRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")

	const (
		schemaSQL = `
			CREATE TABLE jobs (id int, "doneAt" date, sent date, state text DEFAULT 'new', at timestamp DEFAULT now());
			CREATE INDEX ON jobs (id) WHERE sent IS NULL;
			CREATE VIEW queue AS SELECT id FROM jobs WHERE "doneAt" IS NULL;
			CREATE TABLE others (id int, "doneAt" date)`
		insert  = "INSERT INTO jobs (id) VALUES ($1)"
		setDone = `"doneAt" SET DEFAULT now()`
	)
	for _, tt := range []struct{ change, insert, source, want string }{
		{setDone, insert, `jobs WHERE "doneAt" IS NULL`, "warning"},
		{setDone, `INSERT INTO jobs (id, "doneAt") VALUES ($1, DEFAULT)`, "queue", "warning"},
		{"sent SET DEFAULT now()", insert, "jobs WHERE sent IS NULL", "warning"},
		{"state DROP DEFAULT", insert, "jobs j WHERE j.state = $1", "warning"},
		{"state SET DEFAULT 'done'", insert, "jobs WHERE state = $1", "note"},
		{setDone, insert, `jobs WHERE "doneAt" IS NOT NULL`, "note"},
		{"at SET DEFAULT now() + interval '1 day'", insert, "jobs WHERE at < now()", "note"},
		{"at SET DEFAULT date_trunc('year', now())", insert, "jobs WHERE at > $1", "note"},
		{"state SET DEFAULT current_user", insert, "jobs WHERE state = $1", "note"},

		{setDone, `INSERT INTO jobs (id, "doneAt") VALUES ($1, $2)`, "queue", ""},
		{setDone, insert, `jobs JOIN others o USING (id) WHERE o."doneAt" IS NULL`, ""},
		{"state SET DEFAULT 'done'", insert, "jobs WHERE id = $1", ""},
		{"state SET DEFAULT 'new'::varchar", insert, "jobs WHERE state = $1", ""},
		{"at SET DEFAULT CURRENT_TIMESTAMP(6)", insert, "jobs WHERE at > $1", ""},
	} {
		migration := "ALTER TABLE jobs ALTER " + tt.change
		application := newRepeatingApplication(migration, tt.insert, "SELECT * FROM "+tt.source)
		report := compareMigration(t, owner, application, schemaSQL, migration)

		got := formatAll(report.Findings, func(f lint.Finding) string { return string(f.Level) })
		if got != tt.want || report.Statements.Checked != 2 {
			t.Errorf("%+v: got %q after checking %d statements", tt, got, report.Statements.Checked)
		}
	}
}
