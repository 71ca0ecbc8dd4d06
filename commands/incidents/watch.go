package incidents

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

func AlarmStatusCommand(t Tools) command.Command {
	return command.DatabasesQuestion(command.WatchInfo, func(ctx context.Context, asker command.Asker, targets []ops.Target) (answer.View, error) {
		if t.Alarms == nil {
			return answer.View{}, &ops.Error{
				Message: "dbbot has no alarms here, because it has no state database.",
				Hint:    command.ChangesSetupHint,
			}
		}
		state, err := t.Alarms.ReadAlarmState(ctx)
		if err == nil {
			err = state.CheckFreshness()
		}
		if len(targets) == 0 {
			return command.NoDatabaseView("Watch"), nil
		}

		view := t.watchView(state, err, asker, targets)
		t.addShrinkingTables(ctx, &view, asker, targets)
		return view, nil
	})
}

// watchView lists the open alarms, and says where dbbot posts alarms and what it does not check. fault is why the alarms are unknown.
func (t Tools) watchView(state alarm.State, fault error, asker command.Asker, targets []ops.Target) answer.View {
	view := answer.View{Title: "Watch", Short: answer.NewShort(ops.OK, "No alarms"), Buttons: answer.RefreshAndShareButtons()}
	targets = slices.SortedStableFunc(slices.Values(targets), func(a, b ops.Target) int { // databases with an alarm first
		return min(len(state.OpenAlarms(b.Database)), 1) - min(len(state.OpenAlarms(a.Database)), 1)
	})

	var affected []string
	alarmCount, answered := 0, map[int64]bool{}
	for _, target := range targets {
		section := t.alarmStatusSection(target, fault)
		paragraphs := ops.Map(state.OpenAlarms(target.Database), describeOpenAlarm)
		if len(paragraphs) > 0 {
			affected, alarmCount = append(affected, target.Database), alarmCount+len(paragraphs)
			last := paragraphs[len(paragraphs)-1]
			last.Lines = append(last.Lines, describeResponsesFor(state, target)...)
			last.Buttons = acknowledgementButtonsFor(state, target, asker, answered)
		}

		for _, p := range paragraphs {
			section.Severity, section.Buttons = max(section.Severity, p.Severity), p.Buttons
			section.Lines = append(append(section.Lines, p.Summary), p.Lines...)
		}
		view.AddSection(section)
		if fault == nil { // otherwise they are outdated
			view.Short.AddWithSeverity(paragraphs...)
		}
	}

	if own := state.OpenAlarms(""); len(own) > 0 && fault == nil {
		affected, alarmCount = append(affected, "dbbot"), alarmCount+len(own)
		addOwnAlarms(&view, own)
	}

	switch short := view.Short; {
	case fault != nil:
		short.Severity, short.Title = ops.Unknown, "The alarms are unknown"
		short.Lead = answer.PlainText(ops.ExplainError(fault, "state").Message)
	case alarmCount > 0:
		short.Title = ops.FormatCount(alarmCount, "alarm") + " on " + command.NameDatabases(affected)
	case !slices.ContainsFunc(targets, t.hasAnyRule):
		short.Severity, short.Title = ops.NoSeverity, "No rule is turned on, so there are no alarms"
	}
	view.Short.AddParagraph(ops.NoSeverity, t.describeWatching(targets)...)
	view.Severity, view.Lead = view.Short.Severity, answer.JoinTexts(" ", command.TitleSentence(view.Short), view.Short.Lead)

	if len(targets) == 1 {
		view.Title += " of " + answer.ShortName(targets[0].Database)
		view.Parts = append(view.Parts, ruleSections(t.Databases[targets[0].Database])...)
	} else {
		view.Notes = []answer.Text{answer.Textf("Rules: %v", command.WatchInfo.Literal(targets[0].Database))}
	}
	return view
}

// addOwnAlarms lists the alarms that belong to no database, such as that of the heartbeat.
func addOwnAlarms(view *answer.View, alarms []alarm.Alarm) {
	section := answer.Section{ID: "dbbot", Title: "dbbot"}
	for _, p := range ops.Map(alarms, describeOpenAlarm) {
		section.Severity = max(section.Severity, p.Severity)
		section.Lines = append(append(section.Lines, p.Summary), p.Lines...)
		view.Short.AddWithSeverity(p)
	}
	view.AddSection(section)
}

