package lint

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/effects"
)

// SideEffectsRule is the rule of what a plan does to rows besides what its statements say, mostly through triggers.
const SideEffectsRule = "side-effects"

const onlyInBackupText = "Only a backup has the old values."

// Effects is what a plan did on a copy of the real rows.
type Effects struct {
	Tables       []TableEffects
	Counts       []RowCounts // of all tables that the plan has used or filled
	HTTPRequests int64       // calls of the stand-ins

	Sequences       []LaggingSequence // those that the plan has left further behind
	LacksOverwrites bool              // some tables had too many values to compare each row
}

// TableEffects is the difference between the rows of an existing table before and after a plan.
type TableEffects struct {
	Key                    string
	AddedRows, RemovedRows int64
	Overwrites             []Overwrite // in the order of the columns
	Losses                 []Loss
}

// RowCounts says what a plan did to the rows of a table, harmless or not.
type RowCounts struct {
	Key                   string
	RowsBefore, RowsAfter int64
	WasWritten            bool // perhaps with the same values

	IsCounted               bool // dbbot could compare each row. Otherwise the following fields are zero
	Added, Removed, Changed int64
	ChangedColumns          []string
	KeptColumns             []string // each remaining row still has its value, unless that was NULL
}

// findCounts returns the zero value if e is nil, or lacks the table.
func (e *Effects) findCounts(key string) RowCounts {
	if e == nil {
		return RowCounts{}
	}
	counts, _ := ops.Find(e.Counts, func(c RowCounts) bool { return c.Key == key })
	return counts
}

// Overwrite counts the rows in which an existing column has lost a value other than NULL.
type Overwrite struct {
	Column     string
	Rows       int64
	IsDocument bool // json or jsonb, in which a further key loses nothing
}

// judgeEffects returns findings without positions. It adds counts to those of the statements that predict a loss.
func (p *planCheck) judgeEffects(seen Effects, known []Finding, findingsByStep [][]Finding) []Finding {
	findings := p.judgeSequences(seen.Sequences, findingsByStep)
	for _, table := range seen.Tables {
		isKnownLoss := slices.ContainsFunc(known, func(f Finding) bool {
			return f.LosesData && f.Table == table.Key && f.Name == ""
		})
		writes := p.findWrites(table.Key, p.statements...)

		overwrites := p.judgeOverwrites(table, seen.findCounts(table.Key), writes, isKnownLoss)
		findings = append(findings, p.judgeLosses(table, overwrites, findingsByStep)...)
		if !writes.addsOrRemovesRows && !isKnownLoss {
			findings = append(findings, p.judgeRowCounts(table)...)
		}
	}

	if count := seen.HTTPRequests; count > 0 {
		f := Finding{Rule: SideEffectsRule, Level: Note, Why: "Nobody can take them back."}
		if len(p.firedTriggers) > 0 {
			f.Level = Warning
		}
		findings = append(findings,
			f.withMessage("Also sends %s%s.", ops.FormatCount(int(count), "HTTP request"), p.describeTriggers("")))
	}
	return findings
}

// judgeOverwrites does not warn of an edit of a few rows, also if a trigger records its time.
func (p *planCheck) judgeOverwrites(
	table TableEffects, counts RowCounts, writes tableWrites, isKnownLoss bool,
) (findings []Finding) {
	isAssigned := func(o Overwrite) bool { return slices.Contains(writes.columns, o.Column) }
	isFilled := func(column string) bool { return slices.Contains(counts.ChangedColumns, column) }
	isEdit := slices.ContainsFunc(table.Overwrites, isAssigned) || slices.ContainsFunc(writes.columns, isFilled)

	for _, o := range table.Overwrites {
		loss, _ := ops.Find(table.Losses, func(l Loss) bool { return l.Column == o.Column })
		if isAssigned(o) && o.IsDocument || o.Rows <= loss.NulledRows+loss.RowsWithLostKeys { // see judgeLosses
			continue
		}

		f := Finding{Rule: SideEffectsRule, Level: Note, Table: table.Key, Name: o.Column, Why: onlyInBackupText}
		if !isKnownLoss && (!isEdit || o.Rows >= minRowsForFullUpdate) {
			f.Level = Warning
			f.LosesData = true
		}

		rows := schema.FormatRows(o.Rows) + " of " + schema.DisplayName(table.Key)
		what := ops.PrintableName(o.Column) + " in " + rows
		if isAssigned(o) {
			findings = append(findings, f.withMessage("Overwrites %s.", what))
		} else {
			findings = append(findings, f.withMessage("Also overwrites %s%s.", what, p.describeTriggers(table.Key)))
		}
	}
	return findings
}

