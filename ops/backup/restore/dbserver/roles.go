package dbserver

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/roles"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
)

// CreateRoles creates roles without login, joins them and returns their names. Like scratch databases, they are locked
// and marked, so that others can remove them if this process dies. UnmarkRoles removes the mark.
func (s *Server) CreateRoles(ctx context.Context, names []string, id backup.ID) (created []string, err error) {
	mark := s.Target.NewMark(restore.PurposeRole, id)
	for _, name := range names {
		if _, err := s.Conn.Exec(ctx, scratchdb.OwnerLockSQL("pg_advisory_lock", name)); err != nil {
			return created, ExplainServerError(err)
		}
		if err := s.Exec(ctx, QueryTimeout, buildCreateRoleSQL(name, mark)); err != nil {
			return created, ExplainServerError(err)
		}
		created = append(created, name)
	}
	return created, s.JoinRoles(ctx, created, id)
}

func buildCreateRoleSQL(name string, mark restore.Mark) string {
	return "CREATE ROLE " + connect.QuoteIdent(name) + " NOLOGIN; " +
		"COMMENT ON ROLE " + connect.QuoteIdent(name) + " IS " + ops.QuoteLiteral(mark.String())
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

// dropOrphanedRoles drops the roles of orphaned restores, and the temporary roles of deleted copies. Roles that
// somebody uses meanwhile stay.
func (s *Server) dropOrphanedRoles(ctx context.Context) (repairs []string, _ error) {
	const markedRolesSQL = `SELECT rolname::text, comment FROM pg_roles r, shobj_description(oid, 'pg_authid') comment
		WHERE comment LIKE '{"dbbot":"role"%' AND NOT rolcanlogin AND `
	rows, _ := s.Conn.Query(ctx, markedRolesSQL+scratchdb.IsUnlockedSQL("rolname::text")) // CollectMap has its error
	comments, err := connect.CollectMap[string, string](rows)
	if err != nil || len(comments) == 0 {
		return nil, ExplainServerError(err)
	}
	databases, err := s.readMarks(ctx)
	if err != nil {
		return nil, err
	}

	for _, name := range slices.Sorted(maps.Keys(comments)) {
		mark, _ := restore.ParseMark(comments[name])
		if isCopyInUse := !databases[mark.CopyName].DropAt.IsZero(); isCopyInUse {
			continue
		}
		if s.Exec(ctx, QueryTimeout, "DROP ROLE "+connect.QuoteIdent(name)) == nil {
			repairs = append(repairs, describeDroppedRole(name))
		}
	}
	return repairs, nil
}

func describeDroppedRole(name string) string {
	if strings.HasPrefix(name, roles.TemporaryPrefix) {
		return "Ended the role memberships of an earlier restore."
	}
	return "Dropped the role " + ops.PrintableName(name) + " of an interrupted restore."
}
