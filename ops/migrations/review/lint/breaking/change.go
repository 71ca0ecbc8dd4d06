// Package breaking finds the changes of migrations that can break older code: dropped and renamed objects, and newly
// required columns. It reports the net effect, so an object that is dropped and created again is no change.
// Read change.go first.
//
// Its tests are in ops/migrations/review/lint.
package breaking

import (
	"cmp"
	"fmt"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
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

type AppliedFile struct {
	Name string // the migration's name
	SQL  []byte
}

// FindChanges returns the changes that can break code written before the migrations. An object that the steps drop and
// create again is no change. The function only reads the files. unread has the names of migrations that it could not
// read completely.
func FindChanges(files []AppliedFile) (changes []Change, unread []string) {
	tracker := NewTracker(nil)
	for _, file := range files {
		found, isComplete := file.ReadEffects()
		tracker.Track(found...)
		if !isComplete && !slices.Contains(unread, file.Name) {
			unread = append(unread, file.Name)
		}
	}
	return tracker.CollectChanges(), unread
}

// ReadEffects takes a file for incomplete also if one of its DO blocks loops or calls a function.
func (a AppliedFile) ReadEffects() (found []effects.Effect, isComplete bool) {
	parsed := script.ParseCommittedAtEnd(a.SQL)
	found = effects.NewReader(nil).ReadFile(a.Name, parsed)

	isUnknown := func(e effects.Effect) bool { return e.Is(effects.Unknown) }
	runsCode := func(s script.Statement) bool {
		return slices.ContainsFunc(s.ExecutedStatements(), func(part script.Statement) bool { return part.Tag == "DO" })
	}
	return found, !slices.ContainsFunc(found, isUnknown) && !slices.ContainsFunc(parsed.Statements, runsCode)
}

// Tracker judges the net effect of statements for older code.
type Tracker struct {
	Tables effects.Tracker

	// HasExisted is asked about a DROP … IF EXISTS once another table takes the name. Without it, the answer is no.
	HasExisted func(drop effects.Effect) bool

	others  []otherChange
	newKeys []string      // of the other objects that older code does not know
	schema  *schema.State // before the statement; without facts if only the files are known
}

// otherChange is the change of an object that is no table, view or column.
type otherChange struct {
	Change
	key string
}

// NewTracker returns a tracker that asks state about the objects before each statement. state may be nil.
func NewTracker(state *schema.State) *Tracker {
	return &Tracker{schema: cmp.Or(state, schema.NewState(schema.Facts{}))}
}

// Track records effects in their order.
func (t *Tracker) Track(found ...effects.Effect) {
	for _, e := range found {
		switch {
		case e.WritesRows(), e.Is(effects.Read):
		case e.IsOfRelation(), e.Object == effects.Column:
			t.addFacts(e)
			t.Tables.Track(e)
			if e.IsOfRelation() && e.Is(effects.Create, effects.Rename) {
				t.forgetPrecaution(e.NewTableKey())
			}
		default:
			t.trackOther(e)
		}
	}
}

// addFacts notes what the schema says about a table or a column that no effect has named yet. Older code does not use
// what an earlier file of the same plan has created.
func (t *Tracker) addFacts(e effects.Effect) {
	key := e.TableKey()
	if t.Tables.Find(key) == nil && t.schema.IsCreated(key) {
		t.Tables.FindOrAdd(key).OldName = ""
	}

	known, exists := t.schema.FindTable(key).Column(e.Name)
	if exists && t.Tables.FindOrAdd(key).Columns.Find(e.Name) == nil {
		column := t.Tables.Find(key).Columns.FindOrAdd(e.Name)
		column.IsRequired = known.NotNull
		column.HasDefault = known.HasDefault
		if known.AddedByPlan {
			column.OldName = ""
		}
	}
}

// forgetPrecaution is for files that drop a table if it exists, only to create it.
func (t *Tracker) forgetPrecaution(key string) {
	old := t.Tables.FindOld(key)
	if drop, _ := old.FindLast(effects.Drop); drop.IsOptional && (t.HasExisted == nil || !t.HasExisted(drop)) {
		old.OldName = ""
	}
}

// otherObjectKinds are the kinds of objects that code uses by name, besides tables and views.
var otherObjectKinds = map[pg.ObjectType]string{
	pg.ObjectType_OBJECT_SCHEMA:    "schema",
	pg.ObjectType_OBJECT_TYPE:      "type",
	pg.ObjectType_OBJECT_DOMAIN:    "domain",
	pg.ObjectType_OBJECT_FUNCTION:  "function",
	pg.ObjectType_OBJECT_ROUTINE:   "function",
	pg.ObjectType_OBJECT_PROCEDURE: "procedure",
	pg.ObjectType_OBJECT_SEQUENCE:  "sequence",
	pg.ObjectType_OBJECT_EXTENSION: "extension",
}

func (t *Tracker) trackOther(e effects.Effect) {
	if !e.Is(effects.Drop, effects.Rename) {
		t.trackNewName(t.schema.CreatedObject(e.Node))
		return
	}

	var change Change
	switch name := schema.DisplayName(e.TableKey() + e.Name); {
	case e.Object == effects.EnumValue:
		change = newChange(e, "the value "+ops.PrintableName(e.Name)+" of "+schema.DisplayName(e.TableKey()))
	case otherObjectKinds[e.Object] != "" && e.NewSchema == "":
		change = newChange(e, "the "+otherObjectKinds[e.Object]+" "+name)
	default:
		return
	}
	if e.ChangesFunction() && e.Is(effects.Drop) {
		change.Name = e.Name
	}

	key := t.schema.KeyOfObject(e.Object, e.Node)
	if !slices.Contains(t.newKeys, key) {
		t.others = append(t.others, otherChange{change, key})
	}
	if key != "" && e.Is(effects.Rename) {
		t.trackNewName(schema.RenameObjectKey(key, e.NewName), false)
	}
}

// trackNewName records a name that older code cannot know. If an object with this name was dropped or renamed before,
// the name is back instead, for example for a function with another body.
func (t *Tracker) trackNewName(key string, mayExist bool) {
	if i := slices.IndexFunc(t.others, func(o otherChange) bool { return o.key == key }); key != "" && i >= 0 {
		t.others = slices.Delete(t.others, i, i+1)
	} else if key != "" && !mayExist {
		t.newKeys = append(t.newKeys, key)
	}
}

func newChange(e effects.Effect, object string) Change {
	change := Change{Migration: e.File, Statement: e.Statement, Object: object, Kind: Dropped}
	switch {
	case e.Is(effects.Retype):
		change.Kind = Retyped
		change.NewValue = sqltree.DisplayType(e.Node.GetColumnDef().GetTypeName())
	case e.Is(effects.Rename) && e.IsOfRelation():
		change.Kind = Renamed
		change.NewValue = schema.DisplayName(e.NewTableKey())
	case e.Is(effects.Rename):
		change.Kind = Renamed
		change.NewValue = ops.PrintableName(e.NewName)
	}
	return change
}

// CollectChanges returns the changes of tables, sorted by the old names, and then those of other objects.
func (t *Tracker) CollectChanges() (changes []Change) {
	tables := ops.Filter(t.Tables, func(table *effects.History) bool { return isUsedByOlderCode(table, t.Tables) })
	slices.SortStableFunc(tables, func(x, y *effects.History) int {
		return cmp.Compare(schema.DisplayName(x.OldName), schema.DisplayName(y.OldName))
	})
	for _, table := range tables {
		for _, change := range listChanges(table) {
			change.Table = table.OldName
			changes = append(changes, change)
		}
	}
	return append(changes, ops.Map(t.others, func(o otherChange) Change { return o.Change })...)
}

// isUsedByOlderCode is false for a new object, and if one object has taken the name of another. Code that uses the name
// then still works, for example after two tables have swapped their names.
func isUsedByOlderCode(object *effects.History, all effects.Tracker) bool {
	isOther := func(h *effects.History) bool { return h != nil && h != object }
	if object.OldName == "" || isOther(all.Find(object.OldName)) {
		return false
	}
	return object.IsDropped || !isOther(all.FindOld(object.Name))
}

// findNetEffect returns the effect that older code notices most.
func findNetEffect(object *effects.History) (_ effects.Effect, isFound bool) {
	if object.IsDropped || object.Name != object.OldName {
		return object.FindLast(effects.Drop, effects.Rename)
	}
	return object.FindLast(effects.Retype)
}

func listChanges(table *effects.History) (changes []Change) {
	name := schema.DisplayName(table.OldName)
	if e, isChanged := findNetEffect(table); isChanged {
		noun := "the table "
		if e.Object == effects.View {
			noun = "the view "
		}
		changes = append(changes, newChange(e, noun+name))
	}
	if table.IsDropped {
		return changes
	}

	for _, column := range table.Columns {
		var change Change
		if e, isRequired := findRequirement(column, table.Columns); isRequired {
			change = newChange(e, name+"."+ops.PrintableName(column.Name))
			change.Kind = Required
			change.Name = column.Name
		} else if e, isChanged := findNetEffect(column); isChanged && isUsedByOlderCode(column, table.Columns) {
			change = newChange(e, name+"."+ops.PrintableName(column.OldName))
		} else {
			continue
		}
		change.Column = column.OldName
		changes = append(changes, change)
	}
	return changes
}

// findRequirement returns the effect since which a column needs a value that older code does not give.
func findRequirement(column *effects.History, all effects.Tracker) (_ effects.Effect, isRequired bool) {
	needsValue := func(c *effects.History) bool { return c != nil && c.IsRequired && !c.HasDefault }
	if column.IsDropped || !needsValue(column) {
		return effects.Effect{}, false
	}
	if column.OldName != "" {
		drop, isDropped := column.FindLast(effects.DropDefault)
		return drop, isDropped && !drop.IsOptional
	}

	// Older code fills a name that was required before. If a column is only added again, that is taken for granted.
	creation, _ := column.FindLast(effects.Create)
	if old := all.FindOld(column.Name); needsValue(old) || (old != nil && creation.Name == column.Name) {
		return effects.Effect{}, false
	}
	return column.FindLast(effects.Create, effects.Rename, effects.SetNotNull, effects.DropDefault)
}
