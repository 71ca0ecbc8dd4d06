package reverse

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// A file whose values cannot be saved still has a reverse of its schema. dbbot prints that, and never runs it.

// ErrUnsavedValues marks an error of Prepare that has left the copy unchanged, so that PrepareSchema can follow.
var ErrUnsavedValues = errors.New("the values cannot be saved")

// SchemaReverse takes back the objects of one file. It is stored as JSON, so keep the names of the fields.
type SchemaReverse struct {
	Statements []string // they need no old values
	Deferred   []string // they may fail until the old values are back
	Sequences  []string // that start again

	ChangedKeys  []string // of all objects that the file changes
	DeferredKeys []string // of the objects that Deferred creates, and of their tables and columns
}

// PrepareSchema is Prepare for a file that saves no values.
func PrepareSchema(
	ctx context.Context, conn *pgx.Conn, reset []string, history toolhistory.TableName, file File,
) (*Reverse, error) {
	if err := checkReplacements(file); err != nil { // the reverse could drop the object that has the old values
		return nil, err
	}
	if replaced := listReplacedColumns(file); len(replaced) > 0 {
		return nil, newReason("It replaces %s by another one of that name.", describeKey(replaced[0]))
	}
	file.HasDownFile = true
	return Prepare(ctx, conn, reset, history, file)
}

// OmitValues returns the reverse of the schema alone. files has its own file, and then the newer ones of its run.
func (r *Reverse) OmitValues(files []File) *SchemaReverse {
	file := files[0]
	missing := findMissingValues(files)
	rules := file.Before.list(func(o *object) bool {
		return missing.mayViolate(o, file.Before) && slices.Contains(r.Last, o.CreateSQL)
	})

	s := &SchemaReverse{ChangedKeys: listDifferences(file.Before, file.After)}
	for _, rule := range rules {
		for o := rule; o != nil; o = file.Before[o.Parent] {
			s.DeferredKeys = ops.AppendNew(s.DeferredKeys, o.Key)
		}
	}

	immediate := Reverse{First: r.First, CreatedKeys: r.CreatedKeys}
	for _, sql := range r.Last {
		if slices.ContainsFunc(rules, func(rule *object) bool { return needsRule(sql, rule, file.Before) }) {
			s.Deferred = append(s.Deferred, sql)
		} else {
			immediate.Last = append(immediate.Last, sql)
		}
	}
	s.Statements = immediate.listSchemaStatements()

	later := file.After.mapByID()
	for _, o := range file.Before.list(func(o *object) bool { return o.Kind == kindSequence && later[o.ID] == nil }) {
		s.Sequences = append(s.Sequences, o.Facts.Table)
	}
	return s
}

func (r *Reverse) listSchemaStatements() []string {
	statements := slices.Concat(r.First, r.Last)
	if strings.HasPrefix(r.FormatSchemaSQL(), skipBodiesSQL) {
		return slices.Insert(statements, 0, skipBodiesSQL)
	}
	return statements
}

// CanFollow reports whether the reverse can run before the deferred statements of a newer one.
func (s *SchemaReverse) CanFollow(newer *SchemaReverse) bool {
	isAffected := func(key string) bool {
		isColumn := strings.HasPrefix(key, "COLUMN ")
		isPart := func(changed string) bool { return isColumn && strings.HasSuffix(changed, " OF "+key) }
		return slices.Contains(s.ChangedKeys, key) || slices.ContainsFunc(s.ChangedKeys, isPart)
	}
	return !slices.ContainsFunc(newer.DeferredKeys, isAffected)
}

// needsRule reports whether a statement creates a rule, or sets a property of that rule.
func needsRule(sql string, rule *object, before Reading) bool {
	switch {
	case sql == rule.CreateSQL:
		return true
	case rule.Kind == kindNotNull: // see listNotNullRenames
		return strings.HasPrefix(sql, "ALTER "+before[rule.Parent].Parent+" RENAME CONSTRAINT ")
	case rule.Kind == kindIdentity:
		isOwnSequence := func(o *object) bool {
			return o.Kind == kindSequence && strings.Contains(rule.CreateSQL, " NAME "+o.Facts.Table+" ")
		}
		isNamed := func(o *object) bool { return strings.Contains(sql, o.Key+" ") }
		return slices.ContainsFunc(before.list(isOwnSequence), isNamed)
	}
	return strings.HasPrefix(sql, "COMMENT ON "+rule.Key+" ")
}

// missingValues says where the rows differ from the earlier ones after a reverse of the schema alone.
type missingValues struct {
	emptyTables   map[uint32]bool
	changedTables map[uint32]bool
	columns       map[string]bool // by their IDs: the dropped ones, and those that a statement names as written
}

func findMissingValues(files []File) missingValues {
	m := missingValues{
		emptyTables:   map[uint32]bool{},
		changedTables: map[uint32]bool{},
		columns:       map[string]bool{},
	}
	for _, file := range files {
		m.addFile(file)
	}
	return m
}

func (m missingValues) addFile(file File) {
	later := file.After.mapByID()
	all := effects.NewReader(nil).ReadFile("", file.Script)
	for _, o := range file.Before {
		after := later[o.ID]
		switch {
		case o.Kind == kindTable && after == nil:
			m.emptyTables[o.OID] = true
		case o.Kind == kindTable:
			if slices.Contains(file.WrittenTables, o.OID) || after.Facts.FileNode != o.Facts.FileNode {
				m.changedTables[o.OID] = true
			}
		case o.Kind == kindColumn && after == nil:
			m.changedTables[o.OID] = true
			m.columns[o.ID] = true
		case o.Kind == kindColumn && writesColumn(all, o):
			m.columns[o.ID] = true
		}
	}
}

func writesColumn(all []effects.Effect, column *object) bool {
	return slices.ContainsFunc(all, func(e effects.Effect) bool {
		isAssigned := e.Is(effects.Update) && e.Name == ops.UnquoteName(column.Name)
		return (isAssigned || e.Is(effects.Insert)) && isOfTable(e, column.nameTable())
	})
}

func (m missingValues) hasChangedRows(table uint32) bool {
	return m.changedTables[table] && !m.emptyTables[table]
}

// mayViolate reports whether the present rows may violate an object of an earlier reading.
func (m missingValues) mayViolate(o *object, before Reading) bool {
	table := o.Facts.TableOID
	switch {
	case o.Kind == kindNotNull, o.Kind == kindIdentity:
		return m.hasChangedRows(before[o.Parent].OID)
	case o.Kind == kindForeignKey:
		lacksParents := m.emptyTables[o.Facts.ReferencedOID] && !m.emptyTables[table]
		return lacksParents || m.hasChangedRows(table) || m.hasChangedRows(o.Facts.ReferencedOID)
	case o.Facts.IsPrimary: // a restore of rows needs the key
		isMissing := func(c *object) bool { return slices.Contains(o.Facts.Numbers, c.Number) && m.columns[c.ID] }
		return m.hasChangedRows(table) && slices.ContainsFunc(listColumns(before, table), isMissing)
	case o.Kind == kindConstraint, strings.HasPrefix(o.CreateSQL, "CREATE UNIQUE INDEX "):
		return m.hasChangedRows(table)
	}
	return false
}
