package databases

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

var tablesQuestion = command.ReportQuestion{Path: command.TablesInfo.Path}

type tablesArgs struct {
	table string
	page  int // 0 for the usual list
}

func TablesCommand(
	listTables ReadFunc[postgres.TableListReport],
	readTable func(ctx context.Context, database, table string) postgres.TableReport,
) command.Command {
	return command.QuestionCommand(command.Question[tablesArgs]{
		CommandInfo: command.TablesInfo,
		Parse: func(v command.Values) (tablesArgs, []ops.Target, error) {
			page, err := parsePage(v.Word(command.PageArg))
			return tablesArgs{v.Word(command.TableArg), page}, v.Databases(), err
		},
		Answer: func(ctx context.Context, _ command.Asker, args tablesArgs, targets []ops.Target) (answer.View, error) {
			if len(targets) == 0 {
				return command.NoDatabaseView("Tables"), nil
			}
			if args.table == "" {
				return tableListView(listTables(ctx, targets[0].Database), args.page)
			}
			return tableOrSuggestionsView(args.table, readTable(ctx, targets[0].Database, args.table))
		},
	})
}

func tableOrSuggestionsView(typed string, r postgres.TableReport) (answer.View, error) {
	lookup := r.Lookup.Value
	suggestTables := func(title, lead string, names []string) (answer.View, error) {
		section := answer.Section{
			ID: "similar_tables", Summary: joinRelationNames(names), Buttons: tableButtons(names, r.Target),
		}
		report := command.Report{ReportHeader: r.ReportHeader, IsNeutral: true, Fact: lead, Sections: []answer.Section{section}}
		report.Short.AddParagraph(ops.NoSeverity, section.Summary).Buttons = section.Buttons
		return tablesQuestion.ViewOfOne(title, report), nil
	}
	switch {
	case r.Down != nil || r.Lookup.Fault != nil:
		unread := command.Report{ReportHeader: r.ReportHeader}
		if r.Down == nil {
			unread.AddUnread(tableTopic, r.Lookup.Fault)
		}
		return tablesQuestion.ViewOfOne("Table "+answer.ShortName(typed), unread), nil
	case lookup.Table != nil:
		return tableDetailView(r), nil
	case len(lookup.MatchingNames) > 0:
		return suggestTables("Tables called "+answer.ShortName(typed), "Several schemas have this table. Which one?", lookup.MatchingNames)
	}
	_, nameWithoutSchema, hasSchema := strings.Cut(typed, ".")
	if !hasSchema {
		nameWithoutSchema = typed
	}
	similar := answer.SimilarNames(nameWithoutSchema, lookup.SimilarNames)
	if len(similar) == 0 {
		return answer.View{}, &ops.Error{
			Message: fmt.Sprintf("There is no table called “%s” in %s.", answer.ShortName(typed), answer.ShortName(r.Target.Database)),
			Hint:    "/db " + command.FormatCall(command.TablesInfo.Call(r.Target.Database)) + " lists them.",
		}
	}
	question := fmt.Sprintf("There is no table called “%s”. Did you mean %s?",
		answer.ShortName(typed), ops.Plural(len(similar), "this one", "one of these"))
	return suggestTables("Tables", question, similar)
}

func joinRelationNames(names []string) answer.Text {
	return answer.JoinTexts(", ", ops.Map(names, func(full string) answer.Text { return answer.Text{answer.RelationName(full)} })...)
}

