package rows

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func omitNotes(values int64) []saved.OmittedColumn {
	return []saved.OmittedColumn{{Table: "public.orders", Name: "note", Values: values}}
}

func formatSentences(section *answer.Section) []string {
	if section == nil {
		return nil
	}
	return answer.FormatTexts(append([]answer.Text{section.Summary}, section.Lines...))
}

func TestUndoCardNamesChangedColumnsAndWarnsOnlyOfLostValues(t *testing.T) {
	for name, test := range map[string]struct {
		changes  saved.ColumnChanges
		severity ops.Severity
		want     []string
	}{
		"dropped": {
			changes:  saved.ColumnChanges{Omitted: omitNotes(1200), Added: []string{"remark"}},
			severity: ops.Warning,
			want: []string{
				"note of orders was dropped, so Undo omits its 1,200 saved values.",
				"The returning rows of orders get the default in the new column remark.",
			},
		},
		"dropped and empty": {
			changes: saved.ColumnChanges{Omitted: omitNotes(0)},
			want:    []string{"note of orders was dropped. These rows had no value in it."},
		},
		"renamed": {
			changes: saved.ColumnChanges{Renamed: []relation.Rename{{Old: "note", New: "remark"}}},
			want:    []string{"note of orders was renamed to remark, and gets the saved values."},
		},
	} {
		t.Run(name, func(t *testing.T) {
			test.changes.Table = "public.orders"
			section := changedColumnsSection([]saved.ColumnChanges{test.changes})

			if got := formatSentences(section); !slices.Equal(got, test.want) {
				t.Fatalf("got %q, want %q", got, test.want)
			}
			if section.Severity != test.severity {
				t.Errorf("got the severity %v, want %v", section.Severity, test.severity)
			}
		})
	}
}

func TestUndoResultRepeatsTheOmittedValues(t *testing.T) {
	plan := rowChangePlan{OmittedColumns: slices.Concat(omitNotes(0), omitNotes(1))}

	want := []string{"1 value of note did not return, because that column of orders was dropped."}
	if got := formatSentences(plan.omittedValuesSection()); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestApprovalOfUndoCoversOnlyTheOmissionsOnItsCard(t *testing.T) {
	// Version 1b5151a9 stored no omissions.
	const olderPlan = `{"alias":"orders","system":"1","database":"orders","rows":3,
		"of":{"Request":7,"Asked":"2026-12-20T10:00:00Z"}}`
	for name, test := range map[string]struct {
		approved, now []saved.OmittedColumn
		isCovered     bool
	}{
		"none":          {nil, nil, true},
		"the same":      {omitNotes(2), omitNotes(2), true},
		"fewer":         {omitNotes(2), omitNotes(1), true},
		"more":          {omitNotes(2), omitNotes(3), false},
		"dropped since": {nil, omitNotes(1), false},
	} {
		t.Run(name, func(t *testing.T) {
			var approved rowChangePlan
			if err := json.Unmarshal([]byte(olderPlan), &approved); err != nil {
				t.Fatal(err)
			}
			now := approved
			approved.OmittedColumns = test.approved
			now.OmittedColumns = test.now

			if got := rowApprovalCovers(approved, now); got != test.isCovered {
				t.Errorf("got covered = %t, want %t", got, test.isCovered)
			}
			if got := describeRowDifference(approved, now); (got == "") != test.isCovered {
				t.Errorf("got the difference %q", got)
			}
		})
	}
}

func TestUndoOfOnlyADroppedColumnDoesNotCallTheRowsUnchanged(t *testing.T) {
	card := undoCard{plan: rowChangePlan{OmittedColumns: omitNotes(1)}, earlier: approval.Request{ID: 7}}

	const want = "There is nothing to undo, because the column note of orders was dropped."
	if got := ops.ErrorMessage(card.explainNothingToUndo(), ""); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
