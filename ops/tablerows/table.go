// Package tablerows counts the rows that an INSERT, UPDATE or DELETE affects, saves them in the same database before
// the change, and restores them. Start with statement.go; undo.go restores rows, and copy.go fetches missing rows from
// a copy.
package tablerows

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/sqltree"
)

//go:embed table.sql
var describeTableSQL string

// table has what dbbot needs to find the rows of a table again and to write them.
type table struct {
	Name          string // with its schema, quoted
	Kind          string
	HasInheritors bool `json:"Inherited"` // tables that are not partitions inherit from it
	Columns       []column
	KeyColumns    []string `json:"Key"`
	Triggers      []string
	ForeignKeys   []foreignKey
	Cascades      []cascade
}

// column is a column that dbbot can write. Generated columns are left out, because they follow from the others.
type column struct {
	Name, Type      string
	AlwaysGenerated bool `json:"Fixed"` // only an INSERT can set this identity column

	convertTo string // the type of the live column, if a copy has another one
}

// cascade is a foreign key to the table, and what it does when rows are deleted.
type cascade struct {
	Table             uint32 // the referring table
	Name              string // its name
	DeletesRows       bool   `json:"Deletes"` // otherwise PostgreSQL sets the referring columns
	BlocksDelete      bool   `json:"Stops"`   // PostgreSQL refuses to delete rows that are still referred to
	Columns           []string
	ReferencedColumns []string `json:"To"`
	ClearedValuesSQL  []string `json:"Cleared"` // what each column gets if PostgreSQL sets it
}

func (c cascade) clearsReferences() bool { return !c.DeletesRows && !c.BlocksDelete }

// foreignKey is a reference from the table to another table, or to itself.
type foreignKey struct {
	Parent            string
	CanReadParent     bool // the role sees all rows of Parent
	Columns           []string
	ReferencedColumns []string `json:"To"`
}

func (t table) refersTo(other table) bool {
	return t.Name != other.Name && slices.ContainsFunc(t.ForeignKeys, func(f foreignKey) bool { return f.Parent == other.Name })
}

func (t table) hasColumns(names []string) bool {
	return len(t.columnNames(func(c column) bool { return slices.Contains(names, c.Name) })) == len(names)
}

// readRestorableTable reads the definition of a table. It returns an *ops.Error if dbbot could not restore the table's rows.
func readRestorableTable(ctx context.Context, tx *pgx.Conn, oid uint32) (t table, err error) {
	var description []byte
	if err := tx.QueryRow(ctx, describeTableSQL, int64(oid)).Scan(&description); err != nil {
		return t, err
	}
	if err := json.Unmarshal(description, &t); err != nil {
		return t, fmt.Errorf("what the catalogue says: %w", err)
	}
	reason := ""
	switch {
	case t.Kind != "r" && t.Kind != "p":
		reason = "is not a table of this database"
	case t.HasInheritors:
		reason = "has tables that inherit from it"
	case len(t.KeyColumns) == 0:
		reason = "has no primary key"
	default:
		return t, nil
	}
	return t, &ops.Error{
		Message: ops.PrintableName(t.Name) + " " + reason + ", so dbbot could not restore its rows.", Hint: "Write a migration for it.",
	}
}

func joinWithCommas(names []string, format func(string) string) string {
	parts := make([]string, len(names))
	for i, name := range names {
		parts[i] = format(name)
	}
	return strings.Join(parts, ", ")
}

func rowColumnSQL(name string) string { return "t." + connect.QuoteIdent(name) }

// columnsJSONSQL returns SQL for a JSON object with columns of the row t. PostgreSQL converts each value to text, and can read that text
// again.
func (t table) columnsJSONSQL(names []string) string {
	values := joinWithCommas(names, func(name string) string {
		i := slices.IndexFunc(t.Columns, func(c column) bool { return c.Name == name && c.convertTo != "" })
		if i >= 0 {
			return rowColumnSQL(name) + "::" + t.Columns[i].convertTo + "::text"
		}
		return rowColumnSQL(name) + "::text"
	})
	return "pg_catalog.jsonb_object(ARRAY[" + joinWithCommas(names, ops.QuoteLiteral) + "]::text[], ARRAY[" + values + "])"
}

