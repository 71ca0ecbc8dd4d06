package safersql

import (
	"fmt"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

func Relation(key string) string {
	schemaName, name, hasSchema := strings.Cut(strings.TrimPrefix(key, "public."), ".")
	if !hasSchema {
		schemaName, name = "", schemaName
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
		Relation: RangeVarOf(table), Cmds: []*pg.Node{{Node: &pg.Node_AlterTableCmd{AlterTableCmd: c}}}, Objtype: pg.ObjectType_OBJECT_TABLE,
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
