package databases

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

var indexesQuestion = command.ShortQuestion{Subject: "indexes", OKTitle: "No index is invalid, missing or unused"}

func shortIndexes(_ command.Asker, x postgres.IndexReport) (short command.ShortReport) {
	var counts []string
	for _, g := range x.FindingsByProblem() {
		topic := ops.Topic{ID: indexProblemIDs[g.Problem], Title: string(g.Problem) + " indexes"}
		count := g.Problem.FormatCount(len(g.Findings) + g.MoreCount)
		switch {
		case g.Severity == ops.Unknown:
			reason := strings.TrimSuffix(g.Why, ".")
			short.Problems = append(short.Problems, command.Problem{Topic: topic, Severity: g.Severity, Headline: answer.PlainText(reason)})
		case len(g.Findings) == 0:
			short.AddLines(nil, answer.TypedText(g.Note))
		case g.Severity >= ops.Warning:
			short.Problems, counts = append(short.Problems, indexProblem(topic, g)), append(counts, count)
		default:
			short.AddLines(nil, indexProblem(topic, g).Headline)
			counts = append(counts, count)
		}
	}

	switch {
	case len(short.Problems) == 0 && len(counts) == 0:
		short.Fact = "no index is invalid, missing or unused"
	case len(short.Problems) == 0:
		short.Fact = "no index needs attention"
	case len(counts) == 0:
		short.Fact = "no problem found with the indexes that dbbot could check"
	default:
		short.Cells = []answer.Text{answer.PlainText(strings.Join(counts, ", "))}
	}
	return short
}

// indexProblem counts the indexes with one problem, and shows the fix for the worst of them.
func indexProblem(topic ops.Topic, g postgres.IndexProblemGroup) command.Problem {
	var savedBytes ops.Bytes
	for _, finding := range g.Findings {
		savedBytes += finding.SavedBytes
	}

	count, worst := len(g.Findings)+g.MoreCount, g.Findings[0]
	headline := command.Sentence(g.Problem.FormatCount(count) + ": " + g.Why)
	if savedBytes > 0 {
		headline = answer.Textf("%v %s can be freed.", headline, savedBytes)
	}

	example := indexLine(g.Problem, worst)
	if count > 1 {
		example = answer.Textf("Begin with %v", example)
	}
	advice := answer.NonEmptyTexts(example, answer.TypedText(worst.Fix), answer.TypedText(g.Note))
	return command.Problem{Topic: topic, Severity: g.Severity, Headline: headline, Advice: advice}
}

var vacuumQuestion = command.ShortQuestion{Subject: "vacuum", OKTitle: "Autovacuum keeps up in {databases}"}

func shortVacuum(asker command.Asker, v postgres.VacuumReport) command.ShortReport {
	short := command.ShortReport{Title: "Autovacuum keeps up", Problems: command.NewProblems(v.Findings()...)}
	for i, p := range short.Problems {
		if p.Topic == postgres.DeadRowsTopic && v.Tables.Fault == nil {
			short.Problems[i].Buttons = vacuumBlockerFacts(asker, v, v.Tables.Value).Buttons
		}
	}
	if v.Tables.Fault != nil {
		return short
	}

	tables := v.Tables.Value
	short.Fact = fmt.Sprintf("%d of %s %s due for autovacuum",
		tables.DueCount, ops.FormatCount(tables.TableCount, "table"), ops.Plural(tables.DueCount, "is", "are"))

	var figures []answer.Text
	if len(tables.Tables) > 0 {
		worst := slices.MaxFunc(tables.Tables, func(a, b postgres.VacuumTable) int { return cmp.Compare(a.DeadRows, b.DeadRows) })
		figures = append(figures, answer.Figure("Dead rows", answer.Textf("%s in %v, vacuumed %v",
			answer.GroupThousands(worst.DeadRows), answer.RelationName(worst.Name), agoText(worst.SinceVacuum))))
	}
	if v.Wraparound.Fault == nil {
		figures = append(figures, answer.Figure("Transaction ids", answer.Textf("%.0f%% used", v.Wraparound.Value.UsedPercent())))
	}
	short.AddLines(nil, figures...)
	return short
}

var bloatQuestion = command.ShortQuestion{Subject: "empty space", OKTitle: "No table has much empty space"}

