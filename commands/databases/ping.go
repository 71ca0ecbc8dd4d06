package databases

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func PingCommand(t Tools) command.Command {
	return command.QuestionCommand(command.Question[struct{}]{
		CommandInfo: command.PingInfo,
		Parse:       func(command.Values) (struct{}, []ops.Target, error) { return struct{}{}, t.Targets, nil },
		Answer: func(ctx context.Context, _ command.Asker, _ struct{}, targets []ops.Target) (answer.View, error) {
			view := answer.View{Title: "ping", Buttons: answer.RefreshAndShareButtons()}
			probes := slices.Concat(t.buildConnectionProbes(targets), t.buildRedisProbes(), t.buildTaskProbes(targets))
			results := runProbes(ctx, probes)
			for _, section := range results {
				view.AddWithSeverity(&section)
			}
			view.Short = shortPing(results)
			view.Short.Notes = answer.NonEmptyLines("dbbot " + t.Version)
			view.Notes = []answer.Text{answer.PlainText(fmt.Sprintf("dbbot %s, %s, %s/%s", t.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH))}
			return view, nil
		},
	})
}

// ProbeSlackAndStateDatabase checks the connections that dbbot itself needs.
func (t Tools) ProbeSlackAndStateDatabase(ctx context.Context) []answer.Section {
	return runProbes(ctx, t.buildConnectionProbes(nil))
}

type probe func(ctx context.Context) answer.Section

func (t Tools) buildConnectionProbes(targets []ops.Target) (probes []probe) {
	if t.Chat != nil {
		probes = append(probes, func(context.Context) answer.Section { return slackSocketsSection(t.Chat.State()) },
			func(context.Context) answer.Section { return slackScopesSection(t.Chat.State()) })
	}
	probes = append(probes, ops.Map(targets, t.databaseProbe)...)
	if t.StateDatabase != nil {
		const consequence = "no changes are possible until it answers"
		probes = append(probes, pingProbe("state_database", "state database", t.StateDatabase, ops.Critical, consequence))
	}
	return probes
}

func (t Tools) buildRedisProbes() (probes []probe) {
	switch {
	case t.hasOwnRedis():
		const consequence = "meanwhile, each process has its own limits and duplicate checks"
		probes = append(probes, pingProbe("redis", "Redis", t.RedisPinger, ops.Warning, consequence))
	case t.RedisReader != nil:
		const consequence = "the application may depend on it"
		probes = append(probes, pingProbe("redis", "Redis", appRedisPinger{t.RedisReader}, ops.Critical, consequence))
	}
	return probes
}

// runProbes runs all probes in parallel and returns their sections in the same order.
func runProbes(ctx context.Context, probes []probe) []answer.Section {
	return ops.MapParallel(probes, func(run probe) answer.Section { return run(ctx) })
}

func (t Tools) databaseProbe(target ops.Target) probe {
	return func(ctx context.Context) answer.Section {
		section := answer.Section{ID: "database", Title: target.Database, Severity: ops.OK}
		reply, err := t.PingDatabase(ctx, target.Database)
		if err != nil {
			section.Buttons = []answer.Button{command.DiagnoseInfo.Button(target)}
			return section.WithFailure(err, ops.Critical, "")
		}

		role := "primary"
		if reply.Replica {
			role = "replica"
		}

		section.Summary = answer.Textf("round trip %s, PostgreSQL %s, %s", ops.FormatMilliseconds(reply.RoundTrip), reply.Version, role)
		if reply.IsDistant() {
			section.Lines = answer.NonEmptyLines(postgres.DistanceAdvice)
		}
		return section
	}
}

// pingProbe checks a service that is no database of the team. consequence tells people what does not work while the service is down.
func pingProbe(id, title string, service Pinger, severityIfDown ops.Severity, consequence string) probe {
	return func(ctx context.Context) answer.Section {
		section, start := answer.Section{ID: id, Title: title}, time.Now()
		if err := service.Ping(ctx); err != nil {
			return section.WithFailure(err, severityIfDown, consequence)
		}
		section.Severity, section.Summary = ops.OK, answer.PlainText(ops.FormatMilliseconds(time.Since(start)))
		return section
	}
}

func slackSocketsSection(state ChatState) answer.Section {
	section := answer.Section{ID: "slack", Title: "Slack", Severity: ops.OK, Lines: answer.NonEmptyLines(state.Fault)}
	section.Summary = answer.Textf("%d of %d sockets open, since %v", state.OpenSockets, state.WantedSockets, answer.MomentSpan(state.Since))
	switch {
	case state.OpenSockets == 0:
		section.Severity = ops.Critical
	case state.OpenSockets < state.WantedSockets, state.Fault != "":
		section.Severity = ops.Warning
	}
	if state.ForeignConnections > 0 {
		section.Severity = max(section.Severity, ops.Warning)
		section.Lines = append(section.Lines, answer.Textf("Slack counts %d sockets of this app, %d of them from another program, "+
			"which uses the same token and receives some of the commands.", state.Connections, state.ForeignConnections))
	}
	return section
}

func slackScopesSection(state ChatState) answer.Section {
	section := answer.Section{
		ID: "scopes", Title: "Scopes", Severity: ops.OK,
		Summary: answer.PlainText(fmt.Sprintf("all %d needed scopes", len(state.NeededScopes))),
	}
	isGranted := func(scope string) bool { return slices.Contains(state.GrantedScopes, scope) }
	missing := slices.DeleteFunc(slices.Clone(state.NeededScopes), isGranted)
	switch {
	case len(state.GrantedScopes) == 0:
		section.Severity, section.Summary = ops.Unknown, answer.PlainText("Slack has not sent the granted scopes yet")
	case len(missing) > 0:
		section.Severity = ops.Critical
		section.Summary = answer.PlainText("missing " + strings.Join(missing, ", "))
		section.Lines = []answer.Text{answer.PlainText("Add them to the app under OAuth & Permissions, then install the app again.")}
	}
	return section
}

// maxPingedDatabaseLines is how many databases that answer have a line of their own.
const maxPingedDatabaseLines = 8

// shortPing shows the results of the probes, the failures first.
func shortPing(results []answer.Section) *answer.View {
	failed := ops.Filter(results, func(s answer.Section) bool { return s.Severity > ops.OK })
	answer.SortWorstFirst(failed, func(s answer.Section) ops.Severity { return s.Severity })

	short := answer.NewShort(ops.OK, "dbbot reaches everything that it checked")
	isFirstInTitle := false
	switch {
	case len(results) == 0:
		short.Severity, short.Title = ops.NoSeverity, "dbbot runs, and has no connection to check"
	case len(failed) == 0:
	case failed[0].Severity == ops.Unknown:
		short.Title = "dbbot could not check everything that it needs"
	default:
		short.Title, isFirstInTitle = answer.TitleFromSentence(answer.Textf("%s: %v", answer.ShortName(failed[0].Title), failed[0].Summary))
	}

	line := func(s answer.Section) answer.Text { return answer.Figure(answer.ShortName(s.Title)+":", s.Summary) }
	if isFirstInTitle {
		short.Severity, short.Lead = failed[0].Severity, answer.JoinTexts(" ", failed[0].Lines...)
		short.Buttons, failed = failed[0].Buttons, failed[1:]
	}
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

	hasAdvice := func(s answer.Section) bool { return len(s.Lines) > 0 }
	if i := slices.IndexFunc(working, hasAdvice); i >= 0 { // it is the same for all distant databases
		short.AddParagraph(ops.NoSeverity, working[i].Lines...)
	}
	return short
}
