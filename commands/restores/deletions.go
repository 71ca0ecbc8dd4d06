package restores

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Deletion is a request for /db run that may have deleted rows, and that nobody has undone.
type Deletion struct {
	Request   approval.RequestID
	HasDelete bool     // otherwise only a trigger may have deleted rows
	Tables    []string // with their schemas, without quotes; empty if the request has not counted its rows

	IsInBatches bool // dbbot knows its tables, but none of its keys
}

// rowPlan has the fields of the stored plan of /db run or /db undo that say what it did.
type rowPlan struct {
	SQL    string                               `json:"sql"`
	Undone struct{ Request approval.RequestID } `json:"of"`

	Batches *struct {
		DeletedTables []string `json:"deletes"`
	} `json:"batches"`
}

// ListRunsSince returns the requests for /db run that may have had an effect since a time, and that nobody has undone.
// The oldest comes first. reader may be nil.
func ListRunsSince(
	ctx context.Context, reader requests.RequestReader, database string, since time.Time,
) (standing []approval.Request, _ error) {
	// A run in batches also changes rows while it runs, and if it fails.
	running, err := listRequests(ctx, reader, command.RunInfo, database, time.Time{}, approval.Running)
	if err != nil {
		return nil, err
	}
	runs, err := listRequests(ctx, reader, command.RunInfo, database, since,
		approval.Succeeded, approval.Interrupted, approval.Failed, approval.Cancelled)
	if err != nil {
		return nil, err
	}
	undos, err := listFinishedRequests(ctx, reader, command.UndoInfo, database, since)
	if err != nil {
		return nil, err
	}

	// The newest request comes first, so an undo that was undone itself is known as such.
	undoneAt := map[approval.RequestID]time.Time{}
	for _, undo := range undos {
		var plan rowPlan
		if err := json.Unmarshal(undo.Plan, &plan); err != nil {
			return nil, err
		}
		holds := undo.State == approval.Succeeded && undoneAt[undo.ID].IsZero()
		if holds && undoneAt[plan.Undone.Request].IsZero() {
			undoneAt[plan.Undone.Request] = undo.EndedAt
		}
	}

	for _, run := range slices.Backward(append(running, runs...)) {
		if undoneAt[run.ID].IsZero() && !undoneAt[run.SeriesID()].After(run.EndedAt) {
			standing = append(standing, run)
		}
	}
	return standing, nil
}

// SelectDeletions takes the result of ListRunsSince.
func SelectDeletions(runs []approval.Request) (deletions []Deletion, _ error) {
	for _, run := range runs {
		deletion, mayHaveDeleted, err := readDeletion(run)
		if err != nil {
			return nil, err
		}
		if mayHaveDeleted {
			deletions = append(deletions, deletion)
		}
	}
	return deletions, nil
}

func readDeletion(run approval.Request) (deletion Deletion, mayHaveDeleted bool, _ error) {
	deletion.Request = run.ID
	if counted := requests.ReadResult(run).Rows; counted != nil {
		for table, rows := range counted.Deleted {
			if rows > 0 {
				deletion.Tables = append(deletion.Tables, table)
			}
		}
		deletion.HasDelete = len(deletion.Tables) > 0
		return deletion, deletion.HasDelete || counted.MaybeDeleted > 0, nil
	}

	var plan rowPlan
	err := json.Unmarshal(run.Plan, &plan)
	if plan.Batches != nil {
		for _, quoted := range plan.Batches.DeletedTables {
			deletion.Tables = append(deletion.Tables, string(loss.ParseTableName(quoted)))
		}
		deletion.IsInBatches = true
		deletion.HasDelete = len(deletion.Tables) > 0
		return deletion, deletion.HasDelete, err
	}

	found := effects.NewReader(nil).ReadFile("", script.Parse([]byte(plan.SQL)))
	deletion.HasDelete = slices.ContainsFunc(found, func(e effects.Effect) bool { return e.Is(effects.Delete) })
	return deletion, run.State == approval.Succeeded || run.State == approval.Interrupted, err
}

// listFinishedRequests returns all requests for a command that may have taken effect, the newest first.
func listFinishedRequests(
	ctx context.Context, reader requests.RequestReader, about command.CommandInfo, database string, since time.Time,
) ([]approval.Request, error) {
	return listRequests(ctx, reader, about, database, since, approval.Succeeded, approval.Interrupted)
}

func listRequests(
	ctx context.Context, reader requests.RequestReader, about command.CommandInfo, database string, since time.Time,
	states ...approval.State,
) ([]approval.Request, error) {
	return requests.ListAll(ctx, reader, approval.Filter{
		States:    states,
		Command:   about.Path,
		Databases: []string{database},
		Since:     since,
	})
}

// FindTime returns the time of the copy's data, by the request that has made it. It is zero if there is none.
func (t TemporaryCopy) FindTime(ctx context.Context, reader requests.RequestReader) (time.Time, error) {
	since := t.deleteAt.Add(-2 * restorepoint.TemporaryCopyTTL)
	made, err := listFinishedRequests(ctx, reader, command.RewindLookInfo, t.Alias, since)
	if err != nil {
		return time.Time{}, err
	}

	for _, r := range made {
		var plan rewindPlan
		if err := json.Unmarshal(r.Plan, &plan); err != nil {
			return time.Time{}, err
		}
		isOfBackup := plan.RestorePlan != nil && plan.RestorePlan.DatabaseName == t.CopyName
		if isOfBackup || restorepoint.TemporaryCopyName(int64(r.ID), r.RequestedAt) == t.CopyName {
			return plan.Point.At, nil
		}
	}
	return time.Time{}, nil
}

// NameRequests returns "requests #3, #7".
func NameRequests(ids []approval.RequestID) string {
	names := ops.Map(ids, approval.RequestID.String)
	return ops.Plural(len(ids), "request ", "requests ") + ops.JoinNames(names, len(names))
}