// judgeRowCounts is for a table in which no statement inserts or deletes.
func (p *planCheck) judgeRowCounts(table TableEffects) (findings []Finding) {
	name := schema.DisplayName(table.Key)

	if table.RemovedRows > 0 {
		f := Finding{Rule: SideEffectsRule, Level: Warning, Table: table.Key, LosesData: true}
		f.Why = "A foreign key, a trigger or a function deletes them."
		findings = append(findings, f.withMessage("Also deletes %s of %s.", schema.FormatRows(table.RemovedRows), name))
	}

	if table.AddedRows > 0 {
		f := Finding{Rule: SideEffectsRule, Level: Note, Table: table.Key}
		f.Why = "The application may act on each of them."
		if len(p.firedTriggers) > 0 && table.AddedRows >= minRowsForFullUpdate {
			f.Level = Warning
		}
		rows := schema.FormatRows(table.AddedRows)
		findings = append(findings, f.withMessage("Also adds %s to %s%s.", rows, name, p.describeTriggers("")))
	}
	return findings
}

// tableWrites is what the statements of a plan say that they do to the rows of a table.
type tableWrites struct {
	columns           []string // that they assign or convert
	addsOrRemovesRows bool
}

func (p *planCheck) findWrites(key string, statements ...access.Statement) (writes tableWrites) {
	_, name := schema.SplitKey(key)
	for _, s := range statements {
		for _, e := range effects.OfTree(s.Node) {
			if e.Table.GetRelname() != name && !p.schema.IsPartition(key, p.schema.KeyOfRelation(e.Table)) {
				continue
			}

			if e.Is(effects.Update, effects.Retype) {
				writes.columns = append(writes.columns, e.Name)
			}
			if e.Is(effects.Insert, effects.Delete) || e.Node.GetPartitionCmd() != nil {
				writes.addsOrRemovesRows = true
			}
		}
	}
	return writes
}

// listCauses returns the fired triggers of a table, or all if it has none.
func (p *planCheck) listCauses(key string) []firedTrigger {
	own := ops.Filter(p.firedTriggers, func(t firedTrigger) bool { return t.table == key })
	if len(own) > 0 {
		return own
	}
	return p.firedTriggers
}

// describeTriggers returns the end of a sentence, or "" if dbbot knows of no fired trigger.
func (p *planCheck) describeTriggers(key string) string {
	names := ops.SortedUnique(ops.Map(p.listCauses(key), func(t firedTrigger) string { return t.name }))
	if len(names) == 0 {
		return ""
	}
	return ", by " + ops.Plural(len(names), "the trigger ", "one of the triggers ") + ops.JoinNames(names, len(names))
}

// findCauseOfEffect returns a statement that assigns the column, wrote to the table on the copy, fires a trigger, or
// names the table, in this order. It prefers one at which the file allows the finding.
func (p *planCheck) findCauseOfEffect(f Finding, steps []ParsedStep) access.Statement {
	firing := ops.Map(p.listCauses(f.Table), func(t firedTrigger) access.Statement { return p.statements[t.statement] })
	writing := ops.Filter(p.statements, func(s access.Statement) bool {
		written, _ := steps[s.Step].countWrittenRows(s.Index, f.Table, p.schema.Facts)
		if f.Name != "" {
			return written.Updated > 0
		}
		return written.Inserted > 0 && !f.LosesData || written.Deleted > 0 && f.LosesData
	})
	naming := p.findStatementAbout(Finding{Rule: f.Rule, Table: f.Table})
	causes := append(slices.Concat(p.listAssignments(f.Table, f.Name), writing, firing), naming)

	allows := func(s access.Statement) bool { return slices.Contains(s.AllowedRules, f.Rule) }
	if allowing, isAllowed := ops.Find(causes, allows); isAllowed {
		return allowing
	}
	return causes[0]
}

// Loss counts the surviving rows in which a column has lost content and got nothing instead. An empty text, array or
// document is no content.
type Loss struct {
	Column           string
	NulledRows       int64
	RowsWithLostKeys int64 // their documents still exist
	IsMinimum        bool  // dbbot has compared totals, in which a row that gains a value hides one that loses it
	HasUncheckedKeys bool  // the documents differ, and dbbot could not read their keys
}

// LaggingSequence counts the rows whose numbers the sequence of a unique column has yet to return.
type LaggingSequence struct {
	Table, Column string
	Rows          int64
	NameSQL       string // of the sequence
	IsDescending  bool
}

// describe returns a part of a sentence, or "" if nothing was counted. It names no key, because keys can be data.
func (l Loss) describe() string {
	where := " in "
	if l.IsMinimum {
		where = " in at least "
	}

	var parts []string
	column := ops.PrintableName(l.Column)
	if l.NulledRows > 0 {
		parts = append(parts, "sets "+column+" to NULL"+where+ops.FormatCount(int(l.NulledRows), "row"))
	}
	if l.RowsWithLostKeys > 0 {
		parts = append(parts, "removes keys from "+column+where+ops.FormatCount(int(l.RowsWithLostKeys), "row"))
	}
	return strings.Join(parts, " and ")
}

// overwritingRules predict that a statement loses values of the columns that it assigns or converts.
var overwritingRules = []string{"change-without-where", "many-rows", "type-loses-precision"}

