package losses

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/loss"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/sql/script"
)

// startedStates are those of requests that may have changed something.
var startedStates = []approval.State{
	approval.Running, approval.Succeeded, approval.Failed, approval.Cancelled, approval.Interrupted,
}

// maxListedRequests is the most that the store returns. Rows that older requests have deleted raise an alarm.
const maxListedRequests = 200

// readChanges returns what the requests that have run since a time have done to the data.
func (t Tools) readChanges(ctx context.Context, database string, since time.Time) (changes loss.Changes, _ error) {
	filter := approval.Filter{Databases: []string{database}, States: startedStates, Limit: maxListedRequests}
	recent, err := t.Requests.ListRequests(ctx, filter)
	if err != nil {
		return nil, err
	}

	for _, r := range recent {
		change := loss.Change{At: r.EndedAt}
		if r.State == approval.Running {
			change.At = time.Now()
		} else if !r.EndedAt.After(since) {
			continue
		}

		change.MayRemove = t.judgeRequest(ctx, r)
		if counted := requests.ReadResult(r).Rows; counted != nil {
			change.Counted.Deleted = counted.Deleted
			if change.MayRemove.Rows {
				change.Counted.MaybeDeleted = counted.MaybeDeleted
			}
			change.MayRemove.Rows = false
		} else if r.State == approval.Succeeded || r.State == approval.Interrupted {
			change.MayReturnRows = slices.Contains(returningCommands, r.Command)
		}
		change.HasRestoredBackup = r.Command == command.RestoreOverInfo.Path && r.State == approval.Succeeded
		changes = append(changes, change)
	}

	slices.SortFunc(changes, func(a, b loss.Change) int { return a.At.Compare(b.At) })
	return changes, nil
}

var returningCommands = []string{
	command.RestoreOverInfo.Path, command.RestoreUndoInfo.Path, command.RewindLiveInfo.Path,
	command.RestoreRowsInfo.Path, command.UndoInfo.Path, command.MigrateDownInfo.Path,
}

func (t Tools) judgeRequest(ctx context.Context, r approval.Request) loss.Approved {
	switch r.Command {
	case command.RestoreOverInfo.Path, command.RestoreUndoInfo.Path, command.RewindLiveInfo.Path,
		command.MigrateDownInfo.Path, command.MigrateGotoInfo.Path:
		return loss.Approved{Rows: true, History: true, Privileges: true}
	case command.MigrateForceInfo.Path, command.MigrateResolveInfo.Path:
		return loss.Approved{History: true}
	case command.UndoInfo.Path:
		return loss.Approved{Rows: true, Privileges: true}
	case command.MigrateUpInfo.Path:
		return t.judgeMigrations(ctx, r)
	case command.RunInfo.Path:
		approved := judgeSQL([]byte(rows.ReadPlannedSQL(r)))
		approved.History = approved.Rows && r.Risk == ops.RiskDestroy
		return approved
	}

	return loss.Approved{}
}

// judgeMigrations reads the files, because tests often run just after a harmless migration.
func (t Tools) judgeMigrations(ctx context.Context, r approval.Request) (all loss.Approved) {
	var plan migrations.MigrationPlan
	if err := json.Unmarshal(r.Plan, &plan); err != nil {
		return unknownEffect
	}

	files := migrations.ReadFolderForStatus(ctx, t.Databases[r.Target.Database].Migrations)
	for _, step := range plan.Steps {
		m, _ := ops.Find(files.Set.Migrations, func(m migrate.Migration) bool { return m.Name == step.Name })
		if m.Up == nil || m.Up.Sum != step.Sum {
			return unknownEffect
		}

		all = all.Add(judgeSQL(m.Up.SQL))
	}

	return all
}

// unknownEffect is that of SQL that dbbot cannot read.
var unknownEffect = loss.Approved{Rows: true, Privileges: true}

var (
	deletingTags = []string{"DELETE", "MERGE", "TRUNCATE", "TRUNCATE TABLE", "DROP TABLE", "DROP SCHEMA", "DROP OWNED"}
	callingTags  = []string{"DO", "CALL", "SELECT"}
)

func judgeSQL(sql []byte) (all loss.Approved) {
	parsed := script.ParseCommittedAtEnd(sql)
	if len(parsed.Statements) == 0 {
		return unknownEffect
	}

	for _, s := range parsed.Statements {
		if slices.Contains(callingTags, s.Tag) {
			return unknownEffect
		}

		all = all.Add(loss.Approved{Rows: mayRemoveRows(s), Privileges: s.ChangesPrivileges()})
	}

	return all
}

func mayRemoveRows(s script.Statement) bool {
	for _, c := range s.Node.GetAlterTableStmt().GetCmds() {
		if c.GetAlterTableCmd().GetDef().GetPartitionCmd() != nil {
			return true
		}
	}

	mayMoveRows := s.Node.GetInsertStmt().GetWithClause() != nil
	rename := s.Node.GetRenameStmt()
	renamesPartOfTable := rename.GetRelation() != nil && rename.GetSubname() != "" // such as a column
	mayRenameTable := rename != nil && !renamesPartOfTable && s.Tag != "ALTER INDEX"
	mayReplaceTable := mayRenameTable || s.Node.GetAlterObjectSchemaStmt() != nil
	return mayMoveRows || mayReplaceTable || slices.Contains(deletingTags, s.Tag)
}
