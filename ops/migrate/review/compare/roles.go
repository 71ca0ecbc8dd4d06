package compare

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// EveryRole stands for PUBLIC. PostgreSQL reserves this name.
const EveryRole = "public"

// maxTriedRoles limits the time for a database that has a role for each customer.
const maxTriedRoles = 30

// substituteRole acts for roles of which the session's role is no member.
const substituteRole = "pg_database_owner"

//go:embed substitute.sql
var substituteSQL string

// tryAsRoles makes each attempt as its role. It returns the roles as which the session could not act.
func tryAsRoles(ctx context.Context, conn *pgx.Conn, application Application, attempts []attempt) (untried []string, err error) {
	byRole := map[string][]attempt{}
	for _, a := range attempts {
		byRole[a.role] = append(byRole[a.role], a)
	}

	for i, role := range slices.Sorted(maps.Keys(byRole)) {
		wasTried := false
		if i < maxTriedRoles {
			wasTried, err = tryAsRole(ctx, conn, application, role, byRole[role])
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

// planningSettingsSQL lets PostgreSQL plan for any values. It also gives a value to each setting that a policy or a
// function requires, because an error for a missing one would hide other errors. The zeros are a text, a number and a
// UUID.
const planningSettingsSQL = `SET LOCAL plan_cache_mode = force_generic_plan; SET LOCAL jit = off;
	SELECT set_config(name, repeat('0', 32), true) FROM (
		SELECT DISTINCT (regexp_matches(source, 'current_setting\(''([a-z_]\w*\.[a-z_]\w*)''(?:::text)?\)', 'gi'))[1] AS name
		FROM (SELECT concat(pg_get_expr(polqual, polrelid), pg_get_expr(polwithcheck, polrelid)) FROM pg_policy
			UNION ALL SELECT prosrc FROM pg_proc WHERE oid >= 16384) code (source)) required
	WHERE current_setting(name, true) IS NULL OR current_setting(name, true) = '' AND name NOT IN (SELECT name FROM pg_settings)`

// tryAsRole makes the attempts in a transaction that it rolls back.
func tryAsRole(ctx context.Context, conn *pgx.Conn, application Application, role string, attempts []attempt) (wasTried bool, err error) {
	defer func() { err = cmp.Or(err, connect.ExecScript(ctx, conn, "ROLLBACK")) }()
	if err := connect.ExecScript(ctx, conn, "BEGIN", planningSettingsSQL); err != nil {
		return false, err
	}

	if role != application.OwnerRole {
		isSwitched, err := switchRole(ctx, conn, role)
		if !isSwitched || err != nil {
			return false, err
		}
	}

	searchPath := ops.QuoteLiteral(cmp.Or(application.Workload.SearchPaths[role], application.SearchPath))
	if err := connect.ExecScript(ctx, conn, "SELECT pg_catalog.set_config('search_path', "+searchPath+", true)", "SAVEPOINT dbbot"); err != nil {
		return false, err
	}
	return true, tryAll(ctx, conn.PgConn(), attempts)
}

// roleChoicesSQL says whether the role $1 exists, and whether the session can become it or the substitute $2.
const roleChoicesSQL = `SELECT r.oid IS NOT NULL OR $1 = 'public', coalesce(pg_has_role(r.oid, membership), false), pg_has_role($2, membership)
	FROM (SELECT CASE WHEN current_setting('server_version_num')::int >= 160000 THEN 'SET' ELSE 'MEMBER' END) needed (membership)
	LEFT JOIN pg_roles r ON r.rolname = $1::text`

// switchRole lets the transaction act as the role. dbbot's role is usually no member of the application's roles, and
// must not make itself one on the real server. It then uses a substitute with the same privileges and policies.
func switchRole(ctx context.Context, conn *pgx.Conn, role string) (isSwitched bool, err error) {
	var exists, canBecomeRole, canBecomeSubstitute bool
	err = conn.QueryRow(ctx, roleChoicesSQL, role, substituteRole).Scan(&exists, &canBecomeRole, &canBecomeSubstitute)
	if err != nil || !exists || !canBecomeRole && !canBecomeSubstitute {
		return false, err
	}

	sql := "SET LOCAL ROLE " + connect.QuoteIdent(role)
	if !canBecomeRole {
		sql = connect.TransactionSettingsSQL(map[string]string{"dbbot.role": role}) + ";\n" + substituteSQL + "; SET LOCAL ROLE " + substituteRole
	}
	err = conn.PgConn().Exec(ctx, sql).Close()
	return err == nil, err
}
