package lint

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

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
		switch what, name := loss.describe(), schema.DisplayName(table.Key); {
		case what != "" && warning != nil:
			warning.Message = strings.TrimSuffix(warning.Message, ".") + ", and " + what + "."
			predicted = ops.Filter(predicted, func(other *Finding) bool { return other != warning })
		case what != "":
			f.LosesData, f.Why = true, onlyInBackupText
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
		isLater := s.Step > f.Step || s.Step == f.Step && s.Index > f.Statement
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
