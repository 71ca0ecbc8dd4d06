package lint

import (
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// removeRepeatedSaferSQLLines removes the lines of SaferSQL that an earlier finding about the same statement already has.
func removeRepeatedSaferSQLLines(findings []Finding) []Finding {
	seen := map[string]bool{}
	for i := range findings {
		var lines []string
		hasNewLine := false
		for line := range strings.Lines(findings[i].SaferSQL) {
			line = strings.TrimSpace(line)
			isSQL := !strings.HasPrefix(line, "--")
			if isSQL && seen[line] {
				continue
			}
			hasNewLine = hasNewLine || !seen[line]
			lines = append(lines, line)
			seen[line] = true
		}
		findings[i].SaferSQL = ""
		if hasNewLine {
			findings[i].SaferSQL = safersql.JoinLines(lines...)
		}
	}
	return findings
}

// addOtherCommandsToSaferSQL completes the advice for an ALTER TABLE with several commands. Commands without advice of
// their own go first. But if a new constraint replaces one that the statement drops, the old constraint stays until the
// new index exists.
func (j *judgedStatement) addOtherCommandsToSaferSQL() {
	alter, findings := j.Node.GetAlterTableStmt(), j.findings
	hasSQL := func(f Finding) bool {
		return f.command != nil && f.SaferSQL != "" && !strings.HasPrefix(f.SaferSQL, "--")
	}
	first := slices.IndexFunc(findings, hasSQL)
	if len(alter.GetCmds()) < 2 || first < 0 {
		return
	}
	key := j.alteredTable()
	otherCommands := &pg.AlterTableStmt{Relation: safersql.RangeVarOf(key), Objtype: alter.GetObjtype()}
	drops := proto.Clone(otherCommands).(*pg.AlterTableStmt)
	safer := findings[first].SaferSQL
	addsFromIndex := strings.Contains(safer, " USING INDEX ")
	for _, c := range alter.GetCmds() {
		hasAdvice := slices.ContainsFunc(findings, func(f Finding) bool { return hasSQL(f) && f.command == c.GetAlterTableCmd() })
		switch {
		case hasAdvice:
		case addsFromIndex && c.GetAlterTableCmd().GetSubtype() == pg.AlterTableType_AT_DropConstraint:
			drops.Cmds = append(drops.Cmds, c)
		default:
			otherCommands.Cmds = append(otherCommands.Cmds, c)
		}
	}
	if len(drops.Cmds) > 0 {
		dropSQL := strings.TrimSuffix(sqltree.Deparse(&pg.Node{Node: &pg.Node_AlterTableStmt{AlterTableStmt: drops}}), ";")
		safer = strings.Replace(safer, "ALTER TABLE "+safersql.Relation(key)+" ADD CONSTRAINT", dropSQL+", ADD CONSTRAINT", 1)
	}
	if len(otherCommands.Cmds) > 0 {
		safer = safersql.JoinLines(sqltree.Deparse(&pg.Node{Node: &pg.Node_AlterTableStmt{AlterTableStmt: otherCommands}}), safer)
	}
	findings[first].SaferSQL = safer
}

// adaptConcurrentAdvice is for tools that run a migration in one transaction, always or by default.
func (j *judgedStatement) adaptConcurrentAdvice(f Finding) Finding {
	file := j.file.Step.File()
	isRefresh := j.Node.GetRefreshMatViewStmt() != nil // works in a transaction
	if file == nil || isRefresh || !strings.Contains(f.SaferSQL, "CONCURRENTLY") {
		return f
	}

	advice := j.schema.Tool.Definition().Advice.NoTransaction
	if advice != "" && !j.IsFollowedByCommit {
		f.Why = strings.TrimSpace(f.Why + " CONCURRENTLY " + advice)
	}
	if !file.IsOfPrisma8 {
		return f
	}

	f.SaferSQL = ""
	f.Why = "Prisma 8 runs a migration in one transaction, so it cannot avoid the lock. Run it when traffic is low."
	return f
}

// Rename is a new name of a column or a table. No order of migration and release is safe for it, so the only advice is
// to rename it in the code alone.
type Rename struct {
	OldName, NewName string // without table and schema
	IsTable          bool
	IsGuess          bool // the file drops one object, and adds a similar one
}

// AdviseOnRenames returns sentences, in the terms of the team's tool.
func AdviseOnRenames(renames []Rename, tool planner.Tool) []ops.Text {
	opening := "Revert the rename, so that both releases work."
	if !slices.ContainsFunc(renames, func(r Rename) bool { return !r.IsGuess }) {
		opening = "If this is a rename, revert it."
	}

	sentences := []ops.Text{ops.Words(opening)}
	for _, r := range renames {
		instruction, code := r.describeMapping(tool)
		sentences = append(sentences, ops.Textf("%s %v.", instruction, ops.Code(code)))
	}
	return slices.CompactFunc(sentences, slices.Equal)
}

func (r Rename) describeMapping(tool planner.Tool) (instruction, code string) {
	const inCode = "Rename it only in the code, as in"
	oldName := ops.PrintableName(r.OldName)
	newName := ops.PrintableName(r.NewName)
	isPrisma := tool == planner.Prisma || tool == planner.Prisma8

	switch {
	case isPrisma && r.IsTable && strings.HasPrefix(oldName, "_"): // its columns A and B follow the models' order
		return "Keep the alphabetical order of the two models of " + newName + ", and give both lists",
			fmt.Sprintf("@relation(%q)", oldName[1:])
	case isPrisma && r.IsTable:
		return "In the Prisma schema, mark " + newName + " with", fmt.Sprintf("@@map(%q)", oldName)
	case isPrisma:
		return "In the Prisma schema, mark " + newName + " with", fmt.Sprintf("@map(%q)", oldName)
	case tool == planner.Drizzle && r.IsTable:
		return "In Drizzle's schema, rename only the variable, and pass the table name", fmt.Sprintf("%q", oldName)
	case tool == planner.Drizzle:
		return "In Drizzle's schema, rename only the key, and pass the column name", fmt.Sprintf("%q", oldName)
	case tool == planner.Supabase && r.IsTable:
		return "Rename it only in the code, and keep", fmt.Sprintf("from(%q)", oldName)
	case tool == planner.Supabase:
		return inCode, fmt.Sprintf("select(%q)", newName+":"+oldName)
	case r.IsTable:
		return inCode, "FROM " + sqltree.QuoteIdentifier(oldName) + " AS " + sqltree.QuoteIdentifier(newName)
	}
	return inCode, "SELECT " + sqltree.QuoteIdentifier(oldName) + " AS " + sqltree.QuoteIdentifier(newName)
}

// addRenameAdvice runs at the end of a file, because later statements may bring the old name back.
func (j *judgedStatement) addRenameAdvice(findings []Finding) {
	for i := range findings {
		f := &findings[i]
		if f.Rename == nil || j.file.Step.Down || hasOldName(j.schema, f.Table, *f.Rename) {
			f.Rename = nil
			continue
		}

		advice := AdviseOnRenames([]Rename{*f.Rename}, j.schema.Tool)
		f.SaferSQL = safersql.JoinLines(ops.Map(advice, func(t ops.Text) string { return "-- " + t.String() })...)
		if f.Rename.IsGuess {
			removeAdviceForNewColumn(findings, f.Table, f.Rename.NewName)
		}
		if f.Rename.IsGuess && f.LosesData {
			f.Why = "This may be a rename to " + truncateName(f.Rename.NewName) + "."
		}
	}
}

func hasOldName(state *schema.State, table string, r Rename) bool {
	if r.IsTable {
		return state.HasObject(table)
	}
	_, exists := state.FindTable(table).Column(r.OldName)
	return exists
}

// removeAdviceForNewColumn removes better ways to add a column, which would still lose the values of the old one.
func removeAdviceForNewColumn(findings []Finding, table, column string) {
	for i, f := range findings {
		if f.Table == table && f.command.GetDef().GetColumnDef().GetColname() == column {
			findings[i].SaferSQL = ""
		}
	}
}

// guessTableRename looks for a table with the same columns that the file creates and does not fill. Prisma writes a
// renamed model like this. The result may be nil.
func (j *judgedStatement) guessTableRename(key string) *Rename {
	columns := ops.Map(j.schema.FindTable(key).Columns, func(c schema.Column) string { return c.Name })
	if len(columns) == 0 {
		return nil
	}
	slices.Sort(columns)

	var candidates []string
	isFilled := map[string]bool{}
	for _, s := range j.file.Script.Statements {
		isFilled[s.Node.GetInsertStmt().GetRelation().GetRelname()] = true
		if created := s.Node.GetCreateStmt(); slices.Equal(listSortedColumnNames(created), columns) {
			candidates = append(candidates, created.GetRelation().GetRelname())
		}
	}

	_, oldName := schema.SplitKey(key)
	for _, newName := range candidates {
		if newName != oldName && !isFilled[newName] {
			return &Rename{OldName: oldName, NewName: newName, IsTable: true, IsGuess: true}
		}
	}
	return nil
}

func listSortedColumnNames(table *pg.CreateStmt) (names []string) {
	for _, element := range table.GetTableElts() {
		if column := element.GetColumnDef(); column != nil {
			names = append(names, column.GetColname())
		}
	}
	slices.Sort(names)
	return names
}
