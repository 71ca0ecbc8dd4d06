package edit

import "github.com/dbbot/dbbot/ops"

// The phases of a change, in their order.
const (
	comparingPhase = "Comparing rows"
	checkingPhase  = "Checking keys and unique values"
	readingPhase   = "Reading rows"
	writingPhase   = "Writing rows"
	keepingPhase   = "Keeping rows for Undo"
)

// WithProgress makes a change report its phases. They count rows.
func (u UndoTable) WithProgress(report ops.Progress) UndoTable {
	u.report = report
	return u
}

// progress counts the rows of the current phase. A preview has no report.
type progress struct {
	report      ops.Progress
	phase       string
	done, total int64
}

// beginPhase takes 0 if the number of rows is unknown.
func (p *progress) beginPhase(phase string, totalRows int64) {
	p.phase = phase
	p.done = 0
	p.total = totalRows
	p.addRows(0)
}

func (p *progress) addRows(rows int) {
	p.done += int64(rows)
	if p.report != nil {
		p.report(p.phase, p.done, p.total)
	}
}
