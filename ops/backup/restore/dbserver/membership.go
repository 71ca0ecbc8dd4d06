package dbserver

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/roles"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
)

// Only a member of a role can give objects to it. dbbot's role does not join it directly for that. It joins a temporary
// role of this session, which joins the others. Dropping the temporary role ends exactly these memberships, and keeps
// those that existed before and those of concurrent restores. If the process dies, dropOrphanedRoles drops it.

// missingMembershipsSQL returns the roles in $1 that dbbot's role needs to join: first those that it cannot join, then
// those that it can. A membership through another temporary role does not count, because it can end at any time.
const missingMembershipsSQL = `WITH wanted AS (
		SELECT rolname,
			pg_has_role(oid, $2) AS is_member,
			$3 AND NOT rolsuper AND (NOT $4 OR pg_has_role(oid, 'MEMBER WITH ADMIN OPTION')) AS can_join,
			EXISTS (SELECT FROM pg_roles t WHERE starts_with(t.rolname, $5) AND pg_has_role(t.oid, r.oid, 'MEMBER'))
				AS is_temporary
		FROM pg_roles r
		WHERE rolname = ANY ($1))
	SELECT coalesce(array_agg(rolname::text ORDER BY rolname) FILTER (WHERE NOT can_join AND NOT is_member), '{}'),
		coalesce(array_agg(rolname::text ORDER BY rolname) FILTER (WHERE can_join), '{}')
	FROM wanted
	WHERE NOT is_member OR is_temporary`

// FindMissingMemberships returns those of the roles to which dbbot's role cannot give objects, split by whether
// JoinRoles can change that. It ignores roles that do not exist.
func (s *Server) FindMissingMemberships(ctx context.Context, names []string) (foreign, joinable []string, _ error) {
	if s.IsSuperuser {
		return nil, nil, nil
	}

	needsAdminOption := s.Major >= 16
	err := s.Conn.QueryRow(ctx, missingMembershipsSQL,
		names, s.RequiredMembership(), s.CanCreateRoles, needsAdminOption, roles.TemporaryPrefix).
		Scan(&foreign, &joinable)
	if err != nil {
		return nil, nil, ExplainServerError(err)
	}

	foreign = append(foreign, ops.Filter(joinable, ownership.IsProviderRole)...)
	return foreign, slices.DeleteFunc(joinable, ownership.IsProviderRole), nil
}

// JoinRoles makes dbbot's role a member of the roles until LeaveRoles. Call that after an error too.
func (s *Server) JoinRoles(ctx context.Context, names []string, id backup.ID) error {
	if len(names) == 0 || s.IsSuperuser {
		return nil
	}

	ctx = context.WithoutCancel(ctx) // a cancelled statement could take effect after LeaveRoles
	if s.temporaryRole == "" {
		if err := s.createTemporaryRole(ctx, id); err != nil {
			return ExplainServerError(err)
		}
	}

	for _, name := range names {
		if err := s.Exec(ctx, QueryTimeout, s.buildGrantSQL(name, connect.QuoteIdent(s.temporaryRole))); err != nil {
			return ExplainServerError(err)
		}
		s.joinedRoles = append(s.joinedRoles, name)
	}
	return nil
}

// JoinRolesPermanently makes dbbot's role a direct member of roles that the restore has created, even if ctx has ended.
func (s *Server) JoinRolesPermanently(ctx context.Context, names []string) *ops.Error {
	if len(names) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), QueryTimeout)
	defer cancel()

	grants := ops.Map(names, func(name string) string { return s.buildGrantSQL(name, connect.QuoteIdent(s.Role)) })
	sql := strings.Join(grants, "; ")
	err := s.ensureConnected(ctx)
	if err == nil {
		err = s.Exec(ctx, QueryTimeout, sql)
	}
	if err == nil {
		return nil
	}
	return &ops.Error{
		Message: ops.PrintableName(s.Role) + " could not stay a member: " + restore.FormatReason(err) + ".",
		Hint:    "Run: " + ops.RedactedExcerpt(sql) + ";",
		Cause:   err,
	}
}

func (s *Server) createTemporaryRole(ctx context.Context, id backup.ID) error {
	name := roles.TemporaryPrefix + RandomSuffix()
	if err := s.Exec(ctx, QueryTimeout, scratchdb.OwnerLockSQL("pg_advisory_lock", name)); err != nil {
		return err
	}

	mark := s.Target.NewMark(restore.PurposeRole, id)
	if s.Target.IsCopy() {
		mark.CopyName = s.Target.Name
	}
	s.temporaryRole = name // first, because the statement may succeed without a reply
	return s.Exec(ctx, QueryTimeout, buildCreateRoleSQL(name, mark)+"; "+s.buildGrantSQL(name, "CURRENT_USER"))
}

func (s *Server) buildGrantSQL(role, quotedMember string) string {
	sql := "GRANT " + connect.QuoteIdent(role) + " TO " + quotedMember
	if s.Major >= 16 {
		sql += " WITH INHERIT TRUE, SET TRUE"
	}
	return sql
}

// JoinedRoles returns what a retained database must remember, so that the same login can undo the restore or drop it.
func (s *Server) JoinedRoles() restore.Memberships {
	if len(s.joinedRoles) == 0 {
		return restore.Memberships{}
	}
	return restore.Memberships{Member: s.Role, Roles: s.joinedRoles}
}

// RejoinRoles joins the roles that the same login has joined for the restore that left this retained database.
func (s *Server) RejoinRoles(ctx context.Context, retained restore.RetainedDatabase) error {
	if retained.Mark.Joined.Member != s.Role {
		return nil
	}

	_, joinable, err := s.FindMissingMemberships(ctx, retained.Mark.Joined.Roles)
	if err != nil {
		return err
	}
	return s.JoinRoles(ctx, joinable, retained.BackupID)
}

// LeaveRoles ends the memberships of JoinRoles, even if ctx has ended or the connection was lost. runErr is the result
// of the work. If that has left a live database closed, the memberships stay for the cleanup, which needs them.
func (s *Server) LeaveRoles(ctx context.Context, runErr error) *ops.Error {
	if s.temporaryRole == "" {
		return nil
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), QueryTimeout)
	defer cancel()

	err := runErr
	if !errors.Is(runErr, ErrLiveClosed) {
		err = s.dropTemporaryRole(ctx)
	}
	if err == nil {
		return nil
	}
	return &ops.Error{
		Message: ops.PrintableName(s.Role) + " may still have the role memberships that the restore needed.",
		Hint:    "dbbot ends them before its next restore. To end them now: DROP ROLE " + s.temporaryRole + ";",
		Cause:   err,
	}
}

func (s *Server) dropTemporaryRole(ctx context.Context) error {
	if err := s.ensureConnected(ctx); err != nil {
		return err
	}
	return s.Exec(ctx, QueryTimeout, "DROP ROLE IF EXISTS "+connect.QuoteIdent(s.temporaryRole))
}
