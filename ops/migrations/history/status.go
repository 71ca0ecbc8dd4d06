package history

import (
	"errors"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// NewBriefSource is NewSource for frequent reads. A status takes the result as its query of the history.
func NewBriefSource(tool planner.Tool, table planner.HistoryTable, alias string, url ops.Secret) Source {
	s := NewSource(tool, table, alias, url)
	s.IsBrief = true
	return s
}

// IsOwnerBetter reports whether the role that runs the migrations may get another answer to Statements.
func (s Source) IsOwnerBetter(answer []byte) bool {
	reading, _ := s.Decode(answer) // the caller gets the error when it decodes the answer
	return reading.DependsOnRole
}

// DecodeForStatus returns the planner.History that a status shows. Some tools do not record failed migrations, which
// would look pending without dbbot's own record.
func (s Source) DecodeForStatus(answer []byte, grantRead func(schema, table string) ops.Text) (any, error) {
	reading, err := s.Decode(answer)
	if reading.HasMigrationSession {
		reading.Running = &planner.RunningMigration{}
	}

	if err == nil && reading.IsRecordUnreadable && s.Tool.Definition().OmitsFailures {
		return reading.History, &ops.Error{
			Message: "no permission to read dbbot's record of migrations",
			Hint:    "Configure migrate_url, of the role that runs the migrations.",
		}
	}
	return reading.History, explainForStatus(err, grantRead)
}

// explainForStatus explains the errors of Decode that people can fix. It returns all others unchanged.
func explainForStatus(err error, grantRead func(schema, table string) ops.Text) error {
	unreadable, isUnreadable := errors.AsType[*UnreadableError](err)
	switch {
	case errors.Is(err, ErrTooLarge):
		return &ops.Error{Message: "the migration history is too large for a status", Hint: "Use /db migrate status.", Cause: err}
	case !isUnreadable:
		return err
	case unreadable.Obstacle == Hidden:
		hint := ops.Words("Configure migrate_url, of the role that owns it.")
		return ops.NewError(ops.Words("row security hides the migration table"), hint, err)
	case unreadable.Obstacle == Denied:
		hint := ops.Textf("%v or configure migrate_url.", grantRead(unreadable.Table.Schema, unreadable.Table.Name))
		return ops.NewError(ops.Words("no permission to read the migration table"), hint, err)
	}
	return &ops.Error{
		Message: ops.PrintableName(unreadable.Table.String()) + " is not the migration tool's table",
		Hint:    "Set table under migrations in dbbot.yml.", Cause: err,
	}
}