func shortBloat(header postgres.ReportHeader, reading postgres.Reading[postgres.Bloat]) command.ShortReport {
	short := command.ShortReport{Problems: command.NewProblems(postgres.BloatFinding(reading)), Footnote: "sizes are estimates"}
	if reading.Fault != nil {
		return short
	}

	bloat := reading.Value
	var emptyBytes ops.Bytes
	for _, t := range bloat.Tables {
		emptyBytes += t.EmptyBytes
	}

	switch {
	case len(bloat.Tables) > 0:
		short.Title = "No table has much empty space"
		short.Fact = fmt.Sprintf("about %s are empty in %s", emptyBytes, ops.FormatCount(len(bloat.Tables), "large table"))
	case bloat.ExaminedCount > 0:
		short.Fact = "no empty space found in " + ops.FormatCount(bloat.ExaminedCount, "large table")
	case len(bloat.UnreadableTables) == 0:
		short.Fact = "no table is large enough for empty space to matter"
	}

	if n := len(bloat.UnreadableTables); n > 0 {
		short.Problems = append(short.Problems, command.NewProblem(ops.Finding{
			Topic: postgres.BloatTopic, Severity: ops.Unknown,
			Summary: "no permission to read " + ops.FormatCount(n, "large table"),
			Why:     "This lets dbbot estimate the largest, and read its rows:",
			Fix:     ops.SQL(postgres.GrantSelectSQL(bloat.UnreadableTables[0], header.Server.Value.User)),
		}))
	}

	short.AddTable(answer.Table{
		ID: "empty_space", Title: "Most empty space first",
		Columns: []answer.Column{
			{ID: "table", Name: "table"}, {ID: "size", Name: "size", AlignRight: true}, {ID: "empty", Name: "empty", AlignRight: true},
		},
		Rows: ops.Map(firstRows(bloat.Tables), func(t postgres.TableBloat) []answer.Text {
			return []answer.Text{answer.NameCell(t.Name), answer.SizeText(t.Bytes), answer.SizeText(t.EmptyBytes)}
		}),
	})
	return short
}

var replicationQuestion = command.ShortQuestion{Subject: "replication", OKTitle: "Replication has no problem in {databases}"}

func shortReplication(_ command.Asker, v postgres.ReplicationReport) command.ShortReport {
	short := command.ShortReport{Problems: command.NewProblems(v.Findings()...)}
	if v.Replication.Fault != nil {
		return short
	}

	replication := v.Replication.Value
	short.Fact = answer.JoinNonEmpty(", ",
		ServerStatus{Status: postgres.Status{Replication: v.Replication}}.ReplicationFigure(),
		formatCountIfAny(replication.SlotCount, "slot"), formatCountIfAny(len(v.Subscriptions.Value), "subscription"))

	lines := ops.Map(firstRows(replication.Replicas), func(r postgres.Replica) answer.Text {
		lag := "up to date"
		if r.UnreplayedBytes > 0 || r.ReplayLag > 0 {
			lag = r.UnreplayedBytes.String() + answer.AgeIfKnown(r.ReplayLag, " and ") + " behind"
		}
		return answer.Figure(answer.ShortName(r.Name), answer.Textf("%s, %s", answer.ShortName(r.State), lag))
	})
	if v.Archiver.Fault == nil && !slices.ContainsFunc(short.Problems, hasTopic(postgres.ArchivingTopic)) {
		lines = append(lines, answer.Figure("Archiving", archiverFacts(v.Archiver.Value).OkSummary))
	}
	short.AddLines(nil, lines...)

	slotsIndex := slices.IndexFunc(short.Problems, hasTopic(postgres.SlotsTopic))
	inactiveIndex := slices.IndexFunc(replication.Slots, func(s postgres.Slot) bool { return !s.Active })
	if slotsIndex >= 0 && inactiveIndex >= 0 && !v.Server.Value.Replica {
		problem, slot := &short.Problems[slotsIndex], replication.Slots[inactiveIndex]
		drop := answer.Textf("To drop %s and free its WAL: %v", answer.ShortName(slot.Name), answer.RecommendedStatement(slot.DropSQL()))
		problem.Advice = append(problem.Advice, drop)
	}
	return short
}

func hasTopic(topic ops.Topic) func(command.Problem) bool {
	return func(p command.Problem) bool { return p.Topic == topic }
}

func formatCountIfAny(n int, one string) string {
	if n == 0 {
		return ""
	}
	return ops.FormatCount(n, one)
}

var settingsQuestion = command.ShortQuestion{Subject: "settings", OKTitle: "The settings of {databases} are safe"}

// mainSettings are the settings that people look for first.
var mainSettings = []string{"max_connections", "shared_buffers", "work_mem"}

func shortSettings(_ command.Asker, s postgres.SettingsReport) command.ShortReport {
	short := command.ShortReport{Title: "No setting is unsafe", Problems: command.NewProblems(s.Findings()...)}
	if s.Settings.Fault != nil {
		return short
	}

	changedCount := len(nonDefaultSettingTable(s.Settings.Value).Rows)
	short.Fact = ops.FormatCount(changedCount, "setting") + ops.Plural(changedCount, " differs", " differ") + " from the default"

	shown := ops.Filter(s.Settings.Value.Settings, func(v postgres.Setting) bool {
		return slices.Contains(mainSettings, v.Name)
	})
	short.AddLines(nil, ops.Map(shown, func(v postgres.Setting) answer.Text {
		return answer.Figure(v.Name, answer.PlainText(answer.ShortName(v.FormatValue())))
	})...)
	return short
}
