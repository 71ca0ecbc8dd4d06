package losses

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const lossSchemaSQL = `
	CREATE TABLE users (id int PRIMARY KEY);
	CREATE TABLE orders (id int PRIMARY KEY REFERENCES users ON DELETE CASCADE);
	CREATE TABLE items (id int REFERENCES orders ON DELETE CASCADE);
	CREATE TABLE notes (id int REFERENCES orders);
	CREATE SCHEMA old;
	CREATE TABLE old.users (id int);
	CREATE TABLE visits (id int) PARTITION BY LIST (id);
	CREATE TABLE early_visits PARTITION OF visits DEFAULT`

func TestApprovedSQLExplainsOnlyWhatItCanRemove(t *testing.T) {
	const foreignKey = "ALTER TABLE notes ADD FOREIGN KEY (id) REFERENCES users;"
	const cleanUp = "CREATE PROCEDURE clean_up() LANGUAGE sql AS 'DELETE FROM notes';"
	now := readEmptiedTables(t)

	for sql, want := range map[string]string{
		"ALTER TABLE notes ADD note text; CREATE INDEX ON notes (note)":                "",
		"UPDATE notes SET note = 'TRUNCATE notes' WHERE id = 7":                        "",
		"BEGIN; ALTER TABLE notes DROP note; COMMIT":                                   "",
		"ALTER TABLE notes RENAME b TO c; ALTER TABLE notes RENAME CONSTRAINT b TO c":  "",
		"ALTER INDEX notes RENAME TO b":                                                "",
		"DO $$ BEGIN " + foreignKey + " EXCEPTION WHEN duplicate_object THEN END $$":   "",
		"SELECT setval('users_id_seq', max(id)) FROM users":                            "",
		"MERGE INTO notes USING users ON true WHEN NOT MATCHED THEN INSERT VALUES (1)": "",
		"CALL clean_up()": "",
		"DO $$ BEGIN EXECUTE format('CREATE INDEX ON %I (id)', 'notes'); END $$": "privileges",
		"DO $$ BEGIN EXECUTE format('TRUNCATE %I', 'notes'); END $$":             "notes privileges",

		"ALTER TABLE notes RENAME TO b":                                   "notes",
		"ALTER SCHEMA old RENAME TO b":                                    "old.users",
		"DROP SCHEMA old CASCADE":                                         "old.users",
		"TRUNCATE orders CASCADE":                                         "items notes orders",
		"DELETE FROM public.users":                                        "items orders users",
		"DROP TABLE orders, notes CASCADE":                                "notes orders",
		"ALTER TABLE visits DETACH PARTITION b":                           "visits",
		"TRUNCATE early_visits":                                           "visits",
		"WITH d AS (DELETE FROM notes RETURNING *) INSERT INTO b TABLE d": "notes",
		"DO $$ BEGIN IF true THEN DELETE FROM items; END IF; END $$":      "items",
		cleanUp + "CALL clean_up()":                                       "notes",
		"REVOKE UPDATE ON notes FROM app":                                 "privileges",
		"DO $$ BEGIN REVOKE UPDATE ON notes FROM app; END $$":             "privileges",
	} {
		approved := folder{reader: effects.NewReader(nil)}.judgeSQL(script.Parse([]byte(sql)))
		now.Changes = loss.Changes{{MayRemove: approved}}

		var explained []string
		for _, estimate := range now.Estimates {
			table := loss.Table{OID: estimate.OID, SQLName: estimate.SQLName, Rows: 20_000, GoodAt: now.At}
			if next := (loss.Contents{Tables: []loss.Table{table}}).Compare(now); len(next.Tables) == 0 {
				explained = append(explained, table.Name().Short())
			}
		}
		slices.Sort(explained)
		if approved.Privileges {
			explained = append(explained, "privileges")
		}
		if got := strings.Join(explained, " "); got != want {
			t.Errorf("%s: explains %q, want %q", sql, got, want)
		}
	}
}

// readEmptiedTables returns what a check finds in a database with the empty tables of lossSchemaSQL.
func readEmptiedTables(t *testing.T) loss.Reading {
	t.Helper()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, lossSchemaSQL)

	names := strings.Fields("public.users public.orders public.items public.notes old.users public.visits")
	watched := ops.Map(names, func(name string) loss.Table { return loss.Table{SQLName: name} })
	estimates, err := newTools(t, url, "").estimateRows(t.Context(), "shop", watched)
	testkit.FailOnError(t, err)
	return loss.Reading{At: time.Now(), Estimates: estimates}
}

func TestOnlyRequestsWithoutCountedRowsExplainAnyNumberOfRows(t *testing.T) {
	counted := &ops.RequestResult{Rows: &ops.RowBalance{Deleted: map[string]int64{"public.a": 7}}}
	since := time.Unix(1000, 0)

	for name, test := range map[string]struct {
		result      *ops.RequestResult
		endedAt     time.Time
		explainsAny bool
		deletedRows int64
	}{
		"counted":          {counted, since.Add(time.Second), false, 7},
		"by an older one":  {nil, since.Add(time.Second), true, 0},
		"before the check": {counted, since.Add(-time.Second), false, 0},
	} {
		request := approval.Request{State: approval.Succeeded, EndedAt: test.endedAt, Result: test.result}
		request.Command = command.RunInfo.Path
		request.Plan = []byte(`{"sql": "DELETE FROM a"}`)
		request.Target.Database = "shop"
		tools := Tools{Requests: &commandtest.FakeRequestStore{Requests: []approval.Request{request}}}

		changes, err := tools.readChanges(t.Context(), "shop", since)
		testkit.FailOnError(t, err)

		var deleted int64
		for _, change := range changes {
			deleted += change.Counted.Deleted["public.a"]
		}
		if isUncounted := len(changes.SumApproved().Removals) > 0; isUncounted != test.explainsAny ||
			deleted != test.deletedRows {
			t.Errorf("%s: got %+v, want %+v", name, changes, test)
		}
	}
}
