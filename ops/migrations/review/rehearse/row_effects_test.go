package rehearse

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const triggeredShopSQL = `
CREATE TYPE state AS ENUM ('open', 'done');
CREATE TABLE tasks (id int PRIMARY KEY, body text, due date, state state, extra jsonb, "Updated At" timestamptz);
INSERT INTO tasks SELECT n, 'swordfish', NULL, 'open', '{}', now() - interval '1 day' FROM generate_series(1, 200) n;
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW."Updated At" = now(); RETURN NEW; END';
CREATE TRIGGER touch BEFORE UPDATE ON tasks FOR EACH ROW EXECUTE FUNCTION touch();

CREATE TABLE remarks (task int REFERENCES tasks ON DELETE CASCADE);
INSERT INTO remarks VALUES (1), (1), (2);

CREATE TABLE bills (id int PRIMARY KEY, total int) PARTITION BY RANGE (id);
CREATE TABLE bills_all PARTITION OF bills DEFAULT;
INSERT INTO bills SELECT n, 1 FROM generate_series(1, 150) n;
CREATE TABLE outbox (bill int);
CREATE FUNCTION notify() RETURNS trigger LANGUAGE plpgsql
	AS 'BEGIN INSERT INTO outbox VALUES (NEW.id); RETURN NEW; END';
CREATE TRIGGER notify AFTER UPDATE ON bills FOR EACH ROW EXECUTE FUNCTION notify()`

func TestRehearsalOnRowsReportsWhatElseTheFilesChange(t *testing.T) {
	t.Parallel()
	s := newSmallShop(t)
	clustertest.Exec(t, s.options.URL.Reveal(), triggeredShopSQL)

	const (
		backfill = "ALTER TABLE tasks ADD title text; UPDATE tasks SET title = body;"
		disable  = "ALTER TABLE tasks DISABLE TRIGGER touch;"
		touched  = "loss: Also overwrites Updated At in 200 rows of tasks, by the trigger touch."
	)
	for _, c := range []struct{ sql, want string }{
		{backfill, touched},
		{"UPDATE tasks SET due = '2027-01-01' WHERE due IS NULL", touched},
		{"SET LOCAL TimeZone = 'Asia/Tokyo';" + backfill, touched},
		{"UPDATE tasks SET body = body WHERE id < 4", strings.Replace(touched, "200", "3", 1)},
		{disable + "UPDATE tasks SET body = 'x' WHERE id <= 120", "loss: Overwrites body in 120 rows of tasks."},
		{"DELETE FROM tasks WHERE id = 1", "loss: Also deletes 2 rows of remarks."},
		{
			"ALTER TABLE bills ADD tax int; UPDATE bills SET tax = 0",
			"warning: Also adds 150 rows to outbox, by the trigger notify.",
		},

		{sql: disable + backfill},
		{sql: disable + "SET TimeZone = 'Asia/Tokyo'; ALTER TYPE state RENAME VALUE 'open' TO 'new';" + backfill},
		{sql: disable + "ALTER TABLE tasks ALTER body TYPE char(20);" + backfill},
		{sql: disable + `UPDATE tasks SET extra = extra || '{"a": 1}' WHERE id <= 120`},
		{sql: "UPDATE tasks SET body = 'x' WHERE id = 7"},
		{sql: "UPDATE tasks SET due = now() WHERE id < 4"},
		{sql: "INSERT INTO outbox SELECT id FROM bills"},
		{sql: "-- dbbot:allow side-effects clients must sync\nUPDATE tasks SET due = now() WHERE due IS NULL"},
	} {
		steps := parseSteps(c.sql)
		trace := rehearseSteps(t, s.rehearser, s.options, steps)
		if trace.Effects == nil {
			t.Fatalf("%s: got %+v, want compared rows\n%s", c.sql, trace, &s.log)
		}

		trace.AddToSteps(steps)
		if got := formatSideEffects(lint.Check(steps, newTriggerFacts())); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.sql, got, c.want)
		}
	}

	steps := parseSteps(disable + "UPDATE tasks SET body = CASE WHEN id < 9 THEN 'x' ELSE body END")
	trace := rehearseSteps(t, s.rehearser, s.options, steps)
	trace.AddToSteps(steps)

	const want = "Overwrites body in 8 rows of tasks."
	findings := lint.Check(steps, newTriggerFacts())
	if !slices.ContainsFunc(findings, func(f lint.Finding) bool { return f.Message == want }) {
		t.Errorf("findings of an UPDATE without WHERE = %+v, want %q", findings, want)
	}
}

func newTriggerFacts() schema.Facts {
	onUpdate := func(name string) schema.Table {
		return schema.Table{Triggers: []catalog.ActiveTrigger{{Name: name, Events: []string{"UPDATE"}}}}
	}
	tables := map[string]schema.Table{"public.tasks": onUpdate("touch"), "public.bills": onUpdate("notify")}
	return schema.Facts{SearchPath: []string{"public"}, Tables: tables}
}

// formatSideEffects omits notes and allowed findings.
func formatSideEffects(findings []lint.Finding) string {
	warnings := ops.Filter(findings, func(f lint.Finding) bool {
		return f.Rule == lint.SideEffectsRule && f.Level != lint.Note && f.AllowReason == ""
	})

	return strings.Join(ops.Map(warnings, func(f lint.Finding) string {
		if f.LosesData {
			return "loss: " + f.Message
		}
		return fmt.Sprintf("%s: %s", f.Level, f.Message)
	}), " ")
}

func TestRehearsalCountsTheRequestsOfWebhooks(t *testing.T) {
	t.Parallel()
	server, _ := startSendingServer(t)
	clustertest.Exec(t, server.OwnerURL(), createExtensionsSQL+webhooksSQL,
		"INSERT INTO notes SELECT gen_random_uuid() FROM generate_series(1, 9)")

	steps := parseSteps("ALTER TABLE notes ADD title text; UPDATE notes SET title = body")
	trace := rehearseSteps(t, newTestRehearser(t), newOptionsWithRows(server.OwnerURL()), steps)
	trace.AddToSteps(steps)

	facts := newTriggerFacts()
	facts.Tables["public.notes"] = schema.Table{
		Triggers: []catalog.ActiveTrigger{{Name: "hook", Events: []string{"UPDATE"}}},
	}

	const want = "warning: Also sends 20 HTTP requests, by the trigger hook." // two for each row
	if got := formatSideEffects(lint.Check(steps, facts)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
