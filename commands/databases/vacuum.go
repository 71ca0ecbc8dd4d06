package databases

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

func VacuumCommand(read ReadFunc[postgres.VacuumReport]) command.Command {
	question := command.ReportQuestion{OKTitle: "Autovacuum keeps up in {databases}"}
	return newReportCommand("Vacuum", command.VacuumInfo, question, read, reportVacuum)
}

func reportVacuum(asker command.Asker, v postgres.VacuumReport) command.Report {
	tables := v.Tables.Value
	r := command.Report{ReportHeader: v.ReportHeader, Tables: []answer.Table{deadRowsTable(tables)}}
	wraparound := func(x postgres.Wraparound) command.FindingFacts { return oldestTableFacts(x, v.Tables.Value) }
	autovacuum := func(x postgres.Autovacuum) command.FindingFacts { return autovacuumFacts(x, v.Progress.Value) }
	factsByTopic := map[ops.Topic]command.FindingFacts{
		checks.WraparoundTopic: command.ReadingFacts(v.Wraparound, wraparound),
		checks.AutovacuumTopic: command.ReadingFacts(v.Autovacuum, autovacuum),
		checks.DeadRowsTopic: command.ReadingFacts(v.Tables, func(x postgres.VacuumTables) command.FindingFacts {
			return vacuumBlockerFacts(asker, v, x)
		}),
		checks.PlannerStatisticsTopic: {OkSummary: answer.PlainText("up to date for every important table")},
		checks.BloatTopic: command.ReadingFacts(v.Bloat, func(x postgres.Bloat) command.FindingFacts {
			return bloatFacts(x, v.Server.Value.User)
		}),
	}
	for _, finding := range checks.VacuumFindings(v) {
		facts := factsByTopic[finding.Topic]
		isUnreadable := len(v.Bloat.Value.UnreadableTables) > 0 && v.Bloat.Value.ExaminedCount == 0
		if finding.Topic == checks.BloatTopic && finding.Severity == ops.OK && isUnreadable {
			// pg_monitor cannot read the tables. The estimate is optional, so that is no problem.
			finding.Severity, finding.Summary = ops.NoSeverity, facts.OkSummary.String()
		}
		r.AddFinding(finding, facts)
	}
	if v.Tables.Fault != nil {
		return r
	}

	r.Short.Title = "Autovacuum keeps up"
	r.Fact = fmt.Sprintf("%d of %s %s due for autovacuum",
		tables.DueCount, ops.FormatCount(tables.TableCount, "table"), ops.Plural(tables.DueCount, "is", "are"))

	var figures []answer.Text
	if len(tables.Tables) > 0 {
		worst := slices.MaxFunc(tables.Tables, func(a, b postgres.VacuumTable) int { return cmp.Compare(a.DeadRows, b.DeadRows) })
		figures = append(figures, answer.Figure("Dead rows", answer.Textf("%s in %v, vacuumed %v",
			answer.GroupThousands(worst.DeadRows), answer.RelationName(worst.Name), agoText(worst.SinceVacuum))))
	}
	if v.Wraparound.Fault == nil {
		figures = append(figures, answer.Figure("Transaction ids", wraparoundFacts(v.Wraparound.Value).OkSummary))
	}
	r.Short.AddParagraph(ops.NoSeverity, figures...)
	return r
}

// vacuumBlockerFacts shows the session that prevents VACUUM from removing dead rows, with buttons that end this session.
func vacuumBlockerFacts(asker command.Asker, v postgres.VacuumReport, tables postgres.VacuumTables) command.FindingFacts {
	due := ""
	if tables.DueCount > 0 {
		due = ops.FormatCount(tables.DueCount, "table") + " due for autovacuum, which runs every minute"
	}

	f := command.FindingFacts{OkSummary: answer.PlainText(cmp.Or(due, "no table is due for autovacuum"))}
	if blocker := checks.FindOverdueBlocker(v); blocker != nil && blocker.Kind == postgres.VacuumBlockerSession {
		f.ProblemLines = []answer.Text{DescribedPIDs{}.formatSessionOnce(blocker.Session)}
		f.ProblemLines = append(f.ProblemLines, ExplainMissingButton(v.Target, blocker.Session)...)
		f.Buttons = EndSessionButtons(asker, v.Target, blocker.Session)
	}
	return f
}

// oldestTableFacts lists the tables with the oldest transaction ids.
func oldestTableFacts(v postgres.Wraparound, tables postgres.VacuumTables) command.FindingFacts {
	f := wraparoundFacts(v)
	if v.OldestDatabase != "" {
		return f
	}
	for _, t := range tables.Oldest {
		line := answer.Text{answer.RecommendedStatement("VACUUM " + t.Name + ";")}
		if t.Temporary {
			line = answer.Textf("%v, a temporary table that only its own session can vacuum: end that session", answer.LiteralName(t.Name))
		}

		var session answer.Text
		if t.SessionPID != 0 {
			session = answer.Textf(", %v", pidText(t.SessionPID))
		}

		f.ProblemLines = append(f.ProblemLines, answer.Textf("%d million transactions old: %v%v", t.XIDAge/1_000_000, line, session))
	}
	return f
}

func autovacuumFacts(a postgres.Autovacuum, progress []postgres.Progress) command.FindingFacts {
	f := command.FindingFacts{OkSummary: answer.Textf("on, %d of %d workers busy", a.BusyWorkers, a.MaxWorkers)}
	if a.Hidden {
		f.OkSummary = answer.PlainText("on, its workers are not visible")
	}
	shown := map[int]bool{}
	for _, p := range progress {
		if p.Command == "VACUUM" || p.Command == "ANALYZE" {
			shown[p.PID] = true
			f.AlwaysLines = append(f.AlwaysLines, progressLine(p))
		}
	}
	for _, w := range a.WorkersHere {
		if !shown[w.PID] {
			f.AlwaysLines = append(f.AlwaysLines, answer.Textf("%v%s: %v", pidText(w.PID), answer.AgeIfKnown(w.Age, ", for "), literalQuery(w.Query)))
		}
	}
	return f
}

