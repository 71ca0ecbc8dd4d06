package breaking

import (
	"cmp"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/review/lint/schema"
	"github.com/dbbot/dbbot/ops/sql/script"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

type AppliedFile struct {
	Name string // the migration's name
	SQL  []byte
}

// FindChanges returns the changes that can break code written before the migrations. An object that the steps drop and
// create again is no change. The function only reads the files. unread has the names of migrations that it could not read
// completely.
func FindChanges(steps []AppliedFile) (changes []Change, unread []string) {
	tracker := NewTracker(nil)
	for _, step := range steps {
		tracker.migration = step.Name
		parsed := script.ParseCommittedAtEnd(step.SQL)
		hasUnreadPart := parsed.ParseError != "" || parsed.RefusalReason != ""
		for i, statement := range parsed.Statements {
			for _, s := range statement.ExecutedStatements() {
				tracker.TrackStatement(i, s.Node)
				hasUnreadPart = hasUnreadPart || s.Tag == "DO"
			}
		}
		if hasUnreadPart && !slices.Contains(unread, step.Name) {
			unread = append(unread, step.Name)
		}
	}
	return tracker.CollectChanges(), unread
}

// Tracker tracks what happens to the objects that older code uses.
type Tracker struct {
	migration string
	statement int
	tables    trackedObjects
	others    []Change      // changes of objects other than tables, views and columns
	otherKeys []string      // by index in others: the object's key
	newKeys   []string      // of such objects that older code does not know
	schema    *schema.State // before the statement; without facts if only the files are known
}

// NewTracker returns a tracker that asks state about the objects before each statement. state may be nil.
func NewTracker(state *schema.State) *Tracker {
	return &Tracker{schema: cmp.Or(state, schema.NewState(schema.Facts{}))}
}

// trackedObject is a table, a view or a column that the steps change.
type trackedObject struct {
	oldName     string // the name in older code; empty if the steps created the object
	currentName string // empty after a drop
	change      Change // zero if the object is as before
	columns     trackedObjects
	isRequired  bool // of a column: NOT NULL
	hasDefault  bool // of a column

	losesDefault bool // of a column: the steps drop its default
}

type trackedObjects []*trackedObject

// findOrAdd returns the object that has the name now. If there is none yet, older code uses the object, so findOrAdd adds it
// with this name.
func (t *trackedObjects) findOrAdd(name string) *trackedObject {
	i := slices.IndexFunc(*t, func(object *trackedObject) bool { return object.currentName == name })
	if i >= 0 {
		return (*t)[i]
	}
	added := &trackedObject{oldName: name, currentName: name}
	*t = append(*t, added)
	return added
}

func (tr *Tracker) newChange(object string, kind Kind, newValue string) Change {
	return Change{Migration: tr.migration, Statement: tr.statement, Object: object, Kind: kind, NewValue: newValue}
}

// findTable returns a table. Older code does not use it if an earlier file of the same plan has created it.
func (tr *Tracker) findTable(key string) *trackedObject {
	count := len(tr.tables)
	t := tr.tables.findOrAdd(key)
	if len(tr.tables) > count && tr.schema.IsCreated(key) {
		t.oldName = ""
	}
	return t
}

// findColumn returns a column, with what the facts say about it.
func (tr *Tracker) findColumn(t *trackedObject, name string) *trackedObject {
	count := len(t.columns)
	object := t.columns.findOrAdd(name)
	known, exists := tr.schema.FindTable(t.currentName).Column(name)
	if len(t.columns) > count && exists {
		object.isRequired, object.hasDefault = known.NotNull, known.HasDefault
		if known.AddedByPlan {
			object.oldName = ""
		}
	}
	return object
}

// isNameTaken reports whether another object now has the old name. Code that uses the name then still works, for example after two tables
// have swapped their names.
func (t trackedObjects) isNameTaken(object *trackedObject) bool {
	return slices.ContainsFunc(t, func(other *trackedObject) bool {
		takesOldName := other.currentName == object.oldName
		givesNewName := other.oldName == object.currentName && other.oldName != ""
		return other != object && (takesOldName || givesNewName)
	})
}

// columnName returns the name of a column with its table, as older code uses it.
func (t *trackedObject) columnName(column string) string {
	return schema.DisplayName(t.oldName) + "." + ops.PrintableName(column)
}

// trackCreated records a new table or view. If older code uses its name, the new object replaces the old one.
func (tr *Tracker) trackCreated(key string) {
	for _, replaced := range tr.tables {
		if replaced.oldName == key && replaced.change.Kind != "" {
			replaced.change = Change{}
			replaced.oldName = "" // nobody compares the columns of the old and the new object
		}
	}
	tr.tables.findOrAdd(key).oldName = ""
}

// trackNewName records a name that older code cannot know. If an object with this name was dropped or renamed before, the name
// is back instead, for example for a function with another body.
func (tr *Tracker) trackNewName(key string, mayExist bool) {
	if i := slices.Index(tr.otherKeys, key); key != "" && i >= 0 {
		tr.others, tr.otherKeys = slices.Delete(tr.others, i, i+1), slices.Delete(tr.otherKeys, i, i+1)
	} else if key != "" && !mayExist {
		tr.newKeys = append(tr.newKeys, key)
	}
}

func (tr *Tracker) addOther(key string, change Change) {
	if !slices.Contains(tr.newKeys, key) {
		tr.others, tr.otherKeys = append(tr.others, change), append(tr.otherKeys, key)
	}
}

func (tr *Tracker) trackTableRename(oldName, newName string) {
	t := tr.findTable(oldName)
	t.currentName = newName
	t.change = Change{}
	if t.oldName != newName {
		t.change = tr.newChange("the table "+schema.DisplayName(t.oldName), Renamed, schema.DisplayName(newName))
	}
}

// CollectChanges returns the changes of tables, sorted by the old names, and then those of other objects.
func (tr *Tracker) CollectChanges() (changes []Change) {
	slices.SortStableFunc(tr.tables, func(x, y *trackedObject) int {
		return cmp.Compare(schema.DisplayName(x.oldName), schema.DisplayName(y.oldName))
	})
	for _, t := range tr.tables {
		if t.oldName == "" || tr.tables.isNameTaken(t) {
			continue
		}
		for _, change := range t.breakingChanges() {
			change.Table = t.oldName
			if change.Kind != "" {
				changes = append(changes, change)
			}
		}
	}
	return append(changes, tr.others...)
}

// breakingChanges returns the changes of a table and its columns. Some may be zero.
func (t *trackedObject) breakingChanges() []Change {
	changes := []Change{t.change}
	if t.change.Kind == Dropped {
		return changes
	}
	for _, c := range t.columns {
		isNew := c.oldName == ""
		isUnfilled := c.currentName != "" && c.isRequired && !c.hasDefault
		replacesFilled := slices.ContainsFunc(t.columns, func(old *trackedObject) bool {
			return old != c && old.oldName == c.currentName && old.isRequired && !old.hasDefault
		})
		if isUnfilled && (isNew && !replacesFilled || c.losesDefault) {
			c.change.Object, c.change.Name, c.change.Kind = t.columnName(c.currentName), c.currentName, Required
		}
		if !isNew && !t.columns.isNameTaken(c) || c.change.Kind == Required {
			c.change.Column = c.oldName
			changes = append(changes, c.change)
		}
	}
	return changes
}

// TrackStatement records what a statement changes. index becomes Change.Statement.
func (tr *Tracker) TrackStatement(index int, n *pg.Node) {
	var f schema.Facts
	tr.statement = index
	tr.trackNewName(tr.schema.CreatedObject(n))
	if r := sqltree.CreatedRelation(n); r != nil && n.GetCreateSeqStmt() == nil {
		tr.trackCreated(f.KeyOfRelation(r))
	}
	switch n := n.GetNode().(type) {
	case *pg.Node_AlterTableStmt:
		if kind := n.AlterTableStmt.GetObjtype(); kind == pg.ObjectType_OBJECT_INDEX || kind == pg.ObjectType_OBJECT_SEQUENCE {
			return
		}
		table := tr.findTable(f.KeyOfRelation(n.AlterTableStmt.GetRelation()))
		for _, node := range n.AlterTableStmt.GetCmds() {
			tr.trackAlterCommand(table, node.GetAlterTableCmd())
		}
	case *pg.Node_RenameStmt:
		tr.trackRename(n.RenameStmt)
	case *pg.Node_DropStmt:
		for _, o := range n.DropStmt.GetObjects() {
			tr.trackDropped(n.DropStmt.GetRemoveType(), o)
		}
	case *pg.Node_AlterObjectSchemaStmt:
		m := n.AlterObjectSchemaStmt
		if r := m.GetRelation(); r != nil && m.GetObjectType() != pg.ObjectType_OBJECT_SEQUENCE {
			tr.trackTableRename(f.KeyOfRelation(r), schema.RelationKey(m.GetNewschema(), r.GetRelname()))
		}
	case *pg.Node_AlterEnumStmt:
		if e := n.AlterEnumStmt; e.GetOldVal() != "" {
			value := "the value " + ops.PrintableName(e.GetOldVal()) + " of " + schema.DisplayName(f.KeyOfNameParts(sqltree.StringValues(e.GetTypeName())))
			tr.addOther("", tr.newChange(value, Renamed, ops.PrintableName(e.GetNewVal())))
		}
	}
}

// otherObjectKinds are the kinds of objects that code uses by name, besides tables and views.
var otherObjectKinds = map[pg.ObjectType]string{
	pg.ObjectType_OBJECT_SCHEMA: "schema", pg.ObjectType_OBJECT_TYPE: "type", pg.ObjectType_OBJECT_DOMAIN: "domain",
	pg.ObjectType_OBJECT_FUNCTION: "function", pg.ObjectType_OBJECT_ROUTINE: "function", pg.ObjectType_OBJECT_PROCEDURE: "procedure",
	pg.ObjectType_OBJECT_SEQUENCE: "sequence", pg.ObjectType_OBJECT_EXTENSION: "extension",
}

// describeOtherObject returns the kind and the name of such an object, for use in a sentence. It returns "" for other kinds.
func describeOtherObject(kind pg.ObjectType, o *pg.Node) string {
	names := sqltree.NameParts(o)
	if o.GetObjectWithArgs() != nil {
		names = sqltree.StringValues(o.GetObjectWithArgs().GetObjname())
	}
	if otherObjectKinds[kind] == "" || len(names) == 0 {
		return ""
	}
	return "the " + otherObjectKinds[kind] + " " + schema.DisplayName(schema.Facts{}.KeyOfNameParts(names))
}

func (tr *Tracker) trackDropped(kind pg.ObjectType, o *pg.Node) {
	switch kind {
	case pg.ObjectType_OBJECT_TABLE, pg.ObjectType_OBJECT_VIEW, pg.ObjectType_OBJECT_MATVIEW, pg.ObjectType_OBJECT_FOREIGN_TABLE:
		t := tr.findTable(schema.Facts{}.KeyOfNode(o))
		t.change = tr.newChange("the table "+schema.DisplayName(t.oldName), Dropped, "")
		t.currentName = ""
	default:
		if name := describeOtherObject(kind, o); name != "" {
			change := tr.newChange(name, Dropped, "")
			change.Name = sqltree.UnqualifiedName(o.GetObjectWithArgs().GetObjname())
			tr.addOther(tr.schema.KeyOfObject(kind, o), change)
		}
	}
}

func (tr *Tracker) trackRename(r *pg.RenameStmt) {
	key := schema.Facts{}.KeyOfRelation(r.GetRelation())
	switch kind := r.GetRenameType(); kind {
	case pg.ObjectType_OBJECT_TABLE, pg.ObjectType_OBJECT_VIEW, pg.ObjectType_OBJECT_MATVIEW, pg.ObjectType_OBJECT_FOREIGN_TABLE:
		schemaName, _ := schema.SplitKey(key)
		tr.trackTableRename(key, schema.RelationKey(schemaName, r.GetNewname()))
	case pg.ObjectType_OBJECT_COLUMN:
		t := tr.findTable(key)
		object := tr.findColumn(t, r.GetSubname())
		object.currentName = r.GetNewname()
		object.change = Change{}
		if object.oldName != object.currentName {
			object.change = tr.newChange(t.columnName(object.oldName), Renamed, ops.PrintableName(object.currentName))
		}
	case pg.ObjectType_OBJECT_SCHEMA, pg.ObjectType_OBJECT_TYPE, pg.ObjectType_OBJECT_SEQUENCE,
		pg.ObjectType_OBJECT_FUNCTION, pg.ObjectType_OBJECT_PROCEDURE:
		name := describeOtherObject(kind, sqltree.RenamedObject(r))
		if kind == pg.ObjectType_OBJECT_SEQUENCE {
			name = "the sequence " + schema.DisplayName(key)
		}
		oldKey := tr.schema.KeyOfObject(kind, sqltree.RenamedObject(r))
		tr.addOther(oldKey, tr.newChange(name, Renamed, ops.PrintableName(r.GetNewname())))
		if oldKey != "" {
			tr.trackNewName(schema.RenameObjectKey(oldKey, r.GetNewname()), false)
		}
	}
}

func (tr *Tracker) trackAlterCommand(t *trackedObject, cmd *pg.AlterTableCmd) {
	switch cmd.GetSubtype() {
	case pg.AlterTableType_AT_AddColumn:
		d := cmd.GetDef().GetColumnDef()
		i := slices.IndexFunc(t.columns, func(column *trackedObject) bool {
			return column.oldName == d.GetColname() && column.currentName != column.oldName
		})
		if i >= 0 { // the steps dropped or renamed the column, and now add one with its name
			t.columns[i].change = Change{}
			t.columns[i].currentName = d.GetColname()
			return
		}
		if _, exists := tr.schema.FindTable(t.currentName).Column(d.GetColname()); exists && cmd.GetMissingOk() {
			return // IF NOT EXISTS adds nothing
		}
		t.columns = append(t.columns, &trackedObject{
			currentName: d.GetColname(),
			change:      Change{Migration: tr.migration, Statement: tr.statement},
			isRequired:  sqltree.IsNotNullColumn(d),
			hasDefault:  sqltree.HasAutomaticValue(d),
		})
	case pg.AlterTableType_AT_DropColumn:
		col := tr.findColumn(t, cmd.GetName())
		col.change = tr.newChange(t.columnName(col.oldName), Dropped, "")
		col.currentName = ""
	case pg.AlterTableType_AT_AlterColumnType:
		if col := tr.findColumn(t, cmd.GetName()); col.oldName != "" && col.change.Kind == "" {
			col.change = tr.newChange(t.columnName(col.oldName), Retyped, sqltree.DisplayType(cmd.GetDef().GetColumnDef().GetTypeName()))
		}
	case pg.AlterTableType_AT_SetNotNull, pg.AlterTableType_AT_DropNotNull:
		col := tr.findColumn(t, cmd.GetName())
		col.isRequired = cmd.GetSubtype() == pg.AlterTableType_AT_SetNotNull
		if col.oldName == "" {
			col.change.Migration, col.change.Statement = tr.migration, tr.statement
		}
	case pg.AlterTableType_AT_ColumnDefault, pg.AlterTableType_AT_AddIdentity:
		tr.trackDefault(tr.findColumn(t, cmd.GetName()), cmd.GetDef() != nil)
	case pg.AlterTableType_AT_DropIdentity:
		if !cmd.GetMissingOk() { // with IF EXISTS, the column may have an ordinary default, which stays
			col := tr.findColumn(t, cmd.GetName())
			col.isRequired = true // every identity column is NOT NULL, and stays so
			tr.trackDefault(col, false)
		}
	}
}

// trackDefault records whether PostgreSQL fills a column, from a default or as an identity column.
func (tr *Tracker) trackDefault(column *trackedObject, hasDefault bool) {
	column.hasDefault, column.losesDefault = hasDefault, !hasDefault
	column.change.Migration, column.change.Statement = tr.migration, tr.statement
}
