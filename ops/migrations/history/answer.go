package history

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// ErrTooLarge means that the history does not fit into a brief answer.
var ErrTooLarge = errors.New("the migration history is too large")

// answer is what the server has found. The names of locationSQL explain its first fields.
type answer struct {
	Expected   string
	Own, Moved *foundTable[toolRow]
	Others     []foundTable[toolRow]
	Steps      []foundTable[stepRow]
	Accepted   []foundTable[planner.AcceptedDifference]
	Prisma8    prisma8Answer
	OtherTool  *planner.OtherToolHistory

	SimilarTable string

	MayCreate                                 bool // the role may create the tool's table
	HasApplicationTables, HasMigrationSession bool
	IsTooLarge                                bool
}

type foundTable[Row any] struct {
	Schema   string
	Obstacle Obstacle // empty if the table was read
	Rows     []Row
}

func (f foundTable[Row]) isUnread() bool { return f.Obstacle != "" }

type toolRow struct {
	planner.HistoryRow
	FailedIn *int64 // the transaction that wrote the row; nil unless the row says that a migration has failed or still runs
	Log      string
}

type stepRow struct {
	planner.RecordedStep
	Unfinished *struct {
		To          string
		Applied, Of int    // statements
		IsWhole     bool   // the file was sent in one message, so that nobody counted its statements
		Mark        *int64 // the transaction that last wrote the tool's row; nil after somebody has resolved the failure
	}
}

// Decode converts the answer to Statements. With an *UnreadableError, the reading has no rows.
func (s Source) Decode(text []byte) (Reading, error) {
	var a answer
	if err := json.Unmarshal(text, &a); err != nil {
		return Reading{}, fmt.Errorf("the migration history: %w", err)
	}
	if a.IsTooLarge {
		return Reading{}, ErrTooLarge
	}

	chosen := cmp.Or(a.Moved, a.Own, &foundTable[toolRow]{Schema: a.Expected})
	r := Reading{
		History: planner.History{
			Tool: s.Tool, TableMissing: a.Moved == nil && a.Own == nil, Rows: toHistoryRows(chosen.Rows),
			OtherTool:            a.OtherTool,
			SimilarTable:         a.SimilarTable,
			HasApplicationTables: a.HasApplicationTables, Prisma8: a.Prisma8.toHistory(), MovedTableNote: s.describeMove(a),
		},
		Table: s.tableIn(chosen.Schema), HasMigrationSession: a.HasMigrationSession,
		IsRecordUnreadable: slices.ContainsFunc(a.Steps, foundTable[stepRow].isUnread),
	}
	r.DependsOnRole = r.IsRecordUnreadable || r.Prisma8.IsUnreadable || s.dependsOnRole(a, *chosen)
	if chosen.isUnread() {
		return r, &UnreadableError{Table: r.Table, Obstacle: chosen.Obstacle}
	}

	if err := s.addOtherTables(&r, a); err != nil {
		return Reading{DependsOnRole: true}, err
	}
	r.addRecord(a, chosen.Rows)
	if s.ReadsFailureLog {
		r.LastFailure = findLastFailure(append([]foundTable[toolRow]{*chosen}, a.Others...))
	}
	return r, nil
}

func (s Source) tableIn(schema string) planner.HistoryTable {
	return planner.HistoryTable{Schema: schema, Name: s.table().Name}
}

func toHistoryRows(rows []toolRow) []planner.HistoryRow {
	return ops.Map(rows, func(row toolRow) planner.HistoryRow { return row.HistoryRow })
}

// describeMove says that the table is not where the tool itself looks for it. It returns "" if it is.
func (s Source) describeMove(a answer) string {
	if a.Moved == nil {
		return ""
	}
	table := s.tableIn(a.Moved.Schema)
	return fmt.Sprintf("The migration history is %s. The search path now begins with %s, where golang-migrate itself would start a new history. "+
		`Change the search path back, or give golang-migrate x-migrations-table="%s"."%s" and x-migrations-table-quoted=true.`,
		ops.PrintableName(table.String()), ops.PrintableName(a.Expected), table.Schema, table.Name)
}

