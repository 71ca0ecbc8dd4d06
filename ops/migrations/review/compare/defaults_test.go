package compare

import (
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint"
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

func TestChangedDefaultRespectsDomainsAndTriggers(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")

	const (
		typesSQL = `
			CREATE DOMAIN flag AS boolean DEFAULT false;
			CREATE DOMAIN inherited_flag AS flag;
			CREATE DOMAIN plain_flag AS boolean;
			CREATE FUNCTION tenant_uuid() RETURNS uuid LANGUAGE sql AS 'SELECT md5(current_user)::uuid';
			CREATE FUNCTION uuid_generate_v4() RETURNS uuid LANGUAGE sql AS 'SELECT gen_random_uuid()';`
		triggerSQL = `
			CREATE FUNCTION fill() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN %s; RETURN NEW; END $$;
			CREATE TRIGGER fill %s ON posts FOR EACH ROW EXECUTE FUNCTION fill(%s);`
		assign       = "NEW.mark := coalesce(NEW.mark, false)"
		assignByName = "NEW := jsonb_populate_record(NEW, jsonb_build_object(TG_ARGV[0], false))"
		boolean      = "boolean DEFAULT false"
		drop         = "DROP DEFAULT"

		null    = "warning: New rows get NULL in posts.mark, because a live INSERT leaves it out."
		other   = "note: New rows get another value for posts.mark, and live statements filter by it."
		unknown = "note: A trigger may set posts.mark, so dbbot does not know what new rows get."
	)
	beforeInsert := func(body, argument string) string {
		return fmt.Sprintf(triggerSQL, body, "BEFORE INSERT", argument)
	}

	for _, tt := range []struct{ column, trigger, change, want string }{
		{"flag DEFAULT false", "", drop, ""},
		{"inherited_flag DEFAULT false", "", drop, ""},
		{"flag", "", "SET DEFAULT false", ""},
		{"flag DEFAULT true", "", drop, other},
		{"flag", "", "SET DEFAULT NULL", null},
		{"plain_flag DEFAULT false", "", drop, null},

		{boolean, beforeInsert(assign, ""), drop, unknown},
		{boolean + " NOT NULL", beforeInsert(assign, ""), drop, unknown},
		{boolean, beforeInsert("SELECT false INTO NEW.mark", ""), "SET DEFAULT true", unknown},
		{boolean, beforeInsert(assignByName, "mark"), drop, unknown},
		{boolean, beforeInsert("PERFORM NEW.mark", ""), drop, null},
		{boolean, beforeInsert(assign, "mark") + "ALTER TABLE posts DISABLE TRIGGER fill", drop, null},
		{boolean, fmt.Sprintf(triggerSQL, assign, "BEFORE UPDATE", "mark"), drop, null},

		{"uuid DEFAULT uuid_generate_v4()", "", "SET DEFAULT gen_random_uuid()", ""},
		{"uuid DEFAULT tenant_uuid()", "", "SET DEFAULT gen_random_uuid()", other},
	} {
		schemaSQL := typesSQL + "CREATE TABLE posts (id int, mark " + tt.column + ");" + tt.trigger
		migration := "ALTER TABLE posts ALTER mark " + tt.change
		application := newRepeatingApplication(migration,
			"INSERT INTO posts (id) VALUES ($1)", "SELECT id FROM posts WHERE mark = $1")
		report := compareMigration(t, owner, application, schemaSQL, migration)

		got := formatAll(report.Findings, func(f lint.Finding) string { return string(f.Level) + ": " + f.Message })
		if got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
