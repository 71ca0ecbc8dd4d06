package dbserver

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/roles"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/postgres/scratchdb"
)

// GrantRolesToSelf makes dbbot's role a member of the roles, so that it can give them their objects.
func (s *Server) GrantRolesToSelf(ctx context.Context, roles []string) error {
	for _, name := range roles {
		sql := "GRANT " + connect.QuoteIdent(name) + " TO CURRENT_USER"
		if s.Major >= 16 {
			sql += " WITH INHERIT TRUE, SET TRUE"
		}
		if err := s.Exec(ctx, QueryTimeout, sql); err != nil {
			return ExplainServerError(err)
		}
	}
	return nil
}

// CreateRoles creates roles without login and returns their names. Like scratch databases, they are locked and marked,
// so that others can remove them if this process dies. UnmarkRoles removes the mark.
func (s *Server) CreateRoles(ctx context.Context, names []string, id backup.ID) (created []string, err error) {
	mark := s.Target.NewMark(restore.PurposeRole, id)
	for _, name := range names {
		if _, err := s.Conn.Exec(ctx, scratchdb.OwnerLockSQL("pg_advisory_lock", name)); err != nil {
			return created, ExplainServerError(err)
		}
		sql := "CREATE ROLE " + connect.QuoteIdent(name) + " NOLOGIN; " +
			"COMMENT ON ROLE " + connect.QuoteIdent(name) + " IS " + ops.QuoteLiteral(mark.String())
		if !s.IsSuperuser {
			// Only a member can give objects to the role.
			sql += "; GRANT " + connect.QuoteIdent(name) + " TO CURRENT_USER"
		}
		if err := s.Exec(ctx, QueryTimeout, sql); err != nil {
			return created, ExplainServerError(err)
		}
		created = append(created, name)
	}
	return created, nil
}

// UnmarkRoles removes the mark, so that the roles stay. If that fails, others will try to drop the roles, which
// PostgreSQL refuses because the restored database needs them.
func (s *Server) UnmarkRoles(ctx context.Context, names []string, id backup.ID) {
	for _, name := range names {
		comment := roles.CreatedComment(id)
		_ = s.Exec(context.WithoutCancel(ctx), QueryTimeout,
			"COMMENT ON ROLE "+connect.QuoteIdent(name)+" IS "+ops.QuoteLiteral(comment))
	}
}

// DropCreatedRoles drops the roles that a failed run has created. Roles that somebody uses meanwhile stay, and the
// error names them.
func (s *Server) DropCreatedRoles(ctx context.Context, report *restore.Report) error {
	ctx = context.WithoutCancel(ctx)
	if len(report.CreatedRoles) == 0 {
		return nil
	}
	if err := s.ensureConnected(ctx); err != nil {
		return err
	}
	isDropped := func(name string) bool {
		return s.Exec(ctx, QueryTimeout, "DROP ROLE "+connect.QuoteIdent(name)) == nil
	}
	report.CreatedRoles = slices.DeleteFunc(report.CreatedRoles, isDropped)
	if len(report.CreatedRoles) > 0 {
		return &ops.Error{
			Message: "dbbot created these roles, but could not drop them again: " +
				ops.RedactedExcerpt(strings.Join(report.CreatedRoles, ", ")) + ".",
		}
	}
	return nil
}

// dropOrphanedRoles drops the roles of orphaned restores. Roles that somebody uses meanwhile stay.
func (s *Server) dropOrphanedRoles(ctx context.Context) (repairs []string, err error) {
	const markedRolesSQL = `SELECT rolname::text FROM pg_roles r
		WHERE shobj_description(oid, 'pg_authid') LIKE '{"dbbot":"role"%' AND NOT rolcanlogin AND `
	rows, _ := s.Conn.Query(ctx, markedRolesSQL+scratchdb.IsUnlockedSQL("rolname::text"))
	names, err := pgx.CollectRows(rows, pgx.RowTo[string])
	for _, name := range names {
		if s.Exec(ctx, QueryTimeout, "DROP ROLE "+connect.QuoteIdent(name)) == nil {
			repairs = append(repairs, "Dropped the role "+ops.PrintableName(name)+" of an interrupted restore.")
		}
	}
	return repairs, ExplainServerError(err)
}