// tableDetailView shows the findings about one table, then its size, structure and use.
func tableDetailView(t postgres.TableReport) answer.View {
	f := t.Lookup.Value
	r := command.Report{ReportHeader: t.ReportHeader, Tables: []answer.Table{columnTable(f.Columns)}}
	r.Fact = tableTitle(f) + " has " + ops.FormatCount(len(f.Columns), "column")
	for _, finding := range checks.TableFindings(f) {
		var facts command.FindingFacts
		if finding.Topic == checks.LockedTopic {
			facts.Buttons = []answer.Button{command.LocksInfo.Button(t.Target)}
		}
		r.AddFinding(finding, facts)
	}
	r.Sections = append(r.Sections, answer.Section{ID: "size", Title: "Size", Summary: answer.PlainText(describeTableSize(f))})

	var usage, upkeep []answer.Text
	if !hasNoOwnRows(f) {
		r.Fact = fmt.Sprintf("%s has about %s in %s", tableTitle(f), answer.FormatLargeCount(f.Table.Rows, "row"), f.Table.Size.TotalBytes())
		usage, upkeep = activityLines(f), vacuumAndAnalyzeLines(f)
	}

	for _, s := range []answer.Section{
		{ID: "indexes", Title: "Indexes", Lines: indexLines(f.Indexes)},
		{ID: "foreign_keys", Title: "Foreign keys", Lines: foreignKeyLines(f)},
		{ID: "usage", Title: "Use", Lines: usage},
		{ID: "upkeep", Title: "Upkeep", Lines: upkeep},
		{ID: "rights", Title: "Rights", Lines: privilegeLines(f)},
		{ID: "triggers", Title: "Triggers", Lines: triggerLines(f.Triggers)},
	} {
		if len(s.Lines) > 0 {
			s.Summary, s.Lines = s.Lines[0], s.Lines[1:]
			r.Sections = append(r.Sections, s)
		}
	}

	if others := f.MatchingNames[1:]; len(others) > 0 {
		r.Short.Buttons = tableButtons(others, t.Target)
		r.Sections = append(r.Sections, answer.Section{
			ID: "same_name", Title: "Also with this name", Summary: joinRelationNames(others), Buttons: r.Short.Buttons,
		})
	}

	if f.Table.Size.IsEstimate {
		r.Notes = []answer.Text{answer.PlainText("Its size is from its last VACUUM or ANALYZE, because the table is locked.")}
	}

	r.Short.AddTable(r.Tables[0].Select(len(f.Columns), "column", "type"))
	if len(f.Indexes) > 0 {
		columns := ops.Map(f.Indexes, func(i postgres.TableIndex) answer.Text { return answer.Text{answer.LiteralName(i.Columns)} })
		r.Short.AddParagraph(ops.NoSeverity, answer.Figure("Indexes", answer.Textf("on %v", answer.JoinTexts(", ", columns...))))
	}
	if t.Definition.Fault != nil {
		r.Notes = append(r.Notes, answer.Textf("dbbot could not read its definition: %s", t.Definition.Fault.Message))
	}

	view := tablesQuestion.ViewOfOne(tableTitle(f), r)
	if statements := t.Definition.Value; len(statements) > 0 {
		lines := ops.Map(statements, func(sql postgres.RedactedSchemaSQL) string { return string(sql) })
		view.AddCode("Definition", strings.Join(lines, "\n"))
	}
	return view
}

func describeTableSize(f postgres.TableLookup) string {
	t := f.Table
	switch t.Kind {
	case postgres.PlainView:
		return ops.FormatCount(len(f.Columns), "column") + ", with rows from its query"
	case postgres.ForeignTable:
		return ops.FormatCount(len(f.Columns), "column") + ", with rows on another server"
	}

	size := t.Size
	total := size.TotalBytes().String()
	if size.IsEstimate {
		total = "about " + total
	}

	text := fmt.Sprintf("about %s in %s", answer.FormatLargeCount(t.Rows, "row"), total)
	if size.IndexBytes+size.TOASTBytes > 0 {
		text += fmt.Sprintf(": %s of data, %s of indexes", size.RowBytes, size.IndexBytes)
	}
	if size.TOASTBytes > size.RowBytes/10 {
		text += fmt.Sprintf(", %s of long values (TOAST)", size.TOASTBytes)
	}
	if t.Partitions > 0 {
		text += ", in " + ops.FormatCount(t.Partitions, "partition")
	}
	if t.Partitions == 0 && t.PartitionOf != "" {
		text += ", a partition of " + answer.ShortName(answer.WithoutPublicSchema(t.PartitionOf))
	}
	if t.Unlogged {
		text += ", unlogged, so a crash empties it"
	}

	return text
}

func columnTable(columns []postgres.Column) answer.Table {
	t := answer.Table{
		ID: "columns", Title: "Columns",
		Columns: []answer.Column{
			{ID: "column", Name: "column"},
			{ID: "type", Name: "type"},
			{ID: "default", Name: "default"},
		},
	}

	for _, c := range columns {
		value := answer.ShortName(string(c.Default))
		switch {
		case c.Identity:
			value = "counted up"
		case c.Generated:
			value = "computed"
		}

		t.Rows = append(t.Rows, []answer.Text{
			answer.PlainText(answer.ShortName(c.Name)),
			answer.PlainText(describeColumnType(c)),
			answer.PlainText(value),
		})
	}

	return t
}

// indexLines describes the indexes in sentences, because a message on a phone has no room for a second table.
func indexLines(indexes []postgres.TableIndex) []answer.Text {
	return ops.Map(indexes, func(i postgres.TableIndex) answer.Text {
		kind := ""
		switch {
		case i.Primary:
			kind = "primary key"
		case i.Unique:
			kind = "unique"
		}

		properties := []string{answer.ShortName(i.Columns), kind}
		if i.Partial {
			properties = append(properties, "for some rows")
		}
		if i.Method != "btree" {
			properties = append(properties, i.Method)
		}

		switch {
		case i.Building:
			properties = append(properties, "being built")
		case !i.Valid:
			properties = append(properties, "invalid")
		}

		return answer.Textf("%v on %s: %s, used %s",
			answer.RelationName(i.Name), answer.JoinNonEmpty(", ", properties...), i.Bytes, formatTimes(i.Scans))
	})
}

// onDeleteTexts say what happens to rows if the row to which they refer is deleted. The keys are the values of
// pg_constraint.confdeltype.
var onDeleteTexts = map[string]string{"c": ", deleted with it", "n": ", emptied with it", "d": ", set to its default with it"}

const maxShownForeignKeys = 8

