package databases

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres/diagnose"
)

// DiagnoseAddressFunc checks the network path to an address that a person typed.
type DiagnoseAddressFunc func(
	ctx context.Context, who ops.PersonID, typed diagnose.TypedAddress, atTerminal bool,
) diagnose.Diagnosis

func DiagnoseCommand(
	diagnoseDatabase ReadFunc[diagnose.Diagnosis], diagnoseTyped DiagnoseAddressFunc,
	statusPages StatusPageReader, configured []ops.Target,
) command.Command {
	return command.QuestionCommand(command.Question[*diagnose.TypedAddress]{
		CommandInfo: command.DiagnoseInfo,
		Parse: func(v command.Values) (*diagnose.TypedAddress, []ops.Target, error) {
			address := v.Word("address")
			if address == "" {
				return nil, v.Databases(), nil
			}
			typed, err := diagnose.ParseTypedAddress(address)
			return &typed, nil, err
		},
		Answer: func(ctx context.Context, asker command.Asker, typed *diagnose.TypedAddress, targets []ops.Target) (answer.View, error) {
			if typed != nil {
				return diagnoseAddress(ctx, diagnoseTyped, configured, asker, *typed)
			}
			return AddProviderIncidents(ctx, statusPages, func() (answer.View, error) {
				reports := ops.MapParallel(targets, func(target ops.Target) command.Report {
					return diagnosisReport(diagnoseDatabase(ctx, target.Database))
				})
				if len(reports) == 1 {
					return connectionView(reports[0]), nil
				}
				return diagnoseQuestion.ViewOfSeveral("Connections to the databases", reports), nil
			})
		},
	})
}

// diagnoseAddress is only for people who may operate a database, because others could use it to explore the network.
func diagnoseAddress(
	ctx context.Context, diagnose DiagnoseAddressFunc, configured []ops.Target,
	asker command.Asker, typed diagnose.TypedAddress,
) (answer.View, error) {
	canOperate := func(target ops.Target) bool { return asker.IsAllowed(ops.RiskOperate, target) }
	if !asker.AtTerminal && !slices.ContainsFunc(configured, canOperate) {
		whoMayOperate := ""
		if len(configured) > 0 {
			_, whoMayOperate = asker.CheckPermission(ops.RiskOperate, configured[0])
		}
		return answer.View{}, &ops.Error{
			Message: "Only people who may operate a database can check other addresses.",
			Hint:    answer.JoinNonEmpty(" ", whoMayOperate, "For a database that you may read, use /db diagnose with its name."),
		}
	}
	d := diagnose(ctx, asker.Person.ID, typed, asker.AtTerminal)
	view := connectionView(diagnosisReport(d))
	if len(d.Steps) > 0 {
		view = view.WithNotes(answer.PlainText("dbbot sent no user name and no password."))
	}
	return view, nil
}

// diagnosisReport lists the cause, and then the steps in the order in which dbbot tried them.
func diagnosisReport(d diagnose.Diagnosis) command.Report {
	name := answer.ShortName(d.Target.Database)
	r := command.Report{KeepsOrder: true}
	r.Target, r.At, r.Took, r.Down, r.Short.Title = d.Target, d.At, d.Took, d.Cause, "dbbot can connect to "+name
	if d.Cause != nil {
		r.Problems = []command.Item{command.NewDownItem("dbbot cannot connect to "+name, d.Cause)}
	}

	firstFailure := slices.IndexFunc(d.Steps, func(s diagnose.Step) bool { return s.Severity == ops.Critical })
	var passed []string
	for i, s := range d.Steps {
		isCause := d.Cause != nil && i == firstFailure
		if s.Severity == ops.Critical && !isCause { // another login than the one that reads
			problem := r.AddFinding(s.Finding, command.FindingFacts{})
			problem.Title = "The " + answer.TitleInSentence(s.Title) + " fails on " + name
			problem.TitleIsNeeded = true
			problem.Headline = answer.PlainText(s.Summary + ".")
			continue
		}

		if s.Took >= minShownDuration {
			s.Summary += " (" + ops.FormatMilliseconds(s.Took) + ")"
		}
		if isCause { // the cause has the reason and the fix
			s.Why, s.Fix, r.Fact = "", nil, "the step "+s.Title+" fails"
			r.Sections = append(r.Sections, command.FindingFacts{}.BuildSection(s.Finding))
			continue
		}

		problem := r.AddFinding(s.Finding, command.FindingFacts{})
		problem.Headline = command.Sentence(s.Title + ": " + s.Summary)
		if d.Cause == nil {
			problem.Title = r.Short.Title + ", with a warning"
		}
		if s.Severity <= ops.OK {
			passed = append(passed, answer.TitleInSentence(s.Title))
		}
	}

	if len(passed) > 0 {
		count := fmt.Sprintf("%d of %s passed: %s", len(passed), ops.FormatCount(len(d.Steps), "step"), strings.Join(passed, ", "))
		r.Fact = answer.JoinNonEmpty(". ", r.Fact, count)
	}
	return r
}

func connectionView(r command.Report) answer.View {
	view := diagnoseQuestion.ViewOfOne("", r)
	view.Title, view.Buttons = "Connection to "+r.DisplayName(), answer.RefreshAndShareButtons()
	return view
}

// minShownDuration hides the duration of steps that used no network.
const minShownDuration = 50 * time.Microsecond

var diagnoseQuestion = command.ReportQuestion{Path: command.DiagnoseInfo.Path, OKTitle: "dbbot can connect to {databases}"}
