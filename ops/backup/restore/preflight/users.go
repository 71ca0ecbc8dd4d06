package preflight

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
)

// ServiceTablesSQL is the condition for the tables of Supabase's services whose rows the role may change.
const ServiceTablesSQL = `c.oid IN (` + ownership.ServiceDataTablesSQL + `)
	AND has_table_privilege(c.oid, 'INSERT') AND has_table_privilege(c.oid, 'DELETE')
	AND NOT row_security_active(c.oid)`

const mayReplaceUsersSQL = `SELECT EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
	WHERE nspname = 'auth' AND relname = 'users' AND has_table_privilege(c.oid, 'SELECT')
		AND ` + ServiceTablesSQL + `)`

// countRemovedUsers returns how many accounts a restore in place removes. That is all of them if none is in the backup:
// a reset has deleted the users, and those who signed in again have new ids, which lead to none of their rows.
func countRemovedUsers(ctx context.Context, live *pgx.Conn, source restore.Source) (int64, error) {
	if countSupabaseUsers(source.Backup.Contents) == 0 {
		return 0, nil
	}

	var mayReplace bool
	if err := live.QueryRow(ctx, mayReplaceUsersSQL).Scan(&mayReplace); err != nil || !mayReplace {
		return 0, dbserver.ExplainServerError(err)
	}

	var liveUsers int64
	const countSQL = "SELECT /* dbbot */ count(*) FROM auth.users"
	if err := live.QueryRow(ctx, countSQL).Scan(&liveUsers); err != nil || liveUsers == 0 {
		return 0, dbserver.ExplainServerError(err)
	}

	hasUser, err := hasUserOfBackup(ctx, live, source)
	if err != nil || hasUser {
		return 0, err
	}
	return liveUsers, nil
}

// userBatchSize is how many ids of the backup one query looks up.
const userBatchSize = 5000

// errUserFound ends the reading of the backup's users early.
var errUserFound = errors.New("a user of the backup exists")

// olderUserSQL also works with versions of Auth that lack the column.
const olderUserSQL = `SELECT EXISTS (SELECT FROM auth.users u WHERE (to_jsonb(u) ->> 'created_at')::timestamptz < $1)`

// hasUserOfBackup reads the archive only up to its users, which are among its first tables.
func hasUserOfBackup(ctx context.Context, live *pgx.Conn, source restore.Source) (bool, error) {
	// This format must be fetched completely, so an account that is older than the backup counts as one of its users.
	if source.Backup.Archive.Format == backup.DirectoryFormat {
		var hasOlderUser bool
		err := live.QueryRow(ctx, olderUserSQL, source.Backup.Started).Scan(&hasOlderUser)
		if err != nil || hasOlderUser {
			return hasOlderUser, dbserver.ExplainServerError(err)
		}
	}

	source.IsReadOnce = true
	a, err := fetch.StartArchive(ctx, source, func(string, int64, int64) {})
	if err != nil {
		return false, new(restore.Report).RecordAndExplainDamage(err)
	}
	defer a.Close()

	var ids []string
	err = a.ForEachRow(ctx, ownership.AuthSchema, "users", func(user map[string]string) error {
		ids = append(ids, user["id"])
		if len(ids) < userBatchSize {
			return nil
		}

		batch := ids
		ids = nil
		return stopIfUserExists(ctx, live, batch)
	})
	if err == nil {
		err = stopIfUserExists(ctx, live, ids)
	}

	if errors.Is(err, errUserFound) {
		return true, nil
	}
	if err != nil {
		return false, new(restore.Report).RecordAndExplainDamage(err)
	}
	return false, nil
}

func stopIfUserExists(ctx context.Context, live *pgx.Conn, ids []string) error {
	const existsSQL = "SELECT EXISTS (SELECT FROM auth.users WHERE id = ANY ($1::text[]::uuid[]))"
	var exists bool
	if err := live.QueryRow(ctx, existsSQL, ids).Scan(&exists); err != nil {
		return dbserver.ExplainServerError(err)
	}

	if exists {
		return errUserFound
	}
	return nil
}
