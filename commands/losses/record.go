package losses

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// Records has a record for each database, by its name in the configuration.
var Records = task.Kind[Record]{Name: "losses", Version: 1}

// Record is what the next check compares with.
type Record struct {
	// Source changes when the configuration names another database or migration tool.
	Source   string             `json:"source"`
	Contents loss.Contents      `json:"contents"`
	Roles    []checks.KnownRole `json:"roles,omitempty"`
}

// storeTimeout limits how long a store can delay an alarm or an answer.
const storeTimeout = 20 * time.Second

// updateLosses applies a step to both parts of the record. If there is no store to read, it still updates the contents.
func (t Tools) updateLosses(
	ctx context.Context, database string, contents *loss.Contents, step func(*loss.Record),
) (newest backup.ID, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	apply := func(record *loss.Record) {
		record.Live = *contents
		step(record)
		*contents = record.Live
	}

	var stored []backup.Backup
	if t.Databases[database].Backups != nil {
		stored, err = t.Store.UpdateLosses(ctx, database, apply)
	}
	if len(stored) == 0 {
		apply(&loss.Record{})
		return "", err
	}
	return stored[0].ID, err
}

// Accept stores an approver's answer that a problem was intended.
func (t Tools) Accept(ctx context.Context, intended problem.Problem, answer loss.Answer) error {
	if intended.Kind == problem.BackupKeyLost {
		markOffline := func(expected *backup.ExpectedChanges) { expected.KeyOfflineAt = time.Now().UTC() }
		return t.Store.UpdateExpectedChanges(ctx, intended.Database, markOffline)
	}

	answer.Scope = newScope(intended)
	answer.IsWipe = intended.Kind == problem.DataWiped
	answer.NewestBackup = intended.NewestBackup
	accept := func(record *loss.Record) { record.Accept(answer) }

	var storeErr error
	err := Records.Update(ctx, t.Records, intended.Database, func(record *Record, _ time.Time) {
		switch intended.Kind {
		case problem.DataWiped, problem.BackupUnusual:
			_, storeErr = t.updateLosses(ctx, intended.Database, &record.Contents, accept)
		case problem.PrivilegeLost:
			for i, role := range record.Roles {
				record.Roles[i].IsAccepted = role.HasLoss()
			}
		}
	})
	return errors.Join(err, storeErr)
}

func newScope(p problem.Problem) loss.Scope {
	tables := ops.Map(p.LostTables, func(table string) loss.TableName { return loss.TableName(table) })
	return loss.Scope{FoundAt: p.LossFoundAt, Tables: tables}
}
