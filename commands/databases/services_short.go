package databases

import (
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/diagnose"
	"github.com/dbbot/dbbot/ops/redis"
)

var redisQuestion = command.ShortQuestion{Path: "redis"}

func shortRedis(state redis.Report) command.ShortReport {
	short := command.ShortReport{Title: "Redis is healthy"}
	var figures []answer.Text
	for _, f := range state.Findings {
		switch {
		case f.Severity > ops.OK:
			p := command.NewProblem(f)
			if f.Severity >= ops.Warning { // the summaries about Redis need their topic
				p.Headline = command.Sentence("Redis " + answer.TitleInSentence(f.Title) + ": " + f.Summary)
			}
			short.Problems = append(short.Problems, p)
		case f.Topic == redis.ServerTopic:
			short.Fact = f.Summary
		case f.Topic == redis.MemoryTopic || f.Topic == redis.KeysTopic || f.Topic == redis.ClientsTopic:
			figures = append(figures, answer.Figure(f.Title, answer.PlainText(f.Summary)))
		}
	}
	short.AddLines(nil, figures...)
	return short
}

var diagnoseQuestion = command.ShortQuestion{Path: "diagnose", Subject: "its connection", OKTitle: "dbbot can connect to {databases}"}

func shortDiagnosis(d diagnose.Diagnosis) command.ShortReport {
	name := answer.ShortName(d.Target.Database)
	short := command.ShortReport{Title: "dbbot can connect to " + name}
	if d.Cause != nil {
		short.Problems = []command.Problem{command.DownProblem("dbbot cannot connect to "+name, d.Cause)}
	}

	var passed []string
	failed := ""
	for _, step := range d.Steps {
		switch {
		case step.Severity == ops.Critical:
			failed = "the step " + step.Title + " fails"
		case step.Severity == ops.Warning:
			p := command.NewProblem(step.Finding)
			p.Headline = command.Sentence(step.Title + ": " + step.Summary)
			if d.Cause == nil {
				p.Title = "dbbot can connect to " + name + ", with a warning"
			}
			short.Problems = append(short.Problems, p)
		case step.Severity == ops.Unknown:
			short.Problems = append(short.Problems, command.NewProblem(step.Finding))
		default:
			passed = append(passed, answer.TitleInSentence(step.Title))
		}
	}

	if len(passed) > 0 {
		short.Fact = fmt.Sprintf("%d of %s passed: %s", len(passed), ops.FormatCount(len(d.Steps), "step"), strings.Join(passed, ", "))
	}
	short.Fact = answer.JoinNonEmpty(". ", failed, short.Fact)
	return short
}

// maxPingedDatabaseLines is how many databases that answer have a line of their own.
const maxPingedDatabaseLines = 8

// shortPing shows the results of the probes, the failures first.
func shortPing(results []answer.Section) *answer.View {
	failed := ops.Filter(results, func(s answer.Section) bool { return s.Severity > ops.OK })
	answer.SortWorstFirst(failed, func(s answer.Section) ops.Severity { return s.Severity })

	short := answer.NewShort(ops.OK, "dbbot reaches everything that it needs")
	switch {
	case len(failed) == 0:
	case failed[0].Severity == ops.Unknown:
		short.Title = "dbbot could not check everything that it needs"
	default:
		problems := ops.Filter(failed, func(s answer.Section) bool { return s.Severity >= ops.Warning })
		short.Title = fmt.Sprintf("%d of %s found a problem", len(problems), ops.FormatCount(len(results), "check"))
	}

	line := func(s answer.Section) answer.Text { return answer.Figure(answer.ShortName(s.Title)+":", s.Summary) }
	for _, s := range failed {
		short.AddParagraph(s.Severity, append([]answer.Text{line(s)}, s.Lines...)...).Buttons = s.Buttons
	}

	working := ops.Filter(results, func(s answer.Section) bool { return s.Severity <= ops.OK })
	services := ops.Filter(working, func(s answer.Section) bool { return s.ID != "database" })
	lines := ops.Map(working, line)
	if databaseCount := len(working) - len(services); databaseCount > maxPingedDatabaseLines {
		lines = append(ops.Map(services, line), answer.Figure("Databases", answer.Textf("%d answer", databaseCount)))
	}
	short.AddParagraph(ops.NoSeverity, lines...)
	return short
}
