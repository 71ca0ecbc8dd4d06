package relation

import "github.com/dbbot/dbbot/ops"

// The phases of a change, in their order.
const (
	ComparingPhase = "Comparing rows"
	CheckingPhase  = "Checking keys and unique values"
	ReadingPhase   = "Reading rows"
	WritingPhase   = "Writing rows"
	KeepingPhase   = "Keeping rows for Undo"
)

// Progress counts the rows of the current phase. A preview has no report.
type Progress struct {
	Report      ops.Progress
	phase       string
	done, total int64
}

// BeginPhase takes 0 if the number of rows is unknown.
func (p *Progress) BeginPhase(phase string, totalRows int64) {
	p.phase = phase
	p.done = 0
	p.total = totalRows
	p.AddRows(0)
}

func (p *Progress) AddRows(rows int) {
	p.done += int64(rows)
	if p.Report != nil {
		p.Report(p.phase, p.done, p.total)
	}
}
