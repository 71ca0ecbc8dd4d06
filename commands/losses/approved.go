package losses

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rules/approval"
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

	readFolder := sync.OnceValue(func() folder { return t.readFolder(ctx, database) })
	for _, r := range recent {
		change := loss.Change{At: r.EndedAt}
		if r.State == approval.Running {
			change.At = time.Now()
		} else if !r.EndedAt.After(since) {
			continue
		}

		change.MayRemove = judgeRequest(r, readFolder)
		if counted := requests.ReadResult(r).Rows; counted != nil {
			change.Counted.Deleted = counted.Deleted
			if change.MayRemove.Rows || len(change.MayRemove.Removals) > 0 {
				change.Counted.MaybeDeleted = counted.MaybeDeleted
			}
			change.MayRemove.Rows = false
			change.MayRemove.Removals = nil
		} else if r.State == approval.Succeeded || r.State == approval.Interrupted {
			change.MayReturnRows = slices.Contains(returningCommands, r.Command)
		}
		change.StartedAt = r.StartedAt
		change.BatchLimits = readBatchLimits(r)
		change.HasRestoredBackup = r.Command == command.RestoreOverInfo.Path && r.State == approval.Succeeded
		changes = append(changes, change)
	}

	slices.SortFunc(changes, func(a, b loss.Change) int { return a.At.Compare(b.At) })
	return changes, nil
}

// readBatchLimits knows the deleted rows only of the statement's own table, and only after the run.
func readBatchLimits(r approval.Request) map[loss.TableName]int64 {
	result := requests.ReadResult(r)
	if r.Command != command.RunInfo.Path || result.Rows != nil {
		return nil
	}

	limits := map[loss.TableName]int64{}
	for i, table := range rows.ListBatchDeletions(r) {
		limits[loss.ParseTableName(table)] = loss.UnknownRows
		if i == 0 && result.BatchedRows > 0 {
			limits[loss.ParseTableName(table)] = result.BatchedRows
		}
	}
	return limits
}

var returningCommands = []string{
	command.RestoreOverInfo.Path, command.RestoreUndoInfo.Path, command.RewindLiveInfo.Path,
	command.RestoreRowsInfo.Path, command.UndoInfo.Path, command.MigrateDownInfo.Path,
}

func judgeRequest(r approval.Request, readFolder func() folder) loss.Approved {
	switch r.Command {
	case command.RestoreOverInfo.Path, command.RestoreUndoInfo.Path, command.RewindLiveInfo.Path:
		return loss.Approved{Rows: true, History: true, Privileges: true}
	case command.MigrateDownInfo.Path, command.MigrateGotoInfo.Path:
		return readFolder().judgeMigrations(r).Add(loss.Approved{History: true, Privileges: true})
	case command.MigrateForceInfo.Path, command.MigrateResolveInfo.Path:
		return loss.Approved{History: true}
	case command.UndoInfo.Path:
		return loss.Approved{Rows: true, Privileges: true}
	case command.MigrateUpInfo.Path:
		return readFolder().judgeMigrations(r)
	case command.RunInfo.Path:
		approved := readFolder().judgeSQL(script.ParseCommittedAtEnd([]byte(rows.ReadPlannedSQL(r))))
		approved.History = len(approved.Removals) > 0 && r.Risk == ops.RiskDestroy
		return approved
	}

	return loss.Approved{}
}

// folder has the migrations of a database, and a reader that knows the functions that they create.
type folder struct {
	files  []planner.Migration
	reader *effects.Reader
}

func (t Tools) readFolder(ctx context.Context, database string) folder {
	reader := effects.NewReader(nil)
	files := migrations.ReadFolderForStatus(ctx, t.Databases[database].Migrations).Set.Migrations
	for _, m := range files {
		if m.Up != nil && functionWord.Match(m.Up.SQL) {
			reader.ReadFile(m.Name, m.Up.Parse())
		}
	}
	return folder{files: files, reader: reader}
}

var (
	functionWord = lazyregexp.New(`(?i)\b(function|procedure)\b`)
	removalWord  = lazyregexp.New(`(?i)\b(delete\s+from|truncate|drop\s+table)\b`)
)

// judgeMigrations reads the files, because tests often run just after a harmless migration. A file that dbbot no longer
// has explains no rows.
func (f folder) judgeMigrations(r approval.Request) (all loss.Approved) {
	var plan migrations.MigrationPlan
	if err := json.Unmarshal(r.Plan, &plan); err != nil {
		return loss.Approved{Privileges: true}
	}

	for _, step := range plan.Steps {
		m, _ := ops.Find(f.files, func(m planner.Migration) bool { return m.Name == step.Name })
		file := planner.Step{Migration: m, Down: step.Down}.File()
		switch {
		case file != nil && file.Sum == step.Sum:
			all = all.Add(f.judgeSQL(file.Parse()))
		case step.Down && m.Up != nil: // a generated file removes what the migration has added
			for _, e := range f.reader.ReadFile(m.Name, m.Up.Parse()) {
				if e.IsOfRelation() && e.Is(effects.Create, effects.Insert, effects.Rename) {
					all.Removals = append(all.Removals, loss.Removal{Table: e.Table.GetRelname(), IsDelete: true})
				}
			}
		default:
			all.Privileges = true
		}
	}
	return all
}

func (f folder) judgeSQL(file script.Script) (approved loss.Approved) {
	for _, s := range file.Statements {
		changesPrivileges := slices.ContainsFunc(s.ExecutedStatements(), script.Statement.ChangesPrivileges)
		approved.Privileges = approved.Privileges || changesPrivileges
	}
	for _, e := range f.reader.ReadFile("", file) {
		approved.Removals = append(approved.Removals, listRemovals(e)...)
		approved.Privileges = approved.Privileges || e.Is(effects.Unknown) || (e.IsInCode && e.ChangesTableRules())
	}
	return approved
}

// listRemovals lets unreadable code explain only the tables that it names. A missed loss is worse than an alarm.
func listRemovals(e effects.Effect) []loss.Removal {
	replacesObject := e.Is(effects.Drop, effects.Rename)
	removal := loss.Removal{
		Schema:           e.Table.GetSchemaname(),
		Table:            e.Table.GetRelname(),
		IsDelete:         e.Is(effects.Delete),
		TruncatesCascade: e.Is(effects.Truncate) && e.Cascades,
	}

	switch partition := e.Node.GetPartitionCmd().GetName(); {
	case e.Is(effects.Delete, effects.Truncate), replacesObject && e.IsOfRelation():
		return []loss.Removal{removal}
	case partition != nil:
		return []loss.Removal{removal, {Schema: partition.GetSchemaname(), Table: partition.GetRelname()}}
	case replacesObject && e.Object == effects.Schema:
		return []loss.Removal{{Schema: e.Name}}
	case e.Is(effects.Unknown) && removalWord.MatchString(e.Code):
		return ops.Map(e.ListWords(), func(word string) loss.Removal {
			return loss.Removal{Table: word, IsDelete: true}
		})
	}
	return nil
}
