package lint

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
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
