// Package safersql writes what to run instead of a dangerous statement. The SQL is complete: PostgreSQL of this version
// accepts it for this table, line by line and without the original statement. If there is no such SQL, the advice is a
// SQL comment. Read safersql.go first.
package safersql

import (
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// InLaterMigration separates statements that must not run in the same transaction as those above.
const InLaterMigration = "-- in a later migration, which blocks nothing:"

// leafPartitions returns the partitions that have rows themselves, or the table itself if it has no partitions.
func leafPartitions(f schema.Facts, key string) []string {
	if f.Tables[key].Kind != schema.PartitionedTable {
		return []string{key}
	}
	hasNoRows := func(partition string) bool {
		kind := f.Tables[partition].Kind
		return kind == schema.PartitionedTable || kind == schema.ForeignTable
	}
	return slices.DeleteFunc(slices.Clone(f.Tables[key].Partitions), hasNoRows)
}

// maxShownPartitions is the number of partitions for which the advice contains SQL.
const maxShownPartitions = 3

// firstLeafPartitionsSQL returns the SQL of write for the first partitions, and a comment with the number of the others.
func firstLeafPartitionsSQL(f schema.Facts, key string, write func(leaf string) string) []string {
	leaves := leafPartitions(f, key)
	lines := ops.Map(leaves[:min(len(leaves), maxShownPartitions)], write)
	if others := len(leaves) - maxShownPartitions; others > 0 {
		lines = append(lines, fmt.Sprintf("-- and the same for the other %d partitions", others))
	}
	return lines
}

// ConcurrentIndex returns the CREATE INDEX with CONCURRENTLY, so that others can write to the table meanwhile.
func ConcurrentIndex(n *pg.IndexStmt) string {
	c := proto.Clone(n).(*pg.IndexStmt)
	c.Concurrent = true
	return sqltree.Deparse(&pg.Node{Node: &pg.Node_IndexStmt{IndexStmt: c}}) + " -- in a file of its own"
}

// Index returns a CREATE INDEX that does not block writes. Since PostgreSQL has no CONCURRENTLY for partitioned tables,
// it builds their indexes one by one.
func Index(f schema.Facts, key string, n *pg.IndexStmt) string {
	if f.Tables[key].Kind != schema.PartitionedTable {
		return ConcurrentIndex(n)
	}
	return JoinLines(partitionedIndexSQL(f, key, schema.NewIndex(key, n).Name, n, maxShownPartitions)...)
}

// partitionedIndexSQL creates the index of a partitioned table without building it, then the indexes of the partitions, and
// attaches these. It writes the SQL for at most maxPartitions partitions.
func partitionedIndexSQL(f schema.Facts, key, name string, n *pg.IndexStmt, maxPartitions int) []string {
	parent := cloneIndexFor(n, key, name)
	parent.Relation.Inh = false // ON ONLY the partitioned table, which builds nothing
	lines := []string{sqltree.Deparse(&pg.Node{Node: &pg.Node_IndexStmt{IndexStmt: parent}})}
	count := 0
	schemaName, _ := schema.SplitKey(key)
	for _, partition := range f.Tables[key].Partitions {
		t := f.Tables[partition]
		if t.Parent != key || t.Kind == schema.ForeignTable {
			continue
		}
		count++
		if count > maxPartitions {
			continue
		}
		partitionSchema, table := schema.SplitKey(partition)
		partitionIndex := schema.GenerateObjectName(table, []string{name}, "idx")
		if t.Kind == schema.PartitionedTable {
			lines = append(lines, partitionedIndexSQL(f, partition, partitionIndex, n, 1)...)
		} else {
			lines = append(lines, ConcurrentIndex(cloneIndexFor(n, partition, partitionIndex)))
		}
		lines = append(lines, fmt.Sprintf("ALTER INDEX %s ATTACH PARTITION %s;",
			Relation(schema.RelationKey(schemaName, name)), Relation(schema.RelationKey(partitionSchema, partitionIndex))))
	}
	if others := count - maxPartitions; others > 0 {
		lines = append(lines, fmt.Sprintf("-- and the same for the other %d partitions of %s", others, Relation(key)))
	}
	return lines
}

func cloneIndexFor(n *pg.IndexStmt, key, name string) *pg.IndexStmt {
	c := proto.Clone(n).(*pg.IndexStmt)
	c.Relation, c.Idxname, c.Concurrent, c.IfNotExists = RangeVarOf(key), name, false, false
	return c
}

// Unique first builds the index without blocking writes, and then turns it into the constraint.
func Unique(f schema.Facts, key string, con *pg.Constraint) string {
	name := f.NewConstraintName(key, con)
	columns := sqltree.StringValues(con.GetKeys())
	var lines []string
	if con.GetContype() == pg.ConstrType_CONSTR_PRIMARY {
		for _, c := range columns {
			if !f.IsProvenNotNull(key, c) {
				lines = append(lines, NotNull(f, key, c))
			}
		}
	}
	if f.Tables[key].Kind != schema.PartitionedTable {
		return JoinLines(append(lines, createIndexThenConstraintSQL(f, key, name, con)...)...)
	}
	lines = append(lines, firstLeafPartitionsSQL(f, key, func(leaf string) string {
		_, table := schema.SplitKey(leaf)
		return JoinLines(createIndexThenConstraintSQL(f, leaf, schema.GenerateObjectName(table, []string{name}, "key"), con)...)
	})...)
	return JoinLines(append(lines, "-- then, without building anything:", addConstraintSQL(key, name, con))...)
}

func createIndexThenConstraintSQL(f schema.Facts, key, name string, con *pg.Constraint) []string {
	indexName := name
	if _, exists := f.Tables[key].Constraint(name); exists { // the new constraint replaces the existing one
		indexName = schema.GenerateObjectName(name, nil, "new")
	}
	element := func(column *pg.Node) *pg.Node {
		return &pg.Node{Node: &pg.Node_IndexElem{IndexElem: &pg.IndexElem{
			Name:          column.GetString_().GetSval(),
			Ordering:      pg.SortByDir_SORTBY_DEFAULT,
			NullsOrdering: pg.SortByNulls_SORTBY_NULLS_DEFAULT,
		}}}
	}
	index := &pg.IndexStmt{
		Idxname:              indexName,
		Relation:             RangeVarOf(key),
		AccessMethod:         "btree",
		Unique:               true,
		NullsNotDistinct:     con.GetNullsNotDistinct(),
		IndexParams:          ops.Map(con.GetKeys(), element),
		IndexIncludingParams: ops.Map(con.GetIncluding(), element),
	}
	kind := "UNIQUE"
	if con.GetContype() == pg.ConstrType_CONSTR_PRIMARY {
		kind = "PRIMARY KEY"
	}
	options := ""
	if con.GetDeferrable() {
		options += " DEFERRABLE"
	}
	if con.GetInitdeferred() {
		options += " INITIALLY DEFERRED"
	}
	return []string{
		ConcurrentIndex(index),
		AlterTable(key, "ADD CONSTRAINT %s %s USING INDEX %s%s", sqltree.QuoteIdentifier(name), kind, sqltree.QuoteIdentifier(indexName), options),
	}
}

func addConstraintSQL(key, name string, con *pg.Constraint) string {
	c := proto.Clone(con).(*pg.Constraint)
	c.Conname = name
	command := &pg.AlterTableCmd{
		Subtype: pg.AlterTableType_AT_AddConstraint,
		Def:     &pg.Node{Node: &pg.Node_Constraint{Constraint: c}},
	}
	return AlterCommand(key, command)
}

// AddThenValidateConstraint adds a CHECK or a foreign key as NOT VALID, and validates it in a later migration.
func AddThenValidateConstraint(key, name string, con *pg.Constraint) string {
	c := proto.Clone(con).(*pg.Constraint)
	c.SkipValidation, c.InitiallyValid = true, false
	return JoinLines(addConstraintSQL(key, name, c), InLaterMigration, AlterTable(key, "VALIDATE CONSTRAINT %s", sqltree.QuoteIdentifier(name)))
}

// ForeignKey adds a foreign key without blocking writes while PostgreSQL reads the rows. Before PostgreSQL 18, a
// partitioned table cannot have a foreign key that is NOT VALID. So its partitions get the foreign key first, and the
// partitioned table then takes over theirs.
func ForeignKey(f schema.Facts, key string, con *pg.Constraint) string {
	name := f.NewConstraintName(key, con)
	if f.Tables[key].Kind != schema.PartitionedTable || f.Version >= 18 {
		return AddThenValidateConstraint(key, name, con)
	}
	lines := firstLeafPartitionsSQL(f, key, func(leaf string) string { return AddThenValidateConstraint(leaf, name, con) })
	return JoinLines(append(lines, "-- then, without reading the rows again:", addConstraintSQL(key, name, con))...)
}

// NotNull first proves with a CHECK that the column has no NULL. Since PostgreSQL 12, SET NOT NULL then reads no rows.
func NotNull(f schema.Facts, key, column string) string {
	if f.Version > 0 && f.Version < 12 {
		return ""
	}
	_, table := schema.SplitKey(key)
	name := sqltree.QuoteIdentifier(schema.GenerateObjectName(table, []string{column}, "not_null"))
	return JoinLines(
		AlterTable(key, "ADD CONSTRAINT %s CHECK (%s IS NOT NULL) NOT VALID", name, sqltree.QuoteIdentifier(column)),
		InLaterMigration,
		AlterTable(key, "VALIDATE CONSTRAINT %s", name),
		"-- then, without reading the rows again:",
		AlterTable(key, "ALTER COLUMN %s SET NOT NULL", sqltree.QuoteIdentifier(column)),
		AlterTable(key, "DROP CONSTRAINT %s", name),
	)
}

// AddColumn adds a column without any work on the rows, and then adds its default and constraints one after the other.
func AddColumn(f schema.Facts, key string, c *pg.AlterTableCmd) string {
	d := proto.Clone(c.GetDef().GetColumnDef()).(*pg.ColumnDef)
	name := sqltree.QuoteIdentifier(d.GetColname())
	var nextSteps []string
	d.Constraints = slices.DeleteFunc(d.Constraints, func(n *pg.Node) bool {
		con := n.GetConstraint()
		switch con.GetContype() {
		case pg.ConstrType_CONSTR_DEFAULT:
			if schema.FirstVolatileFunction(con.GetRawExpr()) == "" && !f.IsConstrainedDomain(d.GetTypeName()) {
				return false
			}
			value := sqltree.ExpressionSQL(con.GetRawExpr())
			nextSteps = append(nextSteps, AlterTable(key, "ALTER COLUMN %s SET DEFAULT %s", name, value),
				"-- fill the existing rows with /db run, which uses batches")
		case pg.ConstrType_CONSTR_CHECK:
			nextSteps = append(nextSteps, AddThenValidateConstraint(key, f.NewConstraintName(key, con), con))
		case pg.ConstrType_CONSTR_UNIQUE, pg.ConstrType_CONSTR_PRIMARY:
			unique := sqltree.AsTableConstraint(con, d.GetColname())
			unique.Contype = pg.ConstrType_CONSTR_UNIQUE // a primary key is only possible once the column has values
			nextSteps = append(nextSteps, Unique(f, key, unique))
		case pg.ConstrType_CONSTR_IDENTITY:
			nextSteps = append(nextSteps, addSequenceSQL(key, d.GetColname()))
		case pg.ConstrType_CONSTR_GENERATED:
			nextSteps = append(nextSteps, "-- fill it with a trigger and in batches")
		default:
			return false
		}
		return true
	})
	if sqltree.IsSerial(d.GetTypeName()) {
		integerType := sqltree.SerialTypes[sqltree.UnqualifiedTypeName(d.GetTypeName())]
		d.TypeName = newTypeName(schema.SystemSchema, integerType)
		nextSteps = append(nextSteps, addSequenceSQL(key, d.GetColname()))
	}
	if domain := f.Domains[f.TypeKey(d.GetTypeName())]; domain.HasConstraints {
		d.TypeName = newTypeName(schema.SplitKey(domain.BaseType))
		nextSteps = append(nextSteps, "-- add the domain's constraints as a CHECK that is NOT VALID, and validate it in a later migration")
	}
	if sqltree.IsNotNullColumn(d) && !sqltree.HasAutomaticValue(d) {
		isNotNull := func(n *pg.Node) bool { return n.GetConstraint().GetContype() == pg.ConstrType_CONSTR_NOTNULL }
		d.Constraints = slices.DeleteFunc(d.Constraints, isNotNull)
		nextSteps = append(nextSteps, "-- when every row has a value: SET NOT NULL, in a later migration")
	}
	add := AlterCommand(key, &pg.AlterTableCmd{
		Subtype:   pg.AlterTableType_AT_AddColumn,
		MissingOk: c.GetMissingOk(),
		Def:       &pg.Node{Node: &pg.Node_ColumnDef{ColumnDef: d}},
	})
	return JoinLines(append([]string{add}, nextSteps...)...)
}

func newTypeName(schemaName, name string) *pg.TypeName {
	return &pg.TypeName{Names: []*pg.Node{pg.MakeStrNode(schemaName), pg.MakeStrNode(name)}, Typemod: -1}
}

// addSequenceSQL creates a sequence that gives numbers to new rows.
func addSequenceSQL(key, column string) string {
	schemaName, table := schema.SplitKey(key)
	sequence := Relation(schema.RelationKey(schemaName, schema.GenerateObjectName(table, []string{column}, "seq")))
	return JoinLines(
		"CREATE SEQUENCE "+sequence+" OWNED BY "+Relation(key)+"."+sqltree.QuoteIdentifier(column)+";",
		AlterTable(key, "ALTER COLUMN %s SET DEFAULT nextval('%s')", sqltree.QuoteIdentifier(column), strings.ReplaceAll(sequence, "'", "''")),
		"-- fill the existing rows with /db run, which uses batches",
	)
}

// TypeChange replaces a column by a new one with the other type.
func TypeChange(key, column string, newType *pg.TypeName) string {
	name, newName := sqltree.QuoteIdentifier(column), sqltree.QuoteIdentifier(column+"_new")
	return JoinLines(
		AlterTable(key, "ADD COLUMN %s %s", newName, sqltree.TypeSQL(newType)),
		"-- copy new values with a trigger, fill it in batches, and create its indexes and constraints; "+
			"finally, in one transaction:",
		AlterTable(key, "RENAME COLUMN %s TO %s", name, sqltree.QuoteIdentifier(column+"_old")),
		AlterTable(key, "RENAME COLUMN %s TO %s", newName, name),
	)
}

func Relation(key string) string {
	schemaName, name, hasSchema := strings.Cut(strings.TrimPrefix(key, "public."), ".")
	if !hasSchema {
		name = schemaName
		schemaName = ""
	}
	return sqltree.TableSQL(schemaName, name)
}

// Object returns an object as GRANT names it, for example "FUNCTION total(int4)".
func Object(key string) string {
	kind, name, arguments := schema.SplitObjectKey(key)
	return strings.TrimSpace(strings.ToUpper(kind) + " " + Relation(name) + arguments)
}

func AlterTable(table string, format string, args ...any) string {
	return "ALTER TABLE " + Relation(table) + " " + fmt.Sprintf(format, args...) + ";"
}

func JoinLines(all ...string) string { return strings.Join(all, "\n") }

func AlterCommand(table string, c *pg.AlterTableCmd) string {
	c.Behavior = pg.DropBehavior_DROP_RESTRICT
	return sqltree.Deparse(&pg.Node{Node: &pg.Node_AlterTableStmt{AlterTableStmt: &pg.AlterTableStmt{
		Relation: RangeVarOf(table),
		Cmds:     []*pg.Node{{Node: &pg.Node_AlterTableCmd{AlterTableCmd: c}}},
		Objtype:  pg.ObjectType_OBJECT_TABLE,
	}}})
}

// RangeVarOf returns the name of a table for a syntax tree, without the schema public.
func RangeVarOf(key string) *pg.RangeVar {
	schemaName, name := schema.SplitKey(key)
	if schemaName == "public" {
		schemaName = ""
	}
	return &pg.RangeVar{Schemaname: schemaName, Relname: name, Inh: true, Relpersistence: "p"}
}
