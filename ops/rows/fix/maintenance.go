package fix

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// FindIndexUndoStatement returns a TxFunc that stores in undoSQL the statement that undoes CREATE INDEX or DROP INDEX. The TxFunc returns an
// error if n is a GRANT or REVOKE that dbbot's role may not run.
func FindIndexUndoStatement(n *pg.Node, undoSQL *string) relation.TxFunc {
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
				sqltree.RangeVarSQL(created.GetRelation()), created.GetIdxname()).Scan(undoSQL, &exists)
			if err == nil && exists {
				err = &ops.Error{Message: "The index " + ops.PrintableName(created.GetIdxname()) + " already exists.", Hint: "See /db indexes."}
			}
			return err
		}
		if !dropped.GetConcurrent() || len(dropped.GetObjects()) != 1 {
			return nil
		}
		name := pgx.Identifier(sqltree.NameParts(dropped.GetObjects()[0]))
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
func checkRelationsExist(ctx context.Context, tx *pgx.Conn, n *pg.Node) error {
	if n.GetAlterSeqStmt().GetMissingOk() || n.GetAlterTableStmt().GetMissingOk() {
		return nil
	}

	var names []string
	sqltree.WalkMessages(n.ProtoReflect(), func(m protoreflect.Message) {
		switch m := m.Interface().(type) {
		case *pg.RangeVar:
			names = append(names, sqltree.RangeVarSQL(m))
		case *pg.FuncCall:
			if sqltree.UnqualifiedName(m.GetFuncname()) == "setval" && len(m.GetArgs()) > 0 {
				names = append(names, sqltree.StringConstant(m.GetArgs()[0]))
			}
		}
	})

	const missingSQL = "SELECT name FROM pg_catalog.unnest($1::text[]) name WHERE name <> '' AND pg_catalog.to_regclass(nullif(name, '')) IS NULL"
	missing, err := relation.QueryTexts(ctx, tx, missingSQL, names)
	if len(missing) == 0 {
		return err
	}
	return relation.MissingRelationError(ctx, tx, missing[0])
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
			tables = append(tables, sqltree.RangeVarSQL(object.GetRangeVar()))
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
func FindDropOfNewIndex(n *pg.Node, undoSQL *string) relation.TxFunc {
	return func(ctx context.Context, tx *pgx.Conn) error {
		return tx.QueryRow(ctx, `SELECT format('DROP INDEX CONCURRENTLY %I.%I', n.nspname, c.relname) FROM pg_catalog.pg_index i
			JOIN pg_catalog.pg_class c ON c.oid = i.indexrelid JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
			WHERE i.indrelid = pg_catalog.to_regclass($1) ORDER BY i.indexrelid DESC LIMIT 1`,
			sqltree.RangeVarSQL(n.GetIndexStmt().GetRelation())).Scan(undoSQL)
	}
}
