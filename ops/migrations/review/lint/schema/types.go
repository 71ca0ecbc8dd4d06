package schema

import (
	"slices"
	"strconv"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

const SystemSchema = "pg_catalog"

// TypeChange is the effect of ALTER COLUMN TYPE on a table.
type TypeChange struct {
	RewritesRows   bool     // PostgreSQL rewrites all rows and indexes
	RebuiltIndexes []string // indexes that PostgreSQL rebuilds if it does not rewrite the rows
}

// PredictTypeChange predicts the effect of a new column type. PostgreSQL decides by the casts in its catalogue, the new length
// and the order of the indexes. If the facts do not show that the rows can stay, PredictTypeChange expects a rewrite.
func (f Facts) PredictTypeChange(key string, c *pg.AlterTableCmd) TypeChange {
	d := c.GetDef().GetColumnDef()
	newType := d.GetTypeName()
	column, known := f.Tables[key].Column(c.GetName())
	if !known || UsingChangesValues(d.GetRawDefault(), c.GetName(), newType) {
		return TypeChange{RewritesRows: true}
	}
	oldWritten := parseWrittenType(column.Type)
	from, to := f.StoredTypes(column, newType)
	sameBytes, sameOrder := f.isBinaryCompatible(from, to)
	hasSameModifiers := slices.Equal(oldWritten.modifiers, writtenTypeOf(newType).modifiers)
	if column.ResolveTypeKey() == f.TypeKey(newType) && hasSameModifiers {
		sameBytes, sameOrder = true, true
	}
	if !sameBytes {
		return TypeChange{RewritesRows: true}
	}
	var change TypeChange
	collation := sqltree.UnqualifiedName(d.GetCollClause().GetCollname())
	orderChanges := !sameOrder || collation != column.Collation
	for _, i := range f.Tables[key].Indexes {
		isSortedByColumn := slices.Contains(i.TypeOrderedColumns, c.GetName())
		if slices.Contains(i.ExpressionColumns, c.GetName()) || isSortedByColumn && orderChanges {
			change.RebuiltIndexes = append(change.RebuiltIndexes, i.Name)
		}
	}
	return change
}

// StoredType is a type as PostgreSQL stores its values. A domain has the type on which it is based.
type StoredType struct {
	Key            string // for example "pg_catalog.varchar"
	Modifiers      []string
	IsArray        bool
	ignoresLength  bool // the type is a domain, and PostgreSQL does not consider its length
	hasConstraints bool // the type is a domain with constraints that PostgreSQL checks for every row
}

func (f Facts) StoredTypes(c Column, newType *pg.TypeName) (from, to StoredType) {
	return f.ResolveColumnType(c), f.resolveTargetType(newType)
}

func (f Facts) ResolveColumnType(c Column) StoredType {
	return f.resolveStoredType(c.ResolveTypeKey(), parseWrittenType(c.Type))
}

func (f Facts) resolveStoredType(key string, written writtenType) StoredType {
	isArray := strings.HasSuffix(written.name, "[]")
	if d, isDomain := f.Domains[key]; isDomain && !isArray {
		return StoredType{
			Key:            d.BaseType,
			Modifiers:      parseWrittenType(d.Type).modifiers,
			ignoresLength:  true,
			hasConstraints: d.HasConstraints,
		}
	}
	return StoredType{Key: key, Modifiers: written.modifiers, IsArray: isArray}
}

// resolveTargetType returns the new type that a statement names. In contrast to the old type, the length of a domain counts here.
func (f Facts) resolveTargetType(t *pg.TypeName) StoredType {
	s := f.resolveStoredType(f.TypeKey(t), writtenTypeOf(t))
	s.ignoresLength = false
	return s
}

// TypeKey returns the key of the type that a statement names. Without a schema, a type that the facts do not know is one of
// PostgreSQL's own.
func (f Facts) TypeKey(t *pg.TypeName) string {
	n := nameFromParts(sqltree.StringValues(t.GetNames()))
	if n.Name == "" || n.Schema != "" {
		return f.resolveRelationKey(n.Schema, n.Name)
	}
	for _, schema := range slices.Concat(f.SearchPath, []string{f.creationSchema()}) {
		if key := RelationKey(schema, n.Name); f.isKnownType(key) {
			return key
		}
	}
	return RelationKey(SystemSchema, n.Name)
}

func (f Facts) isKnownType(key string) bool {
	for columnType, coercibleTypes := range f.BinaryCoercible {
		if _, isTarget := coercibleTypes[key]; isTarget || columnType == key {
			return true
		}
	}
	_, isDomain := f.Domains[key]
	return isDomain
}

// HasType reports whether a column has the type that a statement names, with any length.
func (f Facts) HasType(c Column, t *pg.TypeName) bool {
	if len(t.GetArrayBounds()) == 0 {
		return c.ResolveTypeKey() == f.TypeKey(t) && !strings.HasSuffix(c.Type, "[]")
	}

	_, name := SplitKey(c.ResolveTypeKey()) // the catalogue calls the array of text _text
	return strings.HasSuffix(c.Type, "[]") && strings.TrimPrefix(name, "_") == sqltree.UnqualifiedName(t.GetNames())
}

// ResolveTypeKey returns TypeKey or, if that is empty, the key of PostgreSQL's own type with this name.
func (c Column) ResolveTypeKey() string {
	if c.TypeKey != "" {
		return c.TypeKey
	}
	name := strings.TrimSuffix(parseWrittenType(c.Type).name, "[]")
	for short, long := range typeAliases {
		if long == name {
			return RelationKey(SystemSchema, short)
		}
	}
	return RelationKey(SystemSchema, name)
}

// isBinaryCompatible reports whether the stored values can stay as they are and all fit into the new type, and whether indexes keep
// their order.
func (f Facts) isBinaryCompatible(from, to StoredType) (sameBytes, sameOrder bool) {
	const timestamp, timestamptz = SystemSchema + ".timestamp", SystemSchema + ".timestamptz"
	changesTimeZone := from.Key == timestamp && to.Key == timestamptz || from.Key == timestamptz && to.Key == timestamp
	switch {
	case to.hasConstraints:
		return false, false
	case from.IsArray || to.IsArray: // an array must have exactly the same type
		isSameArray := from.IsArray == to.IsArray && from.Key == to.Key
		return isSameArray && slices.Equal(from.Modifiers, to.Modifiers), true
	case from.Key == to.Key:
		return FitsLengthAndPrecision(from, to), true
	case f.UTC && changesTimeZone:
		return FitsLengthAndPrecision(StoredType{Key: to.Key}, to), false // PostgreSQL applies the new precision again
	}
	sameOrder, sameBytes = f.BinaryCoercible[from.Key][to.Key]
	return sameBytes && len(to.Modifiers) == 0, sameOrder
}

func FitsLengthAndPrecision(from, to StoredType) bool {
	switch {
	case len(to.Modifiers) == 0:
		return true
	case slices.Contains(timeTypes, from.Key) && to.Modifiers[0] == "6": // the highest precision
		return true
	case from.ignoresLength || len(from.Modifiers) == 0:
		return false
	case slices.Equal(from.Modifiers, to.Modifiers):
		return true
	case from.Key == SystemSchema+".bpchar" || from.Key == SystemSchema+".bit": // PostgreSQL pads these values to their length
		return false
	}
	oldLength, _ := strconv.Atoi(from.Modifiers[0])
	newLength, _ := strconv.Atoi(to.Modifiers[0])
	return newLength >= oldLength && NumericScale(from.Modifiers) == NumericScale(to.Modifiers)
}

var timeTypes = []string{SystemSchema + ".timestamp", SystemSchema + ".timestamptz", SystemSchema + ".time", SystemSchema + ".timetz"}

// NumericScale returns the number of digits after the point, from the modifiers of numeric.
func NumericScale(modifiers []string) int {
	if len(modifiers) < 2 {
		return 0
	}
	scale, _ := strconv.Atoi(modifiers[1]) // PostgreSQL refuses anything but a number
	return scale
}

// UsingChangesValues reports whether the USING clause may change values. A clause that only names the column, or casts it to the new
// type, changes nothing.
func UsingChangesValues(using *pg.Node, column string, to *pg.TypeName) bool {
	if using == nil {
		return false
	}
	if cast := using.GetTypeCast(); cast != nil && sqltree.UnqualifiedTypeName(cast.GetTypeName()) == sqltree.UnqualifiedTypeName(to) {
		using = cast.GetArg()
	}
	return sqltree.UnqualifiedName(using.GetColumnRef().GetFields()) != column
}

// writtenType is the name of a type and its modifiers, as PostgreSQL writes them: "character varying" and "20".
type writtenType struct {
	name      string
	modifiers []string
}

// typePattern matches the name, the modifiers, the time zone and the brackets of an array.
var typePattern = lazyregexp.New(`^([a-z0-9_" ]+?)\s*(?:\(([0-9, -]+)\))?( with(?:out)? time zone)?(\[\])?$`)

func parseWrittenType(text string) writtenType {
	match := typePattern.FindStringSubmatch(text)
	if match == nil {
		return writtenType{name: text}
	}
	written := writtenType{name: match[1] + match[3]}
	if fullName, isAlias := typeAliases[written.name]; isAlias {
		written.name = fullName
	}
	written.name += match[4]
	if match[2] != "" {
		written.modifiers = strings.Split(strings.ReplaceAll(match[2], " ", ""), ",")
	}
	return written
}

var typeAliases = map[string]string{
	"varchar": "character varying", "bpchar": "character", "int4": "integer", "int8": "bigint", "int2": "smallint", "bool": "boolean",
	"float8": "double precision", "float4": "real", "timestamp": "timestamp without time zone", "timestamptz": "timestamp with time zone",
	"time": "time without time zone", "timetz": "time with time zone", "varbit": "bit varying",
}

func writtenTypeOf(t *pg.TypeName) writtenType {
	written := parseWrittenType(sqltree.UnqualifiedTypeName(t))
	for _, m := range t.GetTypmods() {
		written.modifiers = append(written.modifiers, numberText(m.GetAConst()))
	}
	if len(t.GetArrayBounds()) > 0 {
		written.name += "[]"
	}
	return written
}

// IsWiderInteger reports whether the type holds larger whole numbers than the sequence of a serial column.
func IsWiderInteger(t *pg.TypeName, serial Column) bool {
	name := writtenTypeOf(t).name
	return name == "bigint" || name == "numeric" || name == "integer" && serial.Type == "smallint"
}

func numberText(c *pg.A_Const) string {
	if c.GetIval() != nil {
		return strconv.Itoa(int(c.GetIval().GetIval()))
	}
	return c.GetFval().GetFval()
}

// CastsAutomatically reports whether PostgreSQL can change the type of a column without USING. It converts every type to text.
func (f Facts) CastsAutomatically(c Column, t *pg.TypeName) bool {
	from, to := f.StoredTypes(c, t)
	casts, known := f.Casts[from.Key]
	isUnknown := f.Casts == nil || !known && c.TypeKey == ""
	if isUnknown || from.IsArray || to.IsArray || from.Key == to.Key {
		return true
	}
	isText := slices.Contains([]string{"text", "varchar", "bpchar", "name"}, strings.TrimPrefix(to.Key, SystemSchema+"."))
	return isText || slices.Contains(casts, to.Key)
}
