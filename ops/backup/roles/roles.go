// Package roles restores the roles of a backup on another server: logins, passwords, settings and memberships. Unlike the script of
// pg_dumpall, it never changes a role that the server has of its own, such as its superuser. Read roles.go first.
package roles

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

const createdCommentPrefix = "Created by dbbot to restore "

// CreatedComment is the comment of a role that dbbot has created, and that does not have its attributes and password yet.
func CreatedComment(id backup.ID) string { return createdCommentPrefix + string(id) + "." }

type Result struct {
	Restored  []string // names of roles
	Unchanged []string // roles that the server has of its own, or that were restored before
	Problems  []string // what the server has refused, one sentence each
}

// Restore restores the roles of a script of pg_dumpall that do not exist, or that have the comment CreatedComment. It restores each role
// completely or not at all, so it can be repeated. If isPreview is set, it only finds the roles.
func Restore(ctx context.Context, conn *pgx.Conn, id backup.ID, script string, isPreview bool) (result Result, err error) {
	isAwaited, err := readExistingRoles(ctx, conn)
	if err != nil {
		return result, err
	}

	var wanted []role
	for _, r := range parseScript(script) {
		if awaited, exists := isAwaited[r.name]; awaited || !exists {
			wanted = append(wanted, r)
		} else {
			result.Unchanged = append(result.Unchanged, r.name)
		}
	}
	if isPreview {
		result.Restored = ops.Map(wanted, func(r role) string { return r.name })
		return result, nil
	}

	// All roles must exist before the first one becomes a member of another.
	for _, r := range wanted {
		if _, exists := isAwaited[r.name]; exists {
			continue
		}
		name := connect.QuoteIdent(r.name)
		isAwaited[r.name], err = result.tryStatements(ctx, conn, r.name,
			"CREATE ROLE "+name, "COMMENT ON ROLE "+name+" IS "+ops.QuoteLiteral(CreatedComment(id)))
		if err != nil {
			return result, err
		}
	}

	for _, r := range ops.Filter(wanted, func(r role) bool { return isAwaited[r.name] }) {
		removeComment := "COMMENT ON ROLE " + connect.QuoteIdent(r.name) + " IS NULL"
		isRestored, err := result.tryStatements(ctx, conn, r.name, slices.Concat([]string{removeComment}, r.statements)...)
		if err != nil {
			return result, err
		}
		if isRestored {
			result.Restored = append(result.Restored, r.name)
		}
	}
	return result, nil
}

// readExistingRoles returns for each role of the server whether it has the comment CreatedComment.
func readExistingRoles(ctx context.Context, conn *pgx.Conn) (isAwaited map[string]bool, err error) {
	const rolesSQL = `SELECT jsonb_object_agg(rolname,
		NOT rolcanlogin AND starts_with(coalesce(shobj_description(oid, 'pg_authid'), ''), $1)) FROM pg_roles`
	err = conn.QueryRow(ctx, rolesSQL, createdCommentPrefix).Scan(&isAwaited)
	return isAwaited, err
}

// tryStatements runs statements in one transaction. If the server refuses one, that is a problem of the result, and no error.
func (r *Result) tryStatements(ctx context.Context, conn *pgx.Conn, roleName string, statements ...string) (isDone bool, err error) {
	err = pgx.BeginFunc(ctx, conn, func(pgx.Tx) error {
		for _, sql := range statements {
			if _, err := conn.PgConn().ExecParams(ctx, sql, nil, nil, nil, nil).Close(); err != nil {
				return err
			}
		}
		return nil
	})

	refusal, isRefusal := errors.AsType[*pgconn.PgError](err)
	if !isRefusal || ctx.Err() != nil {
		return err == nil, err
	}
	r.Problems = append(r.Problems, fmt.Sprintf("The role %s is not restored: %s.", ops.PrintableName(roleName), ops.RedactedExcerpt(refusal.Message)))
	return false, nil
}