// judgeLosses returns the findings about the values of a table, including the overwrites. If a prediction or an
// overwrite already warns of a column, its sentence gets the count. It gets only one, so that it stays short.
func (p *planCheck) judgeLosses(table TableEffects, overwrites []Finding, findingsByStep [][]Finding) []Finding {
	if len(table.Losses) == 0 {
		return overwrites
	}

	var findings []Finding
	predicted := p.listPredictions(table.Key, findingsByStep)
	for _, loss := range table.Losses {
		warning, _ := ops.Find(predicted, func(f *Finding) bool { return p.predictsOverwrite(*f, loss.Column) })
		warnsOfColumn := func(f Finding) bool { return f.LosesData && f.Name == loss.Column }
		if i := slices.IndexFunc(overwrites, warnsOfColumn); i >= 0 {
			warning = &overwrites[i]
		}

		f := Finding{Rule: SideEffectsRule, Level: Warning, Table: table.Key, Name: loss.Column}
		name := schema.DisplayName(table.Key)
		switch what := loss.describe(); {
		case what != "" && warning != nil:
			warning.Message = strings.TrimSuffix(warning.Message, ".") + ", and " + what + "."
			predicted = ops.Filter(predicted, func(other *Finding) bool { return other != warning })
		case what != "":
			f.LosesData = true
			f.Why = onlyInBackupText
			findings = append(findings, f.withMessage("%s of %s.", strings.ToUpper(what[:1])+what[1:], name))
		case warning == nil && p.mayUpdateColumn(table.Key, loss.Column):
			f.Why = "They are too large to read in time, or are not valid jsonb."
			const format = "Changes documents in %s.%s, and dbbot could not check whether they keep their keys."
			findings = append(findings, f.withMessage(format, name, ops.PrintableName(loss.Column)))
		}
	}
	return append(findings, overwrites...)
}

func (p *planCheck) predictsOverwrite(f Finding, column string) bool {
	isOfOtherColumn := f.command != nil && f.command.GetName() != column
	if !f.LosesData || !slices.Contains(overwritingRules, f.Rule) || isOfOtherColumn {
		return false
	}
	return slices.ContainsFunc(p.listAssignments(f.Table, column), func(s access.Statement) bool {
		return s.Step == f.Step && s.Index == f.Statement
	})
}

// mayUpdateColumn is false if only inserted or deleted rows can explain a difference in a column.
func (p *planCheck) mayUpdateColumn(key, column string) bool {
	runsUnknownCode := func(s access.Statement) bool { return schema.RunsUnknownCode(s.Statement) }
	return len(p.listAssignments(key, column)) > 0 || slices.ContainsFunc(p.statements, runsUnknownCode)
}

// listAssignments returns the statements that assign or convert a column.
func (p *planCheck) listAssignments(key, column string) []access.Statement {
	return ops.Filter(p.statements, func(s access.Statement) bool {
		return slices.Contains(p.findWrites(key, s).columns, column)
	})
}

// listPredictions returns the findings about the table that has this key after the plan, also under an earlier name.
func (p *planCheck) listPredictions(key string, findingsByStep [][]Finding) (predicted []*Finding) {
	for step, findings := range findingsByStep {
		for i := range findings {
			findings[i].Step = step
			if p.followRenames(findings[i]) == key {
				predicted = append(predicted, &findings[i])
			}
		}
	}
	return predicted
}

// followRenames returns the key that the table of a finding has after the plan.
func (p *planCheck) followRenames(f Finding) string {
	schemaName, name := schema.SplitKey(f.Table)
	for _, s := range p.statements {
		rename := s.Node.GetRenameStmt()
		isLater := s.Step > f.Step || (s.Step == f.Step && s.Index > f.Statement)
		isTable := rename.GetRenameType() == pg.ObjectType_OBJECT_TABLE && rename.GetRelation().GetRelname() == name
		if isLater && isTable && slices.Contains([]string{"", schemaName}, rename.GetRelation().GetSchemaname()) {
			name = rename.GetNewname()
		}
	}
	return schema.RelationKey(schemaName, name)
}

// judgeSequences omits the sequences of which a rule has warned.
func (p *planCheck) judgeSequences(sequences []LaggingSequence, findingsByStep [][]Finding) (findings []Finding) {
	isOfSequence := func(f *Finding) bool { return f.Rule == SequenceRule }
	for _, s := range sequences {
		if slices.ContainsFunc(p.listPredictions(s.Table, findingsByStep), isOfSequence) {
			continue
		}

		f := Finding{Rule: SequenceRule, Level: Severe, Table: s.Table, Why: repeatedNumbersText}
		if !s.IsDescending {
			f.SaferSQL = buildSetvalSQL(ops.QuoteLiteral(s.NameSQL), s.Table, s.Column)
		}
		if p.schema.IsCreated(s.Table) { // nobody uses it yet
			f.Level = Warning
		}
		findings = append(findings, f.withMessage("The sequence of %s.%s is then behind %s of the table.",
			schema.DisplayName(s.Table), ops.PrintableName(s.Column), schema.FormatRows(s.Rows)))
	}
	return findings
}
