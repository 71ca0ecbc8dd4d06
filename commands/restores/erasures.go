package restores

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Erasures are the requests for /db run whose work a restore can reverse. Only people know which of them have erased
// personal data. It is stored in plans.
type Erasures struct {
	Deletions []approval.RequestID `json:"deletions,omitempty"` // their deleted rows return
	Updates   []approval.RequestID `json:"updates,omitempty"`   // the values that they have replaced return
}

// ListErasures is for a restore that takes the whole database back to a time.
func ListErasures(
	ctx context.Context, reader requests.RequestReader, database string, since time.Time,
) (erasures Erasures, _ error) {
	runs, err := ListRunsSince(ctx, reader, database, since)
	if err != nil {
		return erasures, err
	}

	deletions, err := SelectDeletions(runs)
	for _, deletion := range deletions {
		if deletion.HasDelete {
			erasures.Deletions = append(erasures.Deletions, deletion.Request)
		}
	}
	for _, run := range runs {
		if len(ListUpdatedTables(run)) > 0 {
			erasures.Updates = append(erasures.Updates, run.ID)
		}
	}
	return erasures, err
}

// ListUpdatedTables returns the tables in which a request for /db run may have replaced values, without their schemas.
func ListUpdatedTables(run approval.Request) (tables []string) {
	var plan rowPlan
	_ = json.Unmarshal(run.Plan, &plan) // SelectDeletions reports a damaged plan
	if plan.Batches == nil && run.State != approval.Succeeded && run.State != approval.Interrupted {
		return nil
	}

	for _, e := range effects.NewReader(nil).ReadFile("", script.Parse([]byte(plan.SQL))) {
		if e.Is(effects.Update) {
			tables = ops.AppendNew(tables, e.Table.GetRelname())
		}
	}
	if len(tables) == 0 {
		return nil
	}

	scope := run.ReadPlanFacts().Scope
	return ops.AppendNew(tables, ops.Map(slices.Concat(scope.Tables, scope.TriggerTables), CutBareName)...)
}

// CutBareName returns the name of a table without its schema and quotes.
func CutBareName(table string) string {
	table = strings.ReplaceAll(table, `"`, "")
	if _, name, hasSchema := strings.Cut(table, "."); hasSchema {
		return name
	}
	return table
}

// DescribeNewUpdates returns "" unless a request has replaced values since the approved plan was made.
func (e Erasures) DescribeNewUpdates(approved Erasures) string {
	added := ops.Subtract(e.Updates, approved.Updates)
	if len(added) == 0 {
		return ""
	}
	return "The restore would now also bring back values that " + NameRequests(added) + " replaced."
}

// ErasureSections has a section for each kind of erasure that there is. Updates have no colour, because most restores
// are meant to reverse one.
func (e Erasures) ErasureSections() (sections []*answer.Section) {
	if len(e.Deletions) > 0 {
		const text = "This can bring back rows that %s deleted. If they must stay deleted, repeat %s after the restore."
		sections = append(sections, &answer.Section{
			ID:       "returning_deletions",
			Title:    "Deleted on purpose",
			Severity: ops.Warning,
			Summary:  describeErasures(text, e.Deletions),
		})
	}
	if len(e.Updates) > 0 {
		const text = "This can bring back values that %s replaced. " +
			"If they must stay erased, repeat %s after the restore."
		sections = append(sections, &answer.Section{
			ID:      "replaced_values",
			Title:   "Changed on purpose",
			Summary: describeErasures(text, e.Updates),
		})
	}
	return sections
}

func describeErasures(format string, ids []approval.RequestID) answer.Text {
	return answer.Textf(format, NameRequests(ids), ops.Plural(len(ids), "that request", "those requests"))
}