// bloatFacts always says that the sizes are estimates.
func bloatFacts(b postgres.Bloat, user string) command.FindingFacts {
	f := command.FindingFacts{OkSummary: answer.Textf("little in the %s, by estimate", ops.FormatCount(b.ExaminedCount, "table"))}
	if b.ExaminedCount == 0 {
		f.OkSummary = answer.PlainText("no table is large enough to matter")
	}
	for _, t := range b.Tables[:min(len(b.Tables), 3)] {
		share := fmt.Sprintf(": about %s of %s (%.0f%%) empty", t.EmptyBytes, t.Bytes, t.EmptyPercent())
		f.ProblemLines = append(f.ProblemLines, answer.Text{answer.LiteralName(t.Name), {Text: share}})
	}
	if n := len(b.UnreadableTables); n > 0 {
		if b.ExaminedCount == 0 {
			f.OkSummary = answer.PlainText("cannot be estimated: " + ops.FormatCount(n, "large table") +
				" cannot be estimated without permission to read them")
		}
		grant := ops.SQL(postgres.GrantSelectSQL(b.UnreadableTables[0], user))
		f.AlwaysLines = append(f.AlwaysLines, append(answer.PlainText("To let dbbot estimate the largest, and read its rows: "), grant...))
	}
	return f
}

// deadRowsTable lists the tables with dead rows, the most overdue first.
func deadRowsTable(v postgres.VacuumTables) answer.Table {
	table := answer.Table{ID: "dead_rows", Title: "Dead rows, the most overdue first", Columns: []answer.Column{
		{ID: "table", Name: "table"},
		{ID: "dead", Name: "dead", AlignRight: true},
		{ID: "due_at", Name: "due at", AlignRight: true},
		{ID: "live", Name: "live", AlignRight: true},
		{ID: "vacuumed", Name: "vacuumed"},
		{ID: "analysed", Name: "analysed"},
		{ID: "autovacuum", Name: "autovacuum"},
	}}
	for _, t := range v.Tables {
		autovacuum := ""
		if t.AutovacuumOff {
			autovacuum = "off"
		}

		table.Rows = append(table.Rows, []answer.Text{
			{{Kind: answer.Literal, Text: answer.ShortName(t.Name), ExactValue: t.Name}},
			answer.NonZeroText(int(t.DeadRows)), answer.NonZeroText(int(t.VacuumThreshold)), answer.NonZeroText(int(t.LiveRows)),
			agoText(t.SinceVacuum), agoText(t.SinceAnalyze), answer.PlainText(autovacuum),
		})
	}

	return table
}

// agoText shows people a rounded age, and gives programs the exact seconds.
func agoText(age ops.Duration) answer.Text {
	if age == 0 {
		return answer.PlainText("never")
	}
	text := answer.DurationText(age)
	text[0].Text += " ago"
	return text
}

func BloatCommand(reader postgres.JSONQuerier) command.Command {
	question := command.ReportQuestion{OKTitle: "No table has much empty space"}
	return question.Command("Bloat", command.BloatInfo, func(ctx context.Context, _ command.Asker, target ops.Target) command.Report {
		return reportBloat(postgres.QueryFile[postgres.Bloat](ctx, reader, target.Database, "bloat"))
	})
}

func reportBloat(header postgres.ReportHeader, reading postgres.Reading[postgres.Bloat]) command.Report {
	bloat, finding := reading.Value, checks.BloatFinding(reading)
	if n := len(bloat.UnreadableTables); n > 0 && finding.Severity == ops.OK {
		finding.Severity, finding.Summary = ops.Unknown, "no permission to read "+ops.FormatCount(n, "large table")
	}

	r := command.Report{ReportHeader: header, Footnote: "sizes are estimates"}
	facts := bloatFacts(bloat, header.Server.Value.User)
	problem := r.AddFinding(finding, facts)
	problem.Advice = append(problem.Advice, facts.AlwaysLines...)

	table := answer.Table{ID: "empty_space", Title: "Most empty space first", Columns: []answer.Column{
		{ID: "table", Name: "table"},
		{ID: "size", Name: "size", AlignRight: true},
		{ID: "empty", Name: "empty", AlignRight: true},
		{ID: "share", Name: "share", AlignRight: true},
	}}
	var emptyBytes ops.Bytes
	for _, t := range bloat.Tables {
		emptyBytes += t.EmptyBytes
		table.Rows = append(table.Rows, []answer.Text{
			answer.NameCell(t.Name), answer.SizeText(t.Bytes), answer.SizeText(t.EmptyBytes), answer.Textf("%.0f%%", t.EmptyPercent()),
		})
	}
	r.Tables = []answer.Table{table}
	r.Short.AddTable(table.Select(maxShortRows, "table", "size", "empty"))

	switch {
	case len(bloat.Tables) > 0:
		r.Short.Title = "No table has much empty space"
		r.Fact = fmt.Sprintf("about %s are empty in %s", emptyBytes, ops.FormatCount(len(bloat.Tables), "large table"))
	case bloat.ExaminedCount > 0:
		r.Fact = "no empty space found in " + ops.FormatCount(bloat.ExaminedCount, "large table")
	case finding.Severity == ops.OK:
		r.Fact = "no table is large enough for empty space to matter"
	}
	return r
}
