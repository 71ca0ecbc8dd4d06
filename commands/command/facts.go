package command

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func ReadingNote(at time.Time, took time.Duration) answer.Text {
	return answer.Text{{Text: "Checked "}, {Kind: answer.Moment, When: at}, {Text: " in " + ops.Duration(took).String() + "."}}
}

// DatabaseTitle is the name of a database with its environment.
func DatabaseTitle(target ops.Target) string {
	return answer.JoinNonEmpty(", ", answer.ShortName(target.Database), answer.ShortName(target.Environment))
}

func MapReading[T, S any](r postgres.Reading[T], fallback S, convert func(T) S) S {
	if r.Fault != nil {
		return fallback
	}
	return convert(r.Value)
}

// FindingFacts is what was read about a topic, in addition to the finding.
type FindingFacts struct {
	OkSummary    answer.Text   // replaces the finding's summary if it is OK; optional
	ProblemLines []answer.Text // shown only if there is a problem
	AlwaysLines  []answer.Text
	Buttons      []answer.Button // shown only if there is a problem
}

// BuildSection combines a finding with its facts. It shows the reason of a problem first, then what to do, then the facts.
func (f FindingFacts) BuildSection(finding ops.Finding) answer.Section {
	section := answer.Section{ID: finding.ID, Title: finding.Title, Severity: finding.Severity, Summary: answer.PlainText(finding.Summary)}
	if finding.Severity == ops.OK {
		if len(f.OkSummary) > 0 {
			section.Summary = f.OkSummary
		}
		section.Lines = append(answer.ReasonAndFixLines(finding), f.AlwaysLines...)
		return section
	}
	section.Lines = slices.Concat(answer.ReasonAndFixLines(finding), f.ProblemLines, f.AlwaysLines)
	section.Buttons = f.Buttons
	return section
}

// ReadingFacts converts a reading to facts. There are none if the reading failed.
func ReadingFacts[T any](r postgres.Reading[T], convert func(T) FindingFacts) FindingFacts {
	return MapReading(r, FindingFacts{}, convert)
}

func SetFixCall(f *ops.Finding, call ops.CommandCall) {
	f.Fix, f.FixCall = ops.Code("/db "+FormatCall(call)), &call
}

// fixButtons returns a button if the fix of a finding is a command of dbbot.
func fixButtons(finding ops.Finding) []answer.Button {
	if finding.FixCall == nil {
		return nil
	}
	call := *finding.FixCall
	return []answer.Button{{Name: ButtonName(call.Path), ID: call.Path, Call: call}}
}
