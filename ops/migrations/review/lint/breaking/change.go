// Package breaking finds the changes of migrations that can break older code: dropped and renamed objects, and newly
// required columns. It reports the net effect, so an object that is dropped and created again is no change.
// Read tracker.go first.
//
// Its tests are in ops/migrations/review/lint.
package breaking

import (
	"fmt"

	"github.com/dbbot/dbbot/ops"
)

// Change is a change of something that older code may use.
type Change struct {
	Migration string // the last migration that changed the object
	Object    string // for example "orders.note" or "the table carts"
	Kind      Kind
	NewValue  string // the new name or type; may be empty
	Table     string // key of the changed table, for example "public.orders"; may be empty
	Name      string // of a required column or a dropped function, without table or schema
	Column    string // the name of a changed column in older code; may be empty
	Statement int    // index of the last statement that changed the object
}

type Kind string

// Dropped and Renamed break reads and writes. With Required, the database refuses new rows of older code.
// Retyped may do no harm.
const (
	Dropped  Kind = "dropped"
	Renamed  Kind = "renamed"
	Required Kind = "required" // a column that older code does not fill needs a value now
	Retyped  Kind = "retyped"
)

// BreaksOlderCode reports whether older code that uses the object certainly fails.
func (c Change) BreaksOlderCode() bool {
	return c.Kind == Dropped || c.Kind == Renamed || c.Kind == Required
}

// String returns a sentence about code that is older than the migration.
func (c Change) String() string {
	migration := ops.PrintableName(c.Migration)
	switch c.Kind {
	case Renamed:
		return fmt.Sprintf("This code may use %s, which %s renamed to %s.", c.Object, migration, c.NewValue)
	case Required:
		return fmt.Sprintf("This code does not fill %s, which is required since %s, so its INSERTs fail.", c.Object, migration)
	case Retyped:
		return fmt.Sprintf("This code may expect another type of %s, which %s changed to %s.", c.Object, migration, c.NewValue)
	}
	return fmt.Sprintf("This code may use %s, which %s dropped.", c.Object, migration)
}

// Summary returns the change as the end of a sentence, for example "dropped orders.note".
func (c Change) Summary() string {
	switch c.Kind {
	case Renamed:
		return "renamed " + c.Object + " to " + c.NewValue
	case Required:
		return "requires " + c.Object
	case Retyped:
		return "changed the type of " + c.Object + " to " + c.NewValue
	}
	return "dropped " + c.Object
}
