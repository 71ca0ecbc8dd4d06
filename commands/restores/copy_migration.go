package restores

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// A copy from before a migration leads first to what that migration has changed. Users have caused the rest.

// laterMigration is the request from whose result a person has come. It is zero for other copies.
type laterMigration struct {
	Request approval.RequestID `json:"request"`
	Changed ops.ColumnSet      `json:"changed,omitempty"`
}

// readLaterMigration takes the number of the request as typed, which may be empty.
func (t Tools) readLaterMigration(ctx context.Context, database, typed string) (laterMigration, error) {
	if typed == "" {
		return laterMigration{}, nil
	}
	if t.Requests == nil {
		return laterMigration{}, command.ErrNoRequests
	}

	refusal := &ops.Error{
		Message: "request= needs the number of a request that has migrated " + answer.ShortName(database) + ".",
		Hint:    "/db migrate history names the request of each migration.",
	}
	id, err := strconv.ParseInt(strings.TrimPrefix(typed, "#"), 10, 64)
	if err != nil {
		return laterMigration{}, refusal
	}
	request, err := t.Requests.FindRequest(ctx, approval.RequestID(id))
	if err != nil && !errors.Is(err, approval.ErrNotFound) {
		return laterMigration{}, err
	}

	facts := request.ReadPlanFacts()
	if request.Target.Database != database || len(facts.Scope.Migrations) == 0 {
		return laterMigration{}, refusal
	}
	return laterMigration{Request: request.ID, Changed: facts.Columns.Changed}, nil
}

// listColumns takes a quoted name with its schema. The result has ops.AnyName if the migration writes whole rows.
func (l laterMigration) listColumns(table string) []string {
	_, name, _ := strings.Cut(strings.ReplaceAll(table, `"`, ""), ".")
	return l.Changed[name]
}

// mayHaveDropped takes the columns of listColumns. Users drop nothing, so unread code counts too.
func (l laterMigration) mayHaveDropped(columns []string, name string) bool {
	_, hasUnreadCode := l.Changed[ops.AnyName]
	return hasUnreadCode || slices.Contains(columns, name)
}

// migrationRepair is the step that most probably brings back what a migration has changed.
type migrationRepair struct {
	line    answer.Text
	buttons []answer.Button // none, or one
}

// findRepair returns the zero value if the ordinary buttons fit, as after a migration that changes no values.
func (c copyComparison) findRepair() migrationRepair {
	if len(c.migration.Changed) == 0 || !c.isCompared || c.missing.IsReset || c.missing.IsEmptied {
		return migrationRepair{}
	}

	for _, find := range []func() migrationRepair{c.findColumnRepair, c.findTableRepair, c.findRowRepair} {
		if repair := find(); repair.line != nil {
			return repair
		}
	}
	if c.isUnchanged() {
		return migrationRepair{}
	}
	const text = "dbbot cannot tell which differences are from %s. Users also edit and delete rows on purpose."
	return migrationRepair{line: answer.Textf(text, c.migration.Request)}
}

// findColumnRepair names the columns of all tables, and has a button for those of the first.
func (c copyComparison) findColumnRepair() (repair migrationRepair) {
	var names []string
	var advice answer.Text
	for _, table := range c.missing.Differing {
		dropped, changed := c.migration.selectColumns(table)
		columns := slices.Concat(dropped, changed)
		for _, column := range columns {
			names = append(names, command.FormatQuotedName(table.Table)+"."+column)
		}
		if len(columns) == 0 || repair.buttons != nil {
			continue
		}

		button := newColumnsButton(c.missing.CopyOf, table, columns...)
		repair.buttons = []answer.Button{button}
		if len(dropped) > 0 {
			const text = "First add %v again with a migration. Then press “%s”."
			advice = answer.Textf(text, answer.LiteralNames(dropped), button.Name)
		}
	}
	if len(names) == 0 {
		return repair
	}

	const maxNames = 5
	line := answer.Textf("%s has changed %v.", c.migration.Request, answer.TruncatedLiteralNames(names, maxNames))
	repair.line = answer.JoinTexts(" ", line, advice)
	return repair
}

// selectColumns returns the columns of a table that the migration has dropped, and those whose values it has changed.
func (l laterMigration) selectColumns(table fromcopy.DifferingTable) (dropped, changed []string) {
	named := l.listColumns(table.NameInCopy())
	for _, column := range table.DroppedColumns {
		if l.mayHaveDropped(named, column.Name) {
			dropped = append(dropped, column.Name)
		}
	}
	for _, column := range table.ChangedColumns {
		if slices.Contains(named, column.Name) {
			changed = append(changed, column.Name)
		}
	}
	return dropped, changed
}

func (c copyComparison) findTableRepair() migrationRepair {
	for _, table := range c.missing.DroppedTables {
		if c.migration.mayHaveDropped(c.migration.listColumns(table), ops.AnyName) {
			name := answer.LiteralName(command.FormatQuotedName(table))
			return migrationRepair{
				line:    answer.Textf("%s has dropped %v.", c.migration.Request, name),
				buttons: []answer.Button{c.missing.NewTableButton(table)},
			}
		}
	}
	return migrationRepair{}
}

func (c copyComparison) findRowRepair() migrationRepair {
	for _, loss := range c.missing.Tables {
		if loss.RecreatedRows == 0 && slices.Contains(c.migration.listColumns(loss.Table), ops.AnyName) {
			name := answer.LiteralName(command.FormatQuotedName(loss.Table))
			return migrationRepair{
				line:    answer.Textf("%s has changed the rows of %v.", c.migration.Request, name),
				buttons: []answer.Button{c.missing.NewTableButton(loss.Table)},
			}
		}
	}
	return migrationRepair{}
}
