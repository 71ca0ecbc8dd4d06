package storage

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"

	"github.com/jackc/pgx/v5"
)

// maxScopeNames limits each list of names in an audit entry. Further names are counted.
const maxScopeNames = 200

// addChangeToDetail lets the entries of a new request and of each approval say who requested what, and who approved it.
// They say it in the detail, and not in fields of their own, because older versions must verify the same hash.
func (t *transaction) addChangeToDetail(e audit.Entry, r approval.Request) audit.Entry {
	scope := describeScope(r.ReadPlanFacts().Scope)
	isNewWithScope := e.FromState == "" && len(scope) > 0
	if !isNewWithScope && !isApprovalByPerson(e) {
		return e
	}

	entries := append(ops.Filter(t.auditEntries, t.store.options.AuditKey.HasSealed), e)
	sentences := slices.Concat(describePeople(r, entries), scope)
	if e.Detail != "" {
		sentences = append(sentences, "Reason: "+e.Detail) // last, because a person wrote it
	}
	e.Detail = strings.Join(sentences, " ")
	return e
}

// readEntriesOfSeries reads who approved the series of a new request, if it has one.
func (t *transaction) readEntriesOfSeries(ctx context.Context, r approval.Request) error {
	if r.SeriesID() == 0 {
		return nil
	}
	var batch pgx.Batch
	t.queueAuditEntries(&batch, "$1", r.SeriesID())
	return t.SendBatch(ctx, &batch).Close()
}

func isApprovalByPerson(e audit.Entry) bool {
	return e.FromState == string(approval.Pending) && slices.Contains(approvingEvents, approval.Event(e.Event))
}

// describePeople takes the names from the entries about a request, or about its series.
func describePeople(r approval.Request, entries []audit.Entry) []string {
	creation, _ := ops.Find(entries, func(e audit.Entry) bool {
		return e.RequestID == int64(r.ID) && e.FromState == "" && entryActor(e) == r.Requester
	})
	sentences := []string{"Requested by " + formatPerson(creation.Name, r.Requester.User) + "."}

	var approvers []string
	for _, e := range ops.Filter(entries, isApprovalByPerson) {
		approver := formatPerson(e.Name, e.User)
		if e.Event == string(approval.EventGlassBroken) {
			approver += " with Break glass"
		}
		approvers = append(approvers, approver)
	}

	names := strings.Join(approvers, ", ")
	switch {
	case len(approvers) > 0 && r.SeriesID() != 0:
		return append(sentences, fmt.Sprintf("Approved as series %s by %s.", r.SeriesID(), names))
	case len(approvers) > 0:
		return append(sentences, "Approved by "+names+".")
	case r.SeriesID() != 0:
		return append(sentences, fmt.Sprintf("Part of series %s.", r.SeriesID()))
	}
	return sentences
}

func formatPerson(name, user string) string {
	if name == "" {
		return user
	}
	return name + " (" + user + ")"
}

// describeScope returns a sentence for each list that has names.
func describeScope(scope ops.ChangeScope) (sentences []string) {
	addList := func(label string, names []string) {
		if len(names) == 0 {
			return
		}
		list := strings.Join(ops.Map(names[:min(len(names), maxScopeNames)], ops.PrintableName), ", ")
		if len(names) > maxScopeNames {
			list += fmt.Sprintf(" and %d more", len(names)-maxScopeNames)
		}
		sentences = append(sentences, label+": "+list+".")
	}

	addList("Tables", scope.Tables)
	addList("Tables that triggers may change", scope.TriggerTables)
	addList("Objects", scope.Objects)
	addList("Migrations", scope.Migrations)
	addList("Down migrations", scope.DownMigrations)
	return sentences
}
