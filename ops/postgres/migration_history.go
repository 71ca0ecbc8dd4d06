package postgres

import (
	"cmp"
	"errors"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/history"
)

// historySection names the query of the migration history in the log.
const historySection = "migrations"

// HistorySource returns the place of the database's migration history, for a brief read.
func (d Database) HistorySource() history.Source {
	table := migrate.HistoryTable{Schema: d.HistorySchema, Name: d.HistoryTable}
	source := history.NewSource(d.MigrationTool, table, d.Target.Database, cmp.Or(d.MigrateURL, d.URL))
	source.IsBrief = true
	return source
}

// HistoryQueryInto returns a query that reads a migration history, if necessary as the owner, and stores it in r.
func HistoryQueryInto(source history.Source, r *Reading[history.Reading]) Query {
	return historyQuery(source, func(_ *Status, read Reading[history.Reading]) { *r = read })
}

func historyQuery(source history.Source, store func(*Status, Reading[history.Reading])) Query {
	return Query{fileName: historySection, historySource: &source, storeAnswer: func(s *Status, answer []byte, fault *ops.Error) {
		read := Reading[history.Reading]{Fault: fault}
		if fault == nil {
			var err error
			read.Value, err = source.Decode(answer)
			read.Fault = explainHistoryError(err, s.Server.Value.User)
		}
		store(s, read)
	}}
}

func (q Query) readsHistory() bool { return q.historySource != nil }

// dependsOnRole reports whether the owner may get another answer to the query than the reading role.
func (q Query) dependsOnRole(answer []byte) bool {
	if !q.readsHistory() {
		return false
	}
	reading, _ := q.historySource.Decode(answer) // the query's own store reports the error
	return reading.DependsOnRole
}

// toStatusHistory returns the history as a status shows it. Some tools do not record failed migrations, which would
// look pending without dbbot's own record.
func toStatusHistory(read Reading[history.Reading]) Reading[migrate.History] {
	result := Reading[migrate.History]{Value: read.Value.History, Fault: read.Fault}
	if read.Value.HasMigrationSession {
		result.Value.Running = &migrate.RunningMigration{}
	}

	if read.Fault == nil && read.Value.IsRecordUnreadable && read.Value.Tool.Definition().OmitsFailures {
		result.Fault = &ops.Error{
			Message: "no permission to read dbbot's record of migrations",
			Hint:    "Configure migrate_url, of the role that runs the migrations.",
		}
	}
	return result
}

// explainHistoryError explains an error of history.Source.Decode. It returns nil for nil.
func explainHistoryError(err error, role string) *ops.Error {
	unreadable, isUnreadable := errors.AsType[*history.UnreadableError](err)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, history.ErrTooLarge):
		return &ops.Error{Message: "the migration history is too large for a status", Hint: "Use /db migrate status.", Cause: err}
	case !isUnreadable:
		return unreadableAnswerError(historySection, err)
	case unreadable.Obstacle == history.Hidden:
		return ops.NewError(ops.Words("row security hides the migration table"), ops.Words("Configure migrate_url, of the role that owns it."), err)
	case unreadable.Obstacle == history.Denied:
		hint := ops.Textf("%v or configure migrate_url.", grantReadSQL(unreadable.Table, role))
		return ops.NewError(ops.Words("no permission to read the migration table"), hint, err)
	}
	return &ops.Error{
		Message: ops.PrintableName(unreadable.Table.String()) + " is not the migration tool's table",
		Hint:    "Set table under migrations in dbbot.yml.", Cause: err,
	}
}

// grantReadSQL returns the statements that let a role read a table. Everybody may use the schema public.
func grantReadSQL(table migrate.HistoryTable, role string) ops.Text {
	name := PrintableIdent(table.Schema) + "." + PrintableIdent(table.Name)
	if table.Schema == "public" {
		return ops.SQL(GrantSelectSQL(name, role))
	}
	return ops.SQL(GrantUsageSQL(PrintableIdent(table.Schema), role), GrantSelectSQL(name, role))
}
