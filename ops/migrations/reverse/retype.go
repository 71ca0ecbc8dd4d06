package reverse

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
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

	before      *object
	typeAfter   string
	isEnumAfter bool
	// returnsAsText is for an enum that may lack the file's values. It follows the saved values.
	returnsAsText bool
	keepsValues   bool // the file has only cast them
	lacksCast     bool // the file has computed them, and PostgreSQL has no cast back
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

	retyped := file.Before.list(isRetyped)
	if len(retyped) == 0 {
		return nil, nil
	}

	writes := readWrites(file)
	for _, before := range retyped {
		after := later[before.ID]
		column := RetypedColumn{
			Table:   after.nameTable(),
			Column:  after.Name,
			IsArray: before.Facts.IsArray,
			before:  before,

			typeAfter:   after.Facts.Type,
			isEnumAfter: file.After.findEnum(after) != nil,
		}
		column.keepsValues = writes.onlyCasts(before, after)

		if enum := file.Before.findEnum(before); enum != nil {
			_, labels, _ := strings.Cut(enum.CreateSQL, " AS ENUM (")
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
		column.lacksCast = !column.keepsValues && column.Cast == buildTextCast(before.Facts.Type)
		all = append(all, column)
	}
	return all, nil
}

// findEnum returns the type of a column or of its elements, if that is an enum.
func (r Reading) findEnum(column *object) *object {
	for _, o := range r {
		if o.Kind == kindEnum && o.OID == column.Facts.ElementOID {
			return o
		}
	}
	return nil
}

// integerTypes refuse a value that does not fit, and never round one of each other.
var integerTypes = []string{"smallint", "integer", "bigint"}

// isLossless reports whether the cast back gives each old value, so that none needs saving.
func (r RetypedColumn) isLossless() bool {
	earlier := r.before.Facts.Type
	isInteger := slices.Contains(integerTypes, earlier)
	switch {
	case !r.keepsValues:
		return false
	case r.Labels != "":
		return r.typeAfter == "text" || r.isEnumAfter
	case r.typeAfter == "text":
		return isInteger || earlier == "uuid"
	}
	return isInteger && (slices.Contains(integerTypes, r.typeAfter) || r.typeAfter == "numeric")
}

// isOnlyCast reports whether lossless casts are all that rewrites a table.
func (r *Reverse) isOnlyCast(f fileWrites, names ...saved.TableName) bool {
	var casts []string
	for _, c := range ops.Filter(r.Retyped, func(c RetypedColumn) bool { return slices.Contains(names, c.Table) }) {
		if !c.isLossless() {
			return false
		}
		casts = append(casts, ops.UnquoteName(c.Column))
	}

	// A second cast of a column, or one to the same type, may have lost something on the way.
	var named []string
	for _, e := range f.all {
		if f.runsUnreadCode(e) || e.Is(effects.Truncate) {
			return false
		}
		if !e.Is(effects.Retype) || !isOfTable(e, names...) {
			continue
		}
		if castsThroughOtherType(e.Node.GetColumnDef()) {
			return false
		}
		named = append(named, e.Name)
	}
	return len(casts) > 0 && slices.Equal(slices.Sorted(slices.Values(named)), slices.Sorted(slices.Values(casts)))
}

// castsThroughOtherType is false if a USING names only the new type and text.
func castsThroughOtherType(column *pg.ColumnDef) bool {
	harmless := []string{"text", sqltree.TypeSQL(column.GetTypeName())}
	for cast := column.GetRawDefault().GetTypeCast(); cast != nil; cast = cast.GetArg().GetTypeCast() {
		if !slices.Contains(harmless, sqltree.TypeSQL(cast.GetTypeName())) {
			return true
		}
	}
	return false
}

// onlyCasts is false if a USING may have computed the column's values.
func (f fileWrites) onlyCasts(before, after *object) bool {
	return !slices.ContainsFunc(f.all, func(e effects.Effect) bool {
		isOfColumn := e.Name == ops.UnquoteName(before.Name) || e.Name == ops.UnquoteName(after.Name)
		computesValues := e.Is(effects.Retype) && !e.KeepsValues
		return computesValues && isOfColumn && isOfTable(e, before.nameTable(), after.nameTable())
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
		return buildTextCast(earlier), nil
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

func buildTextCast(earlier string) saved.Cast { return saved.Cast("{}::text::" + earlier) }

// replaceUncastColumns takes a column for dropped and added if nothing casts its computed values back.
func (r *Reverse) replaceUncastColumns() {
	for _, c := range ops.Filter(r.Retyped, func(c RetypedColumn) bool { return c.lacksCast }) {
		r.replacedIDs = append(r.replacedIDs, c.before.ID)
	}
	r.Retyped = ops.Filter(r.Retyped, func(c RetypedColumn) bool { return !c.lacksCast })
}

// withReplacedColumns returns the file as if it had dropped and added the columns of replaceUncastColumns.
func (r *Reverse) withReplacedColumns(file File) File {
	if len(r.replacedIDs) == 0 {
		return file
	}

	file.After = maps.Clone(file.After)
	for _, o := range file.After.list(func(o *object) bool { return slices.Contains(r.replacedIDs, o.ID) }) {
		successor := *o
		successor.ID += " replaced"
		file.After[o.Key] = &successor
	}
	return file
}

func (r *Reverse) findRetypedColumn(before *object) (_ RetypedColumn, isRetyped bool) {
	return ops.Find(r.Retyped, func(c RetypedColumn) bool { return c.before.Key == before.Key })
}

// buildAlterSQL uses the names from before the file. It takes the type, and the cast to it.
func (r RetypedColumn) buildAlterSQL(declaration string, cast saved.Cast) statement {
	const alterSQL = "ALTER TABLE %s ALTER COLUMN %s TYPE %s USING %s"
	name := r.before.Name
	return statement{SQL: fmt.Sprintf(alterSQL, r.before.Facts.Table, name, declaration, cast.Apply(name))}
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
