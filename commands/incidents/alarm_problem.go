package incidents

import (
	"fmt"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
)

// DescribeAlarmAsProblem returns an open alarm as an item of an answer.
func DescribeAlarmAsProblem(a alarm.Alarm) command.Problem {
	text, problem := a.Kind.Definition(), answer.StoredText(command.Sentence(a.Summary).String())
	p := command.Problem{
		Severity: ops.Warning, Question: text.Question, IsRecorded: true,
		Headline: answer.Textf("%v The alarm is open since %v.", problem, answer.MomentSpan(a.FirstSeenAt)),
		Advice:   answer.NonEmptyLines(a.Fix),
	}
	if a.Kind.IsUrgent() {
		p.Severity = ops.Critical
	}

	p.Title, p.TitleIsNeeded = fmt.Sprintf(text.Headline, answer.ShortName(a.Database)), true
	if a.Kind == alarm.BackupUnusual { // its problem begins with that headline
		p.Title = "The backups of " + answer.ShortName(a.Database) + " need attention"
	}
	return p
}
