package databases

import (
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

func ConnectionsCommand(read ReadFunc[postgres.ConnectionReport]) command.Command {
	question := command.ReportQuestion{OKTitle: "{databases} have free connections"}
	return newReportCommand("Connections", command.ConnectionsInfo, question, read, reportConnections)
}

func reportConnections(asker command.Asker, c postgres.ConnectionReport) command.Report {
	r := command.Report{ReportHeader: c.ReportHeader, Tables: []answer.Table{clientTable(c.Clients.Value)}}
	for _, f := range checks.ConnectionFindings(c) {
		r.AddFinding(f, ServerStatus{Target: c.Target, Asker: asker, Status: c.Status}.connectionFactsWithButton())
	}

	isScarce := r.Severity() >= ops.Warning
	if v := c.Connections.Value; c.Connections.Fault == nil {
		r.Fact = fmt.Sprintf("%d of %d connections are in use", v.Used, v.UsableSlots())
		if isScarce { // the problem says how many are in use
			r.Fact = fmt.Sprintf("%d of %d connections are free", max(v.UsableSlots()-v.Used, 0), v.UsableSlots())
		}
		r.Short.AddParagraph(ops.NoSeverity, describeConnectionUse(v))
	}
	if c.Clients.Fault != nil {
		return r
	}

	idle := longIdleSection(c.Clients.Value)
	clients := r.Tables[0].Select(maxShortRows, "client", "sessions")
	r.Short.AddTable(answer.Table{ID: "clients", Title: "Most connections", Columns: clients.Columns, Rows: clients.Rows})
	if longest := c.Clients.Value.LongestIdle; isScarce && len(longest) > 0 {
		offerButtons := func(s postgres.Session) []answer.Button {
			if !checks.FreesEnoughSlots(c.Status, s, 1) {
				return nil
			}
			return EndSessionButtons(asker, c.Target, s)
		}

		idle.Buttons = slices.Concat(ops.Map(longest, offerButtons)...)
		r.Short.AddParagraph(ops.NoSeverity, answer.Textf("%v. The longest:", idle.Summary), idle.Lines[0]).
			Buttons = offerButtons(longest[0])
	}
	r.Sections = append(r.Sections, idle, poolerSection(c))
	return r
}

func describeConnectionUse(c postgres.Connections) answer.Text {
	states := command.Sentence(answer.JoinNonEmpty(", ", answer.CountIfAny(c.Active, "running"), answer.CountIfAny(c.Idle, "idle"),
		answer.CountIfAny(c.IdleInTransaction, "idle in a transaction")))
	if others := c.Used - c.InThisDatabase; others > 0 {
		return answer.JoinTexts(" ", states, answer.Textf("Other databases of the server use %d of them.", others))
	}
	return states
}

// longIdleSection lists the sessions that have been idle for long. They matter only if connection slots are scarce.
func longIdleSection(c postgres.Clients) answer.Section {
	section := answer.Section{ID: "long_idle", Title: "Idle for long", Severity: ops.OK, Summary: answer.PlainText("nobody")}
	if c.LongIdleCount > 0 {
		section.Summary = answer.Textf("%s idle for %s or more", ops.FormatCount(c.LongIdleCount, "session"), postgres.LongIdleTime)
		section.Lines = ops.Map(c.LongestIdle, DescribedPIDs{}.formatSessionOnce)
	}
	return section
}

// poolerSection recognizes poolers by their application names and by the pids that PostgreSQL reports.
func poolerSection(c postgres.ConnectionReport) answer.Section {
	section := answer.Section{
		ID: "pooler", Title: "Pooler", Summary: answer.PlainText("none found between the applications and the server"),
	}
	if names := c.Clients.Value.PoolerNames(); len(names) > 0 {
		section.Summary = answer.PlainText(answer.JoinFewNames(names) + " is among the clients")
	} else if c.Server.Value.Pooled {
		section.Summary = answer.PlainText("dbbot's own url uses one, or the provider's proxy")
	}
	return section
}

func clientTable(c postgres.Clients) answer.Table {
	table := answer.Table{
		ID:    "clients",
		Title: answer.JoinNonEmpty(", without ", "Most connections", answer.CountIfAny(c.GroupCount-len(c.Groups), "more")),
	}
	table.Columns = []answer.Column{
		{ID: "client", Name: "who"},
		{ID: "sessions", Name: "sessions", AlignRight: true},
		{ID: "source", Name: "from"},
		{ID: "database", Name: "database"},
		{ID: "running", Name: "running", AlignRight: true},
		{ID: "idle", Name: "idle", AlignRight: true},
		{ID: "in_transaction", Name: "in transaction", AlignRight: true},
		{ID: "idle_for", Name: "idle for", AlignRight: true},
	}
	for _, g := range c.Groups {
		table.Rows = append(table.Rows, []answer.Text{
			{clientName(g.User, g.Application)},
			answer.NonZeroText(g.Sessions), answer.PlainText(answer.ShortName(g.Client)), answer.PlainText(answer.ShortName(g.Database)),
			answer.NonZeroText(g.Active), answer.NonZeroText(g.Idle), answer.NonZeroText(g.IdleInTransaction), longestIdleCell(g),
		})
	}
	return table
}

// longestIdleCell is empty for people if the time is below a minute, because the connections of a pool are always idle for seconds.
func longestIdleCell(g postgres.ClientGroup) answer.Text {
	if g.LongestIdle == 0 {
		return nil
	}
	idle := answer.DurationText(g.LongestIdle)
	if g.LongestIdle < ops.Duration(time.Minute) {
		idle[0].Text = ""
	}
	return idle
}
