package databases

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

func ActivityCommand(read ReadFunc[postgres.ActivityReport]) command.Command {
	question := command.ReportQuestion{OKTitle: "No query or transaction takes too long"}
	return newReportCommand("Activity", command.ActivityInfo, question, read, reportActivity)
}

func reportActivity(asker command.Asker, a postgres.ActivityReport) command.Report {
	r := reportSessionFindings(asker, a)
	for i, finding := range checks.ActivityFindings(a) {
		isInTable := finding.Topic == checks.LongestRunningTopic && finding.Fix == nil && len(a.Activity.Value.PreparedTransactions) == 0
		if isInTable {
			r.Sections[i].Lines = nil
		}
	}

	r.AddFindings(checks.CheckReading(sessionsTopic, a.Sessions, countSessions))
	if progress := a.Progress; progress.Fault != nil || len(progress.Value) > 0 { // of VACUUM and CREATE INDEX, for example
		facts := command.FindingFacts{AlwaysLines: ops.Map(progress.Value, progressLine)}
		r.AddFinding(checks.CheckReading(progressTopic, progress, countLongCommands), facts)
	}
	if a.Sessions.Fault != nil {
		return r
	}

	r.Fact, r.Short.Title = "sessions: "+countSessions(a.Sessions.Value).Summary, "No query is running"
	if running := a.Sessions.Value.CountByState["active"]; running > 0 {
		r.Short.Title = fmt.Sprintf("%d %s running", running, ops.Plural(running, "query is", "queries are"))
	}
	addBusySessions(&r, asker, a)
	r.Short.AddParagraph(ops.NoSeverity, ops.Map(a.Progress.Value, progressLine)...)
	return r
}

// reportSessionFindings has a section for each finding, and a problem for each session that causes them.
func reportSessionFindings(asker command.Asker, a postgres.ActivityReport) command.Report {
	s := ServerStatus{Target: a.Target, Asker: asker, Status: a.Status}
	r := command.Report{
		ReportHeader: a.ReportHeader,
		Problems:     s.SessionProblems(checks.BlockedTopic, checks.IdleInTransactionTopic, checks.LongestRunningTopic),
	}

	described, offeredButtons := DescribedPIDs{}, map[string]bool{}
	for _, finding := range checks.ActivityFindings(a) {
		var section answer.Section
		if finding.Topic == checks.BlockedTopic && a.Locks.Value.WaitingSessions > 0 {
			section = s.blockedSessionsSection(finding, described)
		} else {
			section = s.FindingFacts(finding, described).BuildSection(finding)
			if finding.Severity >= ops.Warning {
				section.Buttons = s.endLongestSessionButtons(finding.Topic, a.Sessions.Value)
			}
		}

		section.Buttons = slices.DeleteFunc(section.Buttons, func(b answer.Button) bool {
			isDuplicate := offeredButtons[b.Name]
			offeredButtons[b.Name] = true
			return isDuplicate
		})
		r.Sections = append(r.Sections, section)
	}
	return r
}

// blockedSessionsSection lists even the shortest waits: a person who asks for the activity looks for them.
func (s ServerStatus) blockedSessionsSection(f ops.Finding, described DescribedPIDs) answer.Section {
	locks := s.Status.Locks.Value
	summary := cmp.Or(f.Summary, describeWaitingCount(locks.WaitingSessions)+", for a moment")
	buttons := endBlockerButtons(s.Asker, s.Target, locks.Tree())
	return answer.Section{
		ID: "blocked_sessions", Title: f.Title, Severity: f.Severity, Summary: answer.PlainText(summary),
		Lines:   described.blockedSessionsFacts(locks).ProblemLines,
		Buttons: append(buttons, command.LocksInfo.Button(s.Target)),
	}
}

// endLongestSessionButtons returns buttons that end the session which a finding reports as the longest. It returns none if that session
// waits for a lock, because the session that blocks it has its own buttons above.
func (s ServerStatus) endLongestSessionButtons(topic ops.Topic, sessions postgres.SessionSummary) []answer.Button {
	activity := s.Status.Activity.Value
	reported := activity.LongestIdle
	if topic == checks.LongestRunningTopic {
		reported = slices.Concat(activity.LongestQueries, activity.LongestTransactions)
	}
	if len(reported) == 0 {
		return nil
	}
	// Only the sessions of the activity report have the start time that the buttons need.
	i := slices.IndexFunc(sessions.Longest, func(b postgres.BusySession) bool { return b.PID == reported[0].PID })
	if i < 0 {
		return nil
	}
	longest := sessions.Longest[i]
	isOwn := strings.HasPrefix(longest.Application, ops.DbbotUser)
	if isOwn || !longest.IsClient() || longest.WaitEventType == "Lock" {
		return nil
	}
	return EndSessionButtons(s.Asker, s.Target, longest.Session)
}