func foreignKeyLines(f postgres.TableLookup) (lines []answer.Text) {
	for _, k := range f.RefersTo {
		lines = append(lines, answer.Textf("%v refers to %v%s", answer.LiteralName(k.Columns), answer.RelationName(k.Table), onDeleteTexts[k.OnDelete]))
	}
	for _, k := range f.ReferredBy {
		lines = append(lines, answer.Textf("%v refers here by %v%s", answer.RelationName(k.Table), answer.LiteralName(k.Columns), onDeleteTexts[k.OnDelete]))
	}
	total := len(f.RefersTo) + f.ReferrerCount
	if total > maxShownForeignKeys && len(lines) > maxShownForeignKeys {
		lines = append(lines[:maxShownForeignKeys:maxShownForeignKeys], answer.Textf("and %s more", answer.GroupThousands(int64(total-maxShownForeignKeys))))
	}
	return lines
}

func activityLines(f postgres.TableLookup) []answer.Text {
	u := f.Activity
	return []answer.Text{
		answer.Textf("full reads: %s, index reads: %s%s",
			formatTimes(u.SequentialScans), formatTimes(u.IndexScans), answer.AgeIfKnown(u.SinceReset, ", in ")),
		answer.Textf("%s inserted, %s updated, %s deleted",
			answer.FormatGroupedCount(u.Inserts, "row"), answer.GroupThousands(u.Updates), answer.GroupThousands(u.Deletes)),
	}
}

func formatTimes(n int64) string {
	switch n {
	case 0:
		return "never"
	case 1:
		return "once"
	}
	return answer.FormatGroupedCount(n, "time")
}

func vacuumAndAnalyzeLines(f postgres.TableLookup) []answer.Text {
	u := f.Activity
	wasAnalyzed := u.SinceAnalyze != 0 || u.SinceAutoanalyze != 0

	changed := ""
	if wasAnalyzed {
		changed = "; " + answer.GroupThousands(u.ChangedSinceAnalyze) + " changed since the last ANALYZE"
	}

	lines := []answer.Text{
		answer.PlainText(answer.FormatGroupedCount(u.DeadRows, "row") + " dead" + changed),
		answer.Textf("vacuumed %s, analysed %s", describeLastRun(u.SinceVacuum, u.SinceAutovacuum), describeLastRun(u.SinceAnalyze, u.SinceAutoanalyze)),
	}
	if len(f.Table.StorageParameters) > 0 {
		parameters := ops.Printable(strings.Join(f.Table.StorageParameters, ", "), answer.MaxQueryRunes)
		lines = append(lines, answer.Textf("own settings: %v", answer.LiteralSpan(parameters)))
	}
	return lines
}

// describeLastRun says when VACUUM or ANALYZE ran last, and whether autovacuum or a person started it.
func describeLastRun(manual, automatic ops.Duration) string {
	switch {
	case manual == 0 && automatic == 0:
		return "never"
	case automatic == 0 || manual != 0 && manual < automatic:
		return manual.String() + " ago, manually"
	}
	return automatic.String() + " ago, automatically"
}

func privilegeLines(f postgres.TableLookup) []answer.Text {
	lines := []answer.Text{answer.Textf("belongs to %v", answer.LiteralName(f.Table.Owner))}
	for _, w := range f.Writers {
		lines = append(lines, answer.Textf("%v may %s", answer.LiteralName(w.Role), w.Privileges))
	}

	if f.Table.RowSecurity {
		policies := ops.Plural(f.Table.Policies, "policy", "policies")
		lines = append(lines, answer.Textf("row level security is on, with %d %s", f.Table.Policies, policies))
	}

	return lines
}

func triggerLines(triggers []postgres.Trigger) []answer.Text {
	return ops.Map(triggers, func(t postgres.Trigger) answer.Text {
		state := ""
		if t.Disabled {
			state = ", disabled"
		}

		function := answer.LiteralName(answer.WithoutPublicSchema(t.Function))
		return answer.Textf("%v calls %v%s", answer.LiteralName(t.Name), function, state)
	})
}

func describeColumnType(c postgres.Column) string {
	if c.NotNull {
		return answer.ShortName(c.Type) + " not null"
	}
	return answer.ShortName(c.Type)
}

// tableTitle is the kind and the name of a table: "View open_orders".
func tableTitle(f postgres.TableLookup) string {
	kinds := map[postgres.TableKind]string{
		postgres.MaterializedView: "Materialized view", postgres.ForeignTable: "Foreign table", postgres.PlainView: "View",
	}
	return cmp.Or(kinds[f.Table.Kind], "Table") + " " + answer.ShortName(answer.WithoutPublicSchema(f.Table.Name))
}

func hasNoOwnRows(f postgres.TableLookup) bool {
	return f.Table.Kind == postgres.PlainView || f.Table.Kind == postgres.ForeignTable
}

// tableButtons creates at most five buttons, because Slack has no room for more in a line.
func tableButtons(names []string, target ops.Target) []answer.Button {
	return ops.Map(names[:min(len(names), 5)], func(full string) answer.Button { return command.TableButton(full, target) })
}
