package summary

import (
	"cmp"
	"strings"

	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// track records an effect, and links its change to the histories of its object and its table.
func (c *collector) track(found *tableChange, e effects.Effect) {
	if e.IsOfRelation() && e.Is(effects.Create) { // its history begins here
		c.tables.Track(e)
	}
	if e.Table != nil {
		found.tableHistory = c.tables.FindOrAdd(e.TableKey())
	}

	switch {
	case e.WritesRows():
	case e.IsOfRelation():
		found.history = found.tableHistory
		if !e.Is(effects.Create) {
			c.tables.Track(e)
		}
	case e.Object == effects.Column && e.Table != nil:
		found.history = trackPart(&found.tableHistory.Columns, e)
		typeName := joinName(sqltree.StringValues(e.Node.GetColumnDef().GetTypeName().GetNames())...)
		found.castsToNewType = e.Is(effects.Retype) && e.KeepsValues && c.types.Find(typeName).IsCertainlyNew()
	case found.noun == "type" && e.Is(effects.Create, effects.Drop, effects.Rename) && !e.Cascades:
		e.Name = joinName(e.Schema, e.Name)
		e.NewName = joinName(cmp.Or(e.NewSchema, e.Schema), e.NewName)
		found.history = trackPart(&c.types, e)
	case e.IsOfIndexOrConstraint() && e.Name != "" && e.Is(effects.Create, effects.Drop):
		if e.Object == effects.Constraint { // its name is only unique within the table
			e.Name = e.TableKey() + "." + e.Name
		}
		found.history = trackPart(&c.rules, e)
	}
}

// trackPart records an effect on a column, an index, a constraint or a type, and returns its history.
func trackPart(parts *effects.Tracker, e effects.Effect) *effects.History {
	if e.Is(effects.Create) {
		parts.TrackColumn(e)
		return parts.FindOrAdd(e.Name)
	}

	history := parts.FindOrAdd(e.Name)
	parts.TrackColumn(e)
	return history
}

// listNetChanges leaves out what later statements have reversed, and gives a new object its last name.
func listNetChanges(changes []tableChange) (net []tableChange) {
	for _, c := range changes {
		h := c.history
		table := c.tableHistory
		isNew := h.IsCertainlyNew() || (h != nil && table.IsCertainlyNew())
		switch {
		case table.IsCertainlyNew() && table.IsDropped, isNew && h.IsDropped:
			continue
		case c.action == rename && h != nil && (isNew || h.Name == h.OldName):
			continue
		case c.noun == "column" && h != nil && isReversedOrPartOfColumn(c.action, h):
			continue
		case c.noun == "type" && h != nil && h.IsDropped && c.action == rename:
			continue
		case c.noun == "type" && h != nil && c.action != rename:
			c.name = cmp.Or(h.OldName, h.Name)
		case isNew && c.noun == "column":
			c.name = c.table + "." + h.Name
		case isNew && h == table:
			c.name = strings.TrimPrefix(h.Name, "public.")
		}
		net = append(net, c)
	}
	return net
}

// isReversedOrPartOfColumn reports whether a later action has the opposite effect, or this one completes a new column.
func isReversedOrPartOfColumn(a action, column *effects.History) bool {
	switch a {
	case require:
		return !column.IsRequired
	case allowNull:
		return column.IsRequired || column.IsCertainlyNew()
	case dropDefault:
		return column.HasDefault || column.IsCertainlyNew()
	case setDefault:
		return !column.HasDefault || column.IsCertainlyNew()
	}
	return false
}
