package sqltree

import (
	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"
)

// FindConstraint returns the first constraint of this kind in the definition of a column, or nil.
func FindConstraint(d *pg.ColumnDef, kind pg.ConstrType) *pg.Constraint {
	for _, c := range d.GetConstraints() {
		if c.GetConstraint().GetContype() == kind {
			return c.GetConstraint()
		}
	}
	return nil
}

func IsUniqueColumn(d *pg.ColumnDef) bool {
	return FindConstraint(d, pg.ConstrType_CONSTR_UNIQUE) != nil ||
		FindConstraint(d, pg.ConstrType_CONSTR_PRIMARY) != nil
}

func IsNotNullColumn(d *pg.ColumnDef) bool {
	return d.GetIsNotNull() ||
		FindConstraint(d, pg.ConstrType_CONSTR_NOTNULL) != nil ||
		FindConstraint(d, pg.ConstrType_CONSTR_PRIMARY) != nil
}

// HasAutomaticValue reports whether a new column gets values by itself. DEFAULT NULL does not count.
func HasAutomaticValue(d *pg.ColumnDef) bool {
	c := FindConstraint(d, pg.ConstrType_CONSTR_DEFAULT)
	if c != nil && !c.GetRawExpr().GetAConst().GetIsnull() {
		return true
	}
	return IsSerial(d.GetTypeName()) ||
		FindConstraint(d, pg.ConstrType_CONSTR_IDENTITY) != nil ||
		FindConstraint(d, pg.ConstrType_CONSTR_GENERATED) != nil
}

func IsSerial(t *pg.TypeName) bool { return SerialTypes[UnqualifiedTypeName(t)] != "" }

func AsTableConstraint(con *pg.Constraint, column string) *pg.Constraint {
	c := proto.Clone(con).(*pg.Constraint)
	if c.GetContype() == pg.ConstrType_CONSTR_FOREIGN {
		c.FkAttrs = []*pg.Node{pg.MakeStrNode(column)}
	} else {
		c.Keys = []*pg.Node{pg.MakeStrNode(column)}
	}
	return c
}

// SerialTypes are the actual types of serial columns.
var SerialTypes = map[string]string{
	"serial": "int4", "serial4": "int4", "bigserial": "int8", "serial8": "int8", "smallserial": "int2", "serial2": "int2",
}