func countLongCommands(commands []postgres.Progress) ops.Finding {
	return ops.Finding{Severity: ops.OK, Summary: ops.FormatCount(len(commands), "long command") + " running"}
}

func progressLine(p postgres.Progress) answer.Text {
	progress := ": progress not visible"
	if p.Phase != "" {
		progress = ": " + answer.ShortName(p.Phase)
		if p.Total > 0 {
			progress += fmt.Sprintf(", %.0f%%", p.Percent())
		}
	}

	var relation answer.Text
	if p.Relation != "" {
		relation = answer.Textf(" %v", answer.LiteralName(p.Relation))
	}

	return answer.Textf("%v, %s%v%s", pidText(p.PID), answer.ShortName(p.Command), relation, progress)
}

// addBusySessions lists the sessions that run a statement or hold a transaction open, the longest first.
func addBusySessions(r *command.Report, asker command.Asker, a postgres.ActivityReport) {
	sessions := a.Sessions.Value
	table := answer.Table{
		ID:    "sessions",
		Title: answer.JoinNonEmpty(", without ", "Longest first", answer.CountIfAny(sessions.BusyCount-len(sessions.Longest), "more")),
		Columns: []answer.Column{
			{ID: "pid", Name: "pid", AlignRight: true},
			{ID: "duration", Name: "for", AlignRight: true},
			{ID: "state", Name: "state"},
			{ID: "client", Name: "by"},
			{ID: "statement", Name: "statement"},
		},
	}

	waits := map[int]postgres.LockWait{}
	for _, w := range slices.Concat(a.Locks.Value.Waits, a.Locks.Value.Standbys) {
		waits[w.PID] = w
	}

	var lines []answer.Text
	for _, s := range sessions.Longest {
		var statement answer.Text
		if s.Query != "" {
			statement = answer.Text{literalQuery(s.Query)}
		}

		work, name := describeCurrentWork(s, waits), busySessionName(s)
		table.Rows = append(table.Rows, []answer.Text{answer.Textf("%d", s.PID), answer.DurationText(s.BusyFor()), work, {name}, statement})
		lines = append(lines, answer.Figure(s.BusyFor().String(), answer.Textf("session %d (%s) %v%v", s.PID, name.Text, work, lastStatementText(s.Session))))
	}

	r.Tables = []answer.Table{table}
	paragraph := r.Short.AddParagraph(ops.NoSeverity, firstRows(lines)...)
	if len(lines) > 0 && len(r.Problems) == 0 { // a problem names its session, and has its own buttons
		paragraph.Buttons = endBlockerButtons(asker, a.Target, a.Locks.Value.Tree())
		if len(paragraph.Buttons) == 0 {
			paragraph.Buttons = ServerStatus{Target: a.Target, Asker: asker, Status: a.Status}.endLongWorkButtons()
		}
		r.Lines = []answer.Text{command.Sentence(r.Fact), answer.Textf("Longest: %v", lines[0])}
	} else {
		r.OverviewLines = firstRows(lines)
	}
}

func countSessions(v postgres.SessionSummary) ops.Finding {
	counts := answer.JoinNonEmpty(", ",
		answer.CountIfAny(v.CountByState["active"], "running"),
		answer.CountIfAny(v.CountByState["idle in transaction"], "idle in transaction"),
		answer.CountIfAny(v.CountByState["idle in transaction (aborted)"], "idle in a failed transaction"),
		answer.CountIfAny(v.CountByState["idle"], "idle"),
		answer.CountIfAny(v.Hidden, "hidden"))
	return ops.Finding{Severity: ops.OK, Summary: cmp.Or(counts, "nobody else is connected")}
}

func busySessionName(s postgres.BusySession) answer.Span {
	if !s.IsClient() && s.BackendType != "" {
		return answer.Span{Text: answer.ShortName(s.BackendType)}
	}
	return clientName(s.User, s.Application)
}
