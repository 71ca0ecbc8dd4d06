package reverse

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// A column gets its earlier type by a cast of its present values. The saver applies the same cast, and saves the rows
// for which that does not give the old value. These then return like the rows of an UPDATE.

// RetypedColumn is a column to which the file has given another type. It has the names from after the file.
type RetypedColumn struct {
	Table  saved.TableName
	Column string
	Cast   saved.Cast
	Labels string `json:",omitempty"` // of the earlier type, as a list of SQL, if that is an enum

	IsArray bool `json:",omitempty"`

	before *object
	// returnsAsText is for an enum that may lack the file's values. It follows the saved values.
	returnsAsText bool
	keepsValues   bool // the file has only cast them
}

// changesType is false if only the name of the type has changed.
func changesType(before, after *object) bool {
	if before.Facts.ElementOID != after.Facts.ElementOID || before.Facts.IsArray != after.Facts.IsArray {
		return true
	}

	_, modifiers, _ := strings.Cut(before.Facts.Type, "(")
	_, modifiersAfter, _ := strings.Cut(after.Facts.Type, "(")
	return modifiers != modifiersAfter || findCollation(before) != findCollation(after)
}

func findCollation(column *object) string {
	_, collation, _ := strings.Cut(column.CreateSQL, " COLLATE ")
	return collation
}

// findDeclaration returns the type of a column with its collation.
func findDeclaration(column *object) string {
	_, declaration, _ := strings.Cut(column.CreateSQL, " ADD COLUMN "+column.Name+" ")
	return declaration
}

// listRetypedColumns asks a copy with the objects of file.After which casts exist.
func listRetypedColumns(ctx context.Context, conn *pgx.Conn, reset []string, file File) (all []RetypedColumn, _ error) {
	later := file.After.mapByID()
	isRetyped := func(o *object) bool {
		return o.Number > 0 && later[o.ID] != nil && later[o.ID].Facts.Table != "" && changesType(o, later[o.ID]) &&
			file.Before[o.Parent].Kind == kindTable
	}

	for _, before := range file.Before.list(isRetyped) {
		after := later[before.ID]
		column := RetypedColumn{
			Table:   after.nameTable(),
			Column:  after.Name,
			IsArray: before.Facts.IsArray,
			before:  before,
		}
		column.keepsValues = readWrites(file).onlyCasts(before, after)

		enums := file.Before.list(func(o *object) bool { return o.Kind == kindEnum && o.OID == before.Facts.ElementOID })
		if len(enums) > 0 {
			_, labels, _ := strings.Cut(enums[0].CreateSQL, " AS ENUM (")
			column.Labels = strings.TrimSuffix(labels, ")")
			column.Cast = "{}::text"
			column.returnsAsText = !column.keepsValues || slices.Contains(file.WrittenTables, before.OID)
			all = append(all, column)
			continue
		}

		var err error
		if column.Cast, err = chooseCast(ctx, conn, reset, before.Facts.Type, after.Facts.Type); err != nil {
			return nil, err
		}
		all = append(all, column)
	}
	return all, nil
}

// onlyCasts is false if a USING may have computed the column's values.
func (f fileWrites) onlyCasts(before, after *object) bool {
	return !slices.ContainsFunc(f.all, func(e effects.Effect) bool {
		isOfColumn := e.Name == ops.UnquoteName(before.Name) || e.Name == ops.UnquoteName(after.Name)
		return e.Is(effects.Retype) && !e.KeepsValues && isOfColumn && isOfTable(e, before.nameTable(), after.nameTable())
	})
}

// chooseCast prefers PostgreSQL's own cast. It names the time zone of the file, because the saver has another one.
func chooseCast(ctx context.Context, conn *pgx.Conn, reset []string, earlier, present string) (saved.Cast, error) {
	values, err := queryScript(ctx, conn, slices.Concat(reset, []string{
		"SELECT current_setting('TimeZone') AS zone",
		"SELECT NULL::" + present + "::" + earlier,
	}))
	switch {
	case err != nil && connect.SQLState(err) == "":
		return "", err
	case err != nil:
		return saved.Cast("{}::text::" + earlier), nil
	}

	isLocalTime := func(name string) bool { return name == "date" || strings.HasSuffix(name, " without time zone") }
	isMoment := func(name string) bool {
		return strings.HasPrefix(name, "timestamp") && strings.HasSuffix(name, " with time zone")
	}
	zoneSQL := " AT TIME ZONE " + ops.QuoteLiteral(values["zone"]) + ")::" + earlier
	switch {
	case isMoment(present) && isLocalTime(earlier):
		return saved.Cast("({}" + zoneSQL), nil
	case isMoment(earlier) && isLocalTime(present):
		return saved.Cast("({}::timestamp" + zoneSQL), nil
	}
	return saved.Cast("{}::" + earlier), nil
}

func (r *Reverse) findRetypedColumn(before *object) (_ RetypedColumn, isRetyped bool) {
	return ops.Find(r.Retyped, func(c RetypedColumn) bool { return c.before.Key == before.Key })
}

// buildAlterSQL uses the names from before the file. It takes the type, and the cast to it.
func (r RetypedColumn) buildAlterSQL(declaration string, cast saved.Cast) statement {
	const alterSQL = "ALTER TABLE %s ALTER COLUMN %s TYPE %s USING %s"
	return statement{SQL: fmt.Sprintf(alterSQL, r.before.Facts.Table, r.before.Name, declaration, cast.Apply(r.before.Name))}
}