func (t table) keyJSONSQL() string { return t.columnsJSONSQL(t.KeyColumns) }

// rowJSONSQL returns SQL for a JSON object with all columns of the row t.
func (t table) rowJSONSQL() string {
	return t.columnsJSONSQL(t.columnNames(func(column) bool { return true }))
}

func (t table) columnNames(filter func(column) bool) (names []string) {
	for _, c := range t.Columns {
		if filter(c) {
			names = append(names, c.Name)
		}
	}
	return names
}

// storedValueSQL returns SQL for one column of the saved row k, with the column's type. field is key, was or became.
func (t table) storedValueSQL(field, name string) string {
	for _, c := range t.Columns {
		if c.Name == name {
			return "(k." + field + "->>" + ops.QuoteLiteral(name) + ")::" + c.Type
		}
	}
	return "NULL"
}

// matchesStoredRowSQL returns a condition: t is the row that k has saved. PostgreSQL can use the primary key's index for it.
func (t table) matchesStoredRowSQL() string {
	conditions := make([]string, len(t.KeyColumns))
	for i, name := range t.KeyColumns {
		conditions[i] = "t." + connect.QuoteIdent(name) + " = " + t.storedValueSQL("key", name)
	}
	return "k.relation = " + ops.QuoteLiteral(t.Name) + " AND " + strings.Join(conditions, " AND ")
}

// FindIndexUndoStatement returns a TxFunc that stores in undoSQL the statement that undoes CREATE INDEX or DROP INDEX. The TxFunc returns an
// error if n is a GRANT or REVOKE that dbbot's role may not run.
func FindIndexUndoStatement(n *pg.Node, undoSQL *string) TxFunc {
	return func(ctx context.Context, tx *pgx.Conn) error {
		if err := checkRelationsExist(ctx, tx, n); err != nil {
			return err
		}
		if err := checkCanGrant(ctx, tx, n); err != nil {
			return err
		}
		created, dropped := n.GetIndexStmt(), n.GetDropStmt()
		if created.GetIdxname() != "" {
			var exists bool
			err := tx.QueryRow(ctx, `SELECT format('DROP INDEX CONCURRENTLY %I.%I', n.nspname, $2::text),
					EXISTS (SELECT FROM pg_catalog.pg_class WHERE relname = $2 AND relnamespace = n.oid)
				FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = pg_catalog.to_regclass($1)`,
				quoteRelationName(created.GetRelation()), created.GetIdxname()).Scan(undoSQL, &exists)
			if err == nil && exists {
				err = &ops.Error{Message: "The index " + ops.PrintableName(created.GetIdxname()) + " already exists.", Hint: "See /db indexes."}
			}
			return err
		}
		if !dropped.GetConcurrent() || len(dropped.GetObjects()) != 1 {
			return nil
		}
		var name pgx.Identifier
		for _, part := range dropped.GetObjects()[0].GetList().GetItems() {
			name = append(name, part.GetString_().GetSval())
		}
		var definition *string
		err := tx.QueryRow(ctx, "SELECT pg_catalog.pg_get_indexdef(pg_catalog.to_regclass($1)::oid)", name.Sanitize()).Scan(&definition)
		if err == nil && definition == nil {
			err = &ops.Error{Message: "There is no index " + ops.PrintableName(name.Sanitize()) + ".", Hint: "See /db indexes."}
		}
		if err == nil {
			*undoSQL = strings.Replace(*definition, " INDEX ", " INDEX CONCURRENTLY ", 1)
		}
		return err
	}
}

