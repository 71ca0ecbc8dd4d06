package safersql

import (
	"fmt"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Attach first proves with a CHECK that all rows are within the bounds. ATTACH PARTITION then reads no rows.
func Attach(f schema.Facts, parent, child string, c *pg.AlterTableCmd) string {
	attach := AlterCommand(parent, proto.Clone(c).(*pg.AlterTableCmd))
	isWithinBounds := PartitionBounds(f, parent, c.GetDef().GetPartitionCmd().GetBound())
	if isWithinBounds == "" {
		return "-- first prove the bounds with a CHECK on " + Relation(child) + " that is added NOT VALID and validated"
	}
	_, table := schema.SplitKey(child)
	name := sqltree.QuoteIdentifier(schema.GenerateObjectName(table, nil, "bounds"))
	return JoinLines(
		AlterTable(child, "ADD CONSTRAINT %s CHECK (%s) NOT VALID", name, isWithinBounds),
		InLaterMigration,
		AlterTable(child, "VALIDATE CONSTRAINT %s", name),
		"-- then, without reading the rows again:",
		attach,
		AlterTable(child, "DROP CONSTRAINT %s", name),
	)
}

// PartitionBounds returns the condition for rows of a partition. It returns "" for a hash or default partition, for a key with
// several columns or an expression, and for a list with NULL.
func PartitionBounds(f schema.Facts, parent string, b *pg.PartitionBoundSpec) string {
	key := f.Tables[parent].PartitionKey
	if len(key) != 1 || key[0] == "" || b.GetIsDefault() {
		return ""
	}
	name := sqltree.QuoteIdentifier(key[0])
	conditions := []string{name + " IS NOT NULL"}
	switch b.GetStrategy() {
	case "l":
		var values []string
		for _, v := range b.GetListdatums() {
			if v.GetAConst().GetIsnull() {
				return ""
			}
			values = append(values, sqltree.ExpressionSQL(v))
		}
		conditions = append(conditions, name+" IN ("+strings.Join(values, ", ")+")")
	case "r":
		if v := b.GetLowerdatums()[0]; v.GetColumnRef() == nil { // otherwise MINVALUE
			conditions = append(conditions, name+" >= "+sqltree.ExpressionSQL(v))
		}
		if v := b.GetUpperdatums()[0]; v.GetColumnRef() == nil { // otherwise MAXVALUE
			conditions = append(conditions, name+" < "+sqltree.ExpressionSQL(v))
		}
	default:
		return ""
	}
	return strings.Join(conditions, " AND ")
}

// CreatePartition creates the table first and attaches it then, which does not block the partitioned table.
func CreatePartition(parent, partition string, n *pg.CreateStmt) string {
	if n.GetPartspec() != nil || len(n.GetTableElts()) > 0 {
		return "-- create the table alone, and then attach it"
	}
	definition := &pg.PartitionCmd{Name: RangeVarOf(partition), Bound: n.GetPartbound()}
	attach := &pg.AlterTableCmd{
		Subtype: pg.AlterTableType_AT_AttachPartition,
		Def:     &pg.Node{Node: &pg.Node_PartitionCmd{PartitionCmd: definition}},
	}
	return JoinLines(
		fmt.Sprintf("CREATE TABLE %s (LIKE %s INCLUDING ALL EXCLUDING IDENTITY);", Relation(partition), Relation(parent)),
		AlterCommand(parent, attach),
	)
}