// listRetypes returns the statements before and after the saved values. It skips inherited columns, and those that
// buildEnumReplacement casts.
func (g *generator) listRetypes(current Reading) (toText, first, last []statement) {
	for _, c := range g.reverse.Retyped {
		declaration := findDeclaration(c.before)
		cast := c.Cast
		if c.Labels != "" {
			cast += saved.Cast("::" + c.before.Facts.Type)
		}

		switch {
		case c.before.Kind != kindColumn:
		case c.returnsAsText:
			toText = append(toText, c.buildAlterSQL("text", c.Cast))
			last = append(last, c.buildAlterSQL(declaration, cast))
		case current.findSum(c.before.Key) != c.before.Sum:
			first = append(first, c.buildAlterSQL(declaration, cast))
		}
	}
	return toText, first, last
}

// returnsAsText reports whether a column, or the column of a default, gets its type after the saved values.
func (g *generator) returnsAsText(o *object) bool {
	return slices.ContainsFunc(g.reverse.Retyped, func(c RetypedColumn) bool {
		return c.returnsAsText && (o.Key == c.before.Key || (o.Kind == kindDefault && o.Parent == c.before.Key))
	})
}

// listDefaults returns the statements before and after the saved values. Each follows the type of its column.
func (g *generator) listDefaults(missing []*object, current, dropped Reading) (first, last []statement) {
	defaults := sortByKind(missing, []string{kindDefault})
	isFirst := func(o *object) bool { return !g.returnsAsText(o) }
	return listCreations(ops.Filter(defaults, isFirst), current, dropped),
		listCreations(ops.Filter(defaults, g.returnsAsText), current, dropped)
}

// listRetypedIDs returns the columns whose views, defaults and policies must go first, and their foreign keys.
func (g *generator) listRetypedIDs(current Reading) (ids []string) {
	for _, c := range g.reverse.Retyped {
		column := current[c.before.Key]
		if column == nil {
			continue
		}

		keys := current.list(func(o *object) bool {
			refers := o.Facts.TableOID == column.OID && slices.Contains(o.Facts.Numbers, column.Number)
			isTarget := o.Facts.ReferencedOID == column.OID && slices.Contains(o.Facts.ReferencedNumbers, column.Number)
			return o.Kind == kindForeignKey && (refers || isTarget)
		})
		ids = append(ids, column.ID)
		ids = append(ids, ops.Map(keys, func(o *object) string { return o.ID })...)
	}
	return ids
}

// listNarrowings returns the columns in which the earlier type would round or cut later values.
func (r *Reverse) listNarrowings(file File) (narrowings []Addition) {
	later := file.After.mapByID()
	for _, c := range r.Retyped {
		after := later[c.before.ID]
		usesZone := strings.Contains(string(c.Cast), " AT TIME ZONE ")
		if !c.keepsValues || c.Labels != "" || (usesZone && c.before.Facts.Type != "date") {
			continue
		}

		value := "t." + c.Column
		lossSQL := fmt.Sprintf("%s::%s::text IS DISTINCT FROM %s::text", c.Cast.Apply(value), after.Facts.Type, value)
		if usesZone {
			lossSQL = fmt.Sprintf("%s::time <> '00:00'", strings.TrimSuffix(c.Cast.Apply(value), "::date"))
		}
		narrowings = append(narrowings, Addition{Table: c.Table, Column: c.Column, IsUnwritten: true, LossSQL: lossSQL})
	}
	return narrowings
}

// findUnfitRowsSQL takes the column, its table, a condition and the cast. It notes the rows for which the cast fails.
const findUnfitRowsSQL = `DECLARE
	later record;
	unfit tid[] := '{}';
BEGIN
	FOR later IN SELECT t.ctid AS place, t.%s AS value FROM %s t WHERE %s LOOP
		BEGIN
			PERFORM %s;
		EXCEPTION WHEN data_exception OR integrity_constraint_violation THEN
			unfit := unfit || later.place;
		END;
	END LOOP;
	PERFORM set_config('dbbot.unfit', unfit::text, true);
END`

// countUnfitRows names the later values that the earlier type refuses.
func (c *counter) countUnfitRows(ctx context.Context, r *Reverse, rows saved.Rows, column RetypedColumn) saved.Count {
	found := saved.Count{Table: column.Table, Column: describeName(column.Column), Reason: saved.UnfitForType}
	conditionSQL := r.Snapshot.BuildIsLaterSQL("t") + " AND " + c.buildIsLaterSQL("t")
	if column.Labels == "" {
		findSQL := fmt.Sprintf(findUnfitRowsSQL, column.Column, column.Table, conditionSQL, column.Cast.Apply("later.value"))
		defer c.addSettings(saved.BuildBlockSQL(findSQL))()
		return c.NameLiveRows(ctx, found, column.Table, "t.ctid = ANY (current_setting('dbbot.unfit')::tid[])")
	}

	valuesSQL := "ARRAY[t." + column.Column + "::text]"
	if column.IsArray {
		valuesSQL = "t." + column.Column + "::text::text[]"
	}
	conditionSQL += fmt.Sprintf(" AND NOT array_remove(%s, NULL) <@ ARRAY[%s]::text[]", valuesSQL, column.Labels)
	if t, isSaved := ops.Find(r.Tables, func(t SavedTable) bool { return t.NameAfter == column.Table }); isSaved {
		conditionSQL += " AND NOT " + rows.BuildHasSavedValueSQL(t.Table, column.Column)
	}
	return c.NameLiveRows(ctx, found, column.Table, conditionSQL)
}
