package compare

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// findOldNamesInTriggers returns the dropped and renamed columns that a trigger still names in a string, for example
// as a key of JSON. PostgreSQL raises no error for that. It omits a table whose trigger is known to fail.
func (t tablePair) findOldNamesInTriggers(known []lint.Finding) (findings []lint.Finding) {
	key := string(t.after.Key)
	isFailure := func(f lint.Finding) bool { return f.Rule == lint.BrokenCodeRule && f.Table == key }
	if slices.ContainsFunc(known, isFailure) {
		return nil
	}

	for _, old := range t.before.Columns {
		newName := t.findColumnAfter(old.Number).Name
		needsColumn := func(trigger catalog.Trigger) bool { return needsOldName(trigger, old.Name, newName) }
		if newName == old.Name || !slices.ContainsFunc(t.after.Triggers, needsColumn) {
			continue
		}

		name := ops.PrintableName(old.Name)
		findings = append(findings, lint.Finding{
			Rule: lint.BrokenCodeRule, Level: lint.Warning, Table: key, Name: old.Name,
			Message: fmt.Sprintf("A trigger on %s still names %s in a string.", t.after.Key, name),
			Why:     "It may stop working without an error.",
		})
	}
	return findings
}

// needsOldName gets an empty new name for a dropped column. That only matters to code that reads its value.
func needsOldName(trigger catalog.Trigger, oldName, newName string) bool {
	_, arguments, _ := strings.Cut(trigger.Definition, " EXECUTE FUNCTION ")
	code := arguments + " " + sqltree.RemoveComments(trigger.FunctionSource)
	literal := ops.QuoteLiteral(oldName)

	switch {
	case !trigger.IsEnabled || !strings.Contains(code, literal):
		return false
	case newName != "":
		return !probe.HasWord(code, newName)
	}

	isRead, _ := regexp.MatchString(`(->>?|\?) ?`+regexp.QuoteMeta(literal), code)
	return isRead || strings.Contains(arguments, literal)
}