// alarmStatusSection begins the section of a database with what dbbot checks there, and who hears of it.
func (t Tools) alarmStatusSection(target ops.Target, fault error) answer.Section {
	section := answer.Section{
		ID: "database", Title: answer.ShortName(target.Database), Severity: ops.OK, Summary: describeChecksAndChannel(t.Databases[target.Database]),
	}
	switch {
	case !t.hasAnyRule(target):
		section.Severity = ops.NoSeverity
	case fault != nil:
		section.Severity = ops.Unknown
	}
	return section
}

// describeOpenAlarm is a warning for a while after the problem has ended, because it may return.
func describeOpenAlarm(a alarm.Alarm) *answer.Section {
	group := alarmGroup{a}
	if a.GoodSince != nil {
		return answer.Paragraph(ops.Warning, answer.Textf("%s: %v dbbot closes the alarm if it stays so.",
			answer.ShortName(cmp.Or(a.Database, "dbbot")), describePast(group, alarm.Incident{})))
	}
	return answer.Paragraph(group.severity(), answer.Text{answer.StrongSpan(group.headline())}, describeWithTime(group))
}

// ruleSections lists the active rules with their thresholds, then the inactive ones with the reason.
func ruleSections(d command.Database) (parts []answer.Part) {
	active, inactive := answer.Section{
		ID: "active_rules", Title: "Alarm if",
	}, answer.Section{ID: "inactive_rules", Title: "Not checked"}
	var reasons []string
	titles := map[string][]string{}
	for _, rule := range problem.ListRules() {
		title := rule.Name
		condition, reason := describeRule(d, rule.Kind)
		if reason == "" {
			active.Lines = append(active.Lines, answer.Textf("%v: %s", answer.StrongSpan(title), condition))
			continue
		}
		if titles[reason] == nil {
			reasons = append(reasons, reason)
		}
		titles[reason] = append(titles[reason], title)
	}
	for _, reason := range reasons {
		inactive.Lines = append(inactive.Lines, answer.Textf("%v: %s", answer.StrongSpan(strings.Join(titles[reason], ", ")), reason))
	}
	for _, s := range []answer.Section{active, inactive} {
		if len(s.Lines) > 0 {
			parts = append(parts, answer.Part{Section: &s})
		}
	}
	return parts
}

func (t Tools) hasAnyRule(target ops.Target) bool {
	return countDatabaseRules(t.Databases[target.Database]) > 0
}

// countDatabaseRules counts the active rules, without the one about dbbot's own tasks.
func countDatabaseRules(d command.Database) int {
	isActive := func(r problem.Definition) bool { return r.Kind != problem.TaskFailing && HasRule(d, r.Kind) }
	return len(ops.Filter(problem.ListRules(), isActive))
}

// describeWatching says what dbbot checks, and who hears of it. Databases with the same answer share a line.
func (t Tools) describeWatching(targets []ops.Target) (lines []answer.Text) {
	var descriptions []answer.Text
	names := map[string][]string{}
	for _, target := range targets {
		description := describeChecksAndChannel(t.Databases[target.Database])
		key := description.String()
		if names[key] == nil {
			descriptions = append(descriptions, description)
		}
		names[key] = append(names[key], target.Database)
	}

	for _, description := range descriptions {
		lines = append(lines, answer.Textf("%v: %v", answer.StrongSpan(command.NameDatabases(names[description.String()])), description))
	}
	return lines
}

func describeChecksAndChannel(database command.Database) answer.Text {
	active := countDatabaseRules(database)
	checks := "dbbot checks " + ops.FormatCount(active, "rule") + " " + database.DescribeCheckInterval()
	switch {
	case active == 0:
		_, reason := describeRule(database, problem.Unreachable)
		return answer.PlainText("not checked: " + reason)
	case FindActivityReader(database) != nil:
		checks += ", but the server only while the application uses it"
	case !QueriesDatabase(database):
		checks += ", but not the server itself"
	}

	if database.Channel == "" {
		return answer.PlainText(checks + ". No channel is configured, so nobody is notified.")
	}
	return answer.Textf("%s. Alarms go to %v.", checks, answer.Span{Kind: answer.Channel, Text: database.Channel})
}
