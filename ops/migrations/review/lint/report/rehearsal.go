package report

import (
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
)

// AddReplay records how far PostgreSQL has tried the migrations of one folder.
func (r *Report) AddReplay(replay rehearse.Replay) {
	r.Tried += replay.TriedCount
	r.Major = max(r.Major, replay.Major)
	for _, untried := range replay.Gaps {
		r.NotTried = ops.AppendNew(r.NotTried, untried.String())
	}
}

// describeReplay returns whole lines.
func (r Report) describeReplay() (text string) {
	if r.Tried > 0 {
		migrations := ops.FormatCount(r.Tried, "migration")
		text = fmt.Sprintf("PostgreSQL %d has tried %s, without rows.\n", r.Major, migrations)
	}
	for _, sentence := range r.NotTried {
		text += "Not tried: " + ops.Printable(sentence, maxSentenceRunes) + "\n"
	}
	return text
}

// maxSentenceRunes limits a sentence that quotes PostgreSQL.
const maxSentenceRunes = 600

// RehearsalFindings reports the migration that failed on a copy of the rows, and tables that would be blocked for long. Finding.File is relative
// to the folder.
func RehearsalFindings(trace rehearse.Observation, steps []lint.ParsedStep) (findings []Finding) {
	if f := trace.Failure; f != nil {
		finding := Finding{
			Rule: "fails-on-rows", Level: lint.Severe, File: steps[f.Step].Step.File().Path, Line: f.Line,
			What: f.Message + ".", Why: "It failed on a copy of the rows.",
		}
		if f.Rows != nil {
			finding.Table, finding.Safe = f.Rows.Table, f.Rows.RepairSQL
			count := ops.FormatCount(int(f.Rows.Count), "row")
			if f.Rows.MayBeMore {
				count = "At least " + count
			}
			finding.Why = fmt.Sprintf("%s of %s %s it.", count, f.Rows.Table, ops.Plural(int(f.Rows.Count), "breaks", "break"))
		}
		findings = append(findings, finding)
	}
	for _, wait := range trace.TableWaits() {
		if wait.Duration >= lint.MinWarningWait {
			table := strings.TrimPrefix(wait.Relation, "public.")
			findings = append(findings, Finding{
				Rule: "blocks-on-rows", Level: lint.Warning, File: steps[0].Step.File().Path, Table: wait.Relation,
				What: fmt.Sprintf("The migrations block %s of %s for %s.", wait.Access, ops.PrintableName(table), ops.Duration(wait.Duration)),
				Why:  "This was measured on a copy of the rows.",
			})
		}
	}
	return findings
}
