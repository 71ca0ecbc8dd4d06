package compare

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// EveryRole stands for PUBLIC. PostgreSQL reserves this name.
const EveryRole = "public"

// tryAsRoles makes each attempt as its role. It returns the roles as which the session could not act.
func (s *Snapshot) tryAsRoles(ctx context.Context, conn *pgx.Conn, attempts []*attempt) (untried []string, err error) {
	byRole := map[string][]*attempt{}
	for _, a := range attempts {
		byRole[a.role] = append(byRole[a.role], a)
	}

	for i, role := range slices.Sorted(maps.Keys(byRole)) {
		wasTried := false
		if i < probe.MaxRoles {
			wasTried, err = s.tryAsRole(ctx, conn, role, byRole[role])
		}
		if err != nil {
			return nil, fmt.Errorf("as %s: %w", role, err)
		}
		if !wasTried {
			untried = append(untried, role)
		}
	}
	return untried, nil
}

// switchRoleSQL returns no row if the session cannot act as the role.
const switchRoleSQL = `SELECT pg_catalog.set_config('role', role, true) FROM pg_catalog.current_setting('dbbot.acting_role') role WHERE role <> ''`

// tryAsRole makes the attempts in a transaction that it rolls back, and reports whether it could. PostgreSQL plans them
// for any values. Somebody has signed in, because an error for a missing setting would hide other errors.
func (s *Snapshot) tryAsRole(ctx context.Context, conn *pgx.Conn, role string, all []*attempt) (_ bool, err error) {
	defer func() { err = cmp.Or(err, connect.ExecScript(ctx, conn, "ROLLBACK")) }()

	options := s.application.Options
	settings := map[string]string{"plan_cache_mode": "force_generic_plan", "search_path": s.catalogue.FindSearchPath(options, role)}
	statements := slices.Concat([]string{"BEGIN", s.catalogue.SignInSQL(probe.Caller{Role: role})}, options.ActAsSQL(role))
	outcomes, err := connect.SendEach(ctx, conn.PgConn(), []func(*pgconn.Pipeline){
		connect.Queries(statements...),
		connect.Queries(connect.TransactionSettingsSQL(settings), switchRoleSQL, "SAVEPOINT dbbot"),
	})
	if err := cmp.Or(err, outcomes[0].Err, outcomes[1].Err); err != nil || len(outcomes[0].Value) == 0 {
		return false, err
	}
	return true, tryAll(ctx, conn.PgConn(), all)
}
