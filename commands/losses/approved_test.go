package losses

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/loss"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestApprovedSQLExplainsOnlyWhatItCanRemove(t *testing.T) {
	for sql, want := range map[string]loss.Approved{
		"ALTER TABLE a ADD note text; CREATE INDEX ON a (note)":       {},
		"UPDATE a SET note = 'TRUNCATE a' WHERE id = 7":               {},
		"BEGIN; ALTER TABLE a DROP note; COMMIT":                      {},
		"ALTER TABLE a RENAME b TO c":                                 {},
		"ALTER TABLE a RENAME CONSTRAINT b TO c":                      {},
		"ALTER INDEX a RENAME TO b":                                   {},
		"ALTER TABLE a RENAME TO b":                                   {Rows: true},
		"ALTER SCHEMA a RENAME TO b":                                  {Rows: true},
		"TRUNCATE a CASCADE":                                          {Rows: true},
		"DELETE FROM a":                                               {Rows: true},
		"DROP TABLE a, b":                                             {Rows: true},
		"DROP SCHEMA old CASCADE":                                     {Rows: true},
		"ALTER TABLE a DETACH PARTITION b":                            {Rows: true},
		"WITH d AS (DELETE FROM a RETURNING *) INSERT INTO b TABLE d": {Rows: true},
		"REVOKE UPDATE ON a FROM app":                                 {Privileges: true},
		"CALL clean_up()":                                             unknownEffect,
		"SELECT clean_up()":                                           unknownEffect,
	} {
		if got := judgeSQL([]byte(sql)); got != want {
			t.Errorf("%s: got %+v, want %+v", sql, got, want)
		}
	}
}

func TestOnlyRequestsWithoutCountedRowsExplainAnyTable(t *testing.T) {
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
		request.Target.Database = "shop"
		tools := Tools{Requests: &commandtest.FakeRequestStore{Requests: []approval.Request{request}}}

		changes, err := tools.readChanges(t.Context(), "shop", since)
		testkit.FailOnError(t, err)

		var deleted int64
		for _, change := range changes {
			deleted += change.Counted.Deleted["public.a"]
		}
		if changes.SumApproved().Rows != test.explainsAny || deleted != test.deletedRows {
			t.Errorf("%s: got %+v, want %+v", name, changes, test)
		}
	}
}