// checkRelationsExist returns an error if a table, index or sequence of the statement is missing, so that nobody approves a statement that
// PostgreSQL refuses.
func checkRelationsExist(ctx context.Context, tx *pgx.Conn, n *pg.Node) (err error) {
	if n.GetAlterSeqStmt().GetMissingOk() || n.GetAlterTableStmt().GetMissingOk() {
		return nil
	}
	check := func(name, unqualifiedName string) {
		if err == nil {
			err = checkRelationExists(ctx, tx, name, unqualifiedName)
		}
	}
	sqltree.WalkMessages(n.ProtoReflect(), func(m protoreflect.Message) {
		switch m := m.Interface().(type) {
		case *pg.RangeVar:
			check(quoteRelationName(m), m.GetRelname())
		case *pg.FuncCall:
			name := ""
			if sqltree.UnqualifiedName(m.GetFuncname()) == "setval" && len(m.GetArgs()) > 0 {
				name = sqltree.StringConstant(m.GetArgs()[0])
			}
			if name != "" {
				check(name, name)
			}
		}
	})
	return err
}

// checkCanGrant returns an error if dbbot's role may not grant or revoke these roles or rights on tables, so that nobody approves a
// statement that PostgreSQL refuses.
func checkCanGrant(ctx context.Context, tx *pgx.Conn, n *pg.Node) error {
	var roles, tables []string
	for _, role := range n.GetGrantRoleStmt().GetGrantedRoles() {
		roles = append(roles, role.GetAccessPriv().GetPrivName())
	}
	grant := n.GetGrantStmt()
	if grant.GetObjtype() == pg.ObjectType_OBJECT_TABLE && grant.GetTargtype() == pg.GrantTargetType_ACL_TARGET_OBJECT {
		for _, object := range grant.GetObjects() {
			tables = append(tables, quoteRelationName(object.GetRangeVar()))
		}
	}
	if len(roles)+len(tables) == 0 {
		return nil
	}
	var canGrant bool
	const canGrantSQL = `SELECT rolsuper OR NOT EXISTS (SELECT FROM pg_catalog.pg_roles given
				WHERE given.rolname = ANY ($1::text[]) AND NOT pg_catalog.pg_has_role(given.oid, 'MEMBER WITH ADMIN OPTION')
				AND NOT (own.rolcreaterole AND pg_catalog.current_setting('server_version_num')::int < 160000))
			AND NOT EXISTS (SELECT FROM unnest($2::text[]) name
				WHERE NOT pg_catalog.has_table_privilege(pg_catalog.to_regclass(name),
					'SELECT WITH GRANT OPTION, INSERT WITH GRANT OPTION, UPDATE WITH GRANT OPTION, DELETE WITH GRANT OPTION'))
		FROM pg_catalog.pg_roles own WHERE rolname = current_user`
	err := tx.QueryRow(ctx, canGrantSQL, append([]string{}, roles...), append([]string{}, tables...)).Scan(&canGrant)
	if err == nil && !canGrant {
		err = &ops.Error{
			Message: "dbbot's role for migrations may not grant or revoke this.",
			Hint:    "Run it in psql as the owner or a superuser.",
		}
	}
	return err
}

// FindDropOfNewIndex returns a TxFunc that stores in undoSQL the statement that drops a new index. It is for a CREATE INDEX without a name,
// where PostgreSQL chooses the name, and must run afterwards: the new index is the newest of its table.
func FindDropOfNewIndex(n *pg.Node, undoSQL *string) TxFunc {
	return func(ctx context.Context, tx *pgx.Conn) error {
		return tx.QueryRow(ctx, `SELECT format('DROP INDEX CONCURRENTLY %I.%I', n.nspname, c.relname) FROM pg_catalog.pg_index i
			JOIN pg_catalog.pg_class c ON c.oid = i.indexrelid JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
			WHERE i.indrelid = pg_catalog.to_regclass($1) ORDER BY i.indexrelid DESC LIMIT 1`, quoteRelationName(n.GetIndexStmt().GetRelation())).Scan(undoSQL)
	}
}
