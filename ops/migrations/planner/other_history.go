package planner

import (
	"fmt"

	"github.com/dbbot/dbbot/ops"
)

// OtherToolHistory is the table in which a tool other than the configured one records its migrations.
type OtherToolHistory struct {
	Tool  string
	Table string // with its schema
}

// FindOtherTool returns the other tool's history if it is the only one. It returns nil after a team has changed tools.
func (h History) FindOtherTool() *OtherToolHistory {
	if len(h.Rows) > 0 || len(h.RecordedSteps) > 0 {
		return nil
	}
	return h.OtherTool
}

// Describe returns a sentence with the tool and its table.
func (o OtherToolHistory) Describe() string {
	return fmt.Sprintf("%s migrates this database: its history is in %s.", o.Tool, ops.PrintableName(o.Table))
}

// reportOtherTool calls no file pending that another tool may have applied.
func (s *Status) reportOtherTool() {
	other := s.history.FindOtherTool()
	if other == nil || len(s.Applied) > 0 || len(s.Pending) == 0 {
		return
	}

	s.Pending = nil
	s.UnknownReason = &ops.Error{
		Message: other.Describe() + " dbbot cannot tell which files have run, so it runs none.",
		Hint: "Keep using that tool, and use dbbot without migrations. Only if you have left it for " +
			string(s.Tool) + ", name the last applied file with migrate baseline.",
		Cause: OtherToolError{IsNamed: true},
	}
}

// IgnoreOtherTool returns the status for a team that begins the history of the configured tool.
func (s Status) IgnoreOtherTool() Status {
	s.history.OtherTool = nil
	return s.set.CompareWith(s.history)
}