func (s Source) dependsOnRole(a answer, chosen foundTable[toolRow]) bool {
	usesSearchPath := s.table().Schema == "" && s.FirstSchema == ""
	return chosen.isUnread() || slices.ContainsFunc(a.Others, foundTable[toolRow].isUnread) ||
		slices.ContainsFunc(a.Accepted, foundTable[planner.AcceptedDifference].isUnread) ||
		usesSearchPath && (a.Moved != nil || len(a.Others) > 0)
}

// addOtherTables lists the tables in other schemas that have rows. If a role that could start a history may not read one
// of them, that table belongs to another application. Any other role cannot tell, so the history is unknown to it.
func (s Source) addOtherTables(r *Reading, a answer) error {
	for _, other := range a.Others {
		table := s.tableIn(other.Schema)
		switch {
		case other.isUnread() && r.TableMissing && !a.MayCreate:
			return &UnreadableError{Table: table, Obstacle: other.Obstacle}
		case len(other.Rows) > 0:
			listed := planner.OtherHistoryTable{Table: table.String(), Rows: toHistoryRows(other.Rows)}
			r.OtherHistoryTables = append(r.OtherHistoryTables, listed)
		}
	}
	return nil
}

// addRecord adds what dbbot has recorded itself. rows are those of the tool's table.
func (r *Reading) addRecord(a answer, rows []toolRow) {
	r.Accepted = joinRows(a.Accepted)

	steps := joinRows(a.Steps)
	slices.SortStableFunc(steps, func(a, b stepRow) int { return a.At.Compare(b.At) })

	for _, step := range steps {
		switch {
		case step.Unfinished == nil:
			r.RecordedSteps = append(r.RecordedSteps, step.RecordedStep)
		case !r.TableMissing && step.isUnresolved(r.Tool, rows):
			r.addUnresolvedStep(step)
		}
	}
}

// isUnresolved reports whether an unfinished step is an up migration that has failed or still runs, and whether nobody
// has changed the tool's row since.
func (s stepRow) isUnresolved(tool planner.Tool, rows []toolRow) bool {
	switch {
	case s.Down || s.Unfinished.Mark == nil:
		return false
	case tool.Definition().OmitsFailures:
		return !slices.ContainsFunc(rows, func(row toolRow) bool { return row.Version == s.Unfinished.To })
	}
	return slices.ContainsFunc(rows, func(row toolRow) bool {
		isOfStep := cmp.Or(row.Version, row.Name) == s.Unfinished.To
		return isOfStep && row.FailedIn != nil && *row.FailedIn == *s.Unfinished.Mark
	})
}

// addUnresolvedStep records how far a step came. If the tool's table omits failures, the step also gets a dirty row.
func (r *Reading) addUnresolvedStep(step stepRow) {
	progress := step.Unfinished
	isListed := slices.ContainsFunc(r.Rows, func(row planner.HistoryRow) bool { return row.Version == progress.To })
	if r.Tool.Definition().OmitsFailures && !isListed {
		r.Rows = append(r.Rows, planner.HistoryRow{Version: progress.To, Name: step.Name, Dirty: true})
	}

	if !progress.IsWhole {
		r.Partial = &planner.PartialMigration{
			Name: step.Name, Sum: step.Sum, From: step.From, To: progress.To,
			AppliedStatements: progress.Applied, TotalStatements: progress.Of,
		}
	}
}

// findLastFailure returns the newest failed migration of the first table that has one.
func findLastFailure(tables []foundTable[toolRow]) *Failure {
	for _, table := range tables {
		for _, row := range slices.Backward(table.Rows) {
			if row.FailedIn != nil {
				return &Failure{Name: row.Name, Log: row.Log}
			}
		}
	}
	return nil
}

// joinRows returns the rows of all tables.
func joinRows[Row any](tables []foundTable[Row]) (rows []Row) {
	for _, table := range tables {
		rows = append(rows, table.Rows...)
	}
	return rows
}
