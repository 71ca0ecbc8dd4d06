package effects

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// History is what a series of effects has done to one table, view or column.
type History struct {
	OldName   string // before the effects; empty if they have created the object
	Name      string // after them, or at its drop. The names of tables are their keys
	IsDropped bool

	IsRequired, HasDefault bool // of a column, as far as the effects show it

	Effects []Effect // in their order. Those of a table include neither its rows nor its columns
	Columns Tracker
}

// Tracker gives the net effect of statements, by following objects through their renames. It has the tables and views
// that the effects name, or the columns of one of them. The zero value is ready to use.
type Tracker []*History

// Track records an effect on a table, a view or a column, and ignores all others.
func (t *Tracker) Track(e Effect) {
	switch {
	case e.Object == Column && e.Table != nil:
		t.FindOrAdd(e.TableKey()).Columns.TrackColumn(e)
	case e.IsOfRelation() && e.Is(Create, Drop, Rename):
		t.apply(e, e.TableKey(), e.NewTableKey())
	}
}

// TrackColumn records an effect in a tracker of columns, whichever table it names.
func (t *Tracker) TrackColumn(e Effect) { t.apply(e, e.Name, e.NewName) }

func (t *Tracker) apply(e Effect, name, newName string) {
	if e.Is(Create) {
		wasMet := slices.ContainsFunc(*t, func(h *History) bool { return h.OldName == name || h.Name == name })
		if t.Find(name) != nil || (e.MayReplace && !wasMet) { // it exists, or may exist
			return
		}
		*t = append(*t, &History{Name: name})
	}

	h := t.FindOrAdd(name)
	h.Effects = append(h.Effects, e)
	switch e.Action {
	case Create:
		h.IsRequired = sqltree.IsNotNullColumn(e.Node.GetColumnDef())
		h.HasDefault = sqltree.HasAutomaticValue(e.Node.GetColumnDef())
	case Drop:
		h.IsDropped = true
	case Rename:
		h.Name = newName
	case SetNotNull, DropNotNull:
		h.IsRequired = e.Is(SetNotNull)
	case SetDefault, DropDefault:
		if !e.IsOptional { // DROP IDENTITY IF EXISTS leaves an ordinary default
			h.HasDefault = e.Is(SetDefault)
			wasIdentity := e.Command.GetSubtype() == pg.AlterTableType_AT_DropIdentity // which stays NOT NULL
			h.IsRequired = h.IsRequired || wasIdentity
		}
	}
}

// Find returns the object that has a name now, or nil if the effects have not met it.
func (t Tracker) Find(name string) *History {
	h, _ := ops.Find(t, func(h *History) bool { return h.Name == name && !h.IsDropped })
	return h
}

// FindOrAdd takes an object that the effects have not met for one that has existed before them.
func (t *Tracker) FindOrAdd(name string) *History {
	if h := t.Find(name); h != nil {
		return h
	}

	*t = append(*t, &History{OldName: name, Name: name})
	return (*t)[len(*t)-1]
}

// FindOld returns the object that had a name before the effects, or nil if they have not met it.
func (t Tracker) FindOld(name string) *History {
	h, _ := ops.Find(t, func(h *History) bool { return h.OldName == name })
	return h
}

// IsNew reports whether the table or the column of an effect is certainly one that earlier effects have created.
// After IF NOT EXISTS, it may have existed with its values.
func (t Tracker) IsNew(e Effect) bool {
	table := t.Find(e.TableKey())
	if table == nil {
		return false
	}
	return table.IsCertainlyNew() || (e.Object == Column && table.Columns.Find(e.Name).IsCertainlyNew())
}

// IsCertainlyNew reports whether an effect without IF NOT EXISTS has created the object. h may be nil.
func (h *History) IsCertainlyNew() bool {
	creation, isCreated := h.FindLast(Create)
	return isCreated && !creation.IsOptional
}

// FindLast returns the last effect with one of the actions. h may be nil.
func (h *History) FindLast(actions ...Action) (_ Effect, isFound bool) {
	if h != nil {
		for _, e := range slices.Backward(h.Effects) {
			if e.Is(actions...) {
				return e, true
			}
		}
	}
	return Effect{}, false
}
