package requests

import (
	"cmp"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// OmitResumedBatches returns the last run of each other statement that conflicts with r, unless that has finished.
func OmitResumedBatches(runs []approval.Request, r approval.Request) (unfinished []approval.Request) {
	runs = ops.Filter(runs, r.ConflictsWith)
	slices.SortFunc(runs, func(a, b approval.Request) int { return cmp.Compare(b.ID, a.ID) })

	isSeen := map[string]bool{r.ReadPlanFacts().Columns.Statement: true}
	for _, run := range runs {
		statement := run.ReadPlanFacts().Columns.Statement
		hasChangedNothing := run.State != approval.Succeeded && run.Result != nil && run.Result.Rows != nil
		if isSeen[statement] || hasChangedNothing {
			continue
		}

		isSeen[statement] = true
		if run.State != approval.Succeeded {
			unfinished = append(unfinished, run)
		}
	}
	return unfinished
}

// UnfinishedBatchesSection names the batches on the columns of r. It is nil if there is nothing to say.
func UnfinishedBatchesSection(r approval.Request, unfinished []approval.Request) *answer.Section {
	section := answer.Section{ID: "unfinished_batches", Title: "Batches"}
	isInBatches := r.ReadPlanFacts().Columns.Statement != "" // its own card names the stopped runs on its table
	for _, run := range unfinished {
		switch {
		case run.State == approval.Running:
			section.Lines = append(section.Lines,
				answer.Textf("%s is running in batches that use these columns. This waits for its end.", run.ID))
		case !isInBatches:
			section.Lines = append(section.Lines,
				answer.Textf("%s used these columns in batches, and stopped after a part of the rows.", run.ID))
		}
	}

	if len(section.Lines) == 0 {
		return nil
	}
	section.Summary = section.Lines[0]
	section.Lines = section.Lines[1:]
	return &section
}

func describeWaitForBatches(r approval.Request) answer.Text {
	return answer.Textf("Waiting for %s, whose batches use these columns. If you cancel them, this runs at once, "+
		"while only a part of the rows has their change.", r.WaitsFor)
}
