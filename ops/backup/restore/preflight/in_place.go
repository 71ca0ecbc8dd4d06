package preflight

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// inPlaceCopies is how many copies of the rows a restore in place adds for a while: the saved rows and the new rows.
const inPlaceCopies = 2

func previewInPlace(ctx context.Context, s *dbserver.Server, source restore.Source, plan *Plan) error {
	live, err := s.OpenSession(ctx, s.Target.Name)
	if err != nil {
		return err
	}
	defer connect.Close(live)

	if err := checkReplaceableInPlace(ctx, s, live, plan); err != nil || len(plan.Faults) > 0 {
		return err
	}
	if err := readDataLoss(ctx, s, live, source.Backup, plan); err != nil {
		return err
	}

	loss := plan.Current.DataLoss
	loss.RemovedUsers, err = countRemovedUsers(ctx, live, source)
	if loss.RemovedUsers > 0 {
		loss.NewUsers = 0
	}
	return err
}

// inPlaceObstaclesSQL lists the application's tables that the role does not own, those with rows that it cannot see,
// and the schemas of others.
const inPlaceObstaclesSQL = `WITH own AS (SELECT * FROM pg_class WHERE relkind IN ('r', 'p')
	AND oid IN (` + ownership.RelationsSQL + `))
	SELECT ARRAY(SELECT oid::regclass::text FROM own WHERE NOT pg_has_role(relowner, 'USAGE') ORDER BY 1),
		ARRAY(SELECT oid::regclass::text FROM own WHERE pg_has_role(relowner, 'USAGE') AND row_security_active(oid)
			ORDER BY 1),
		ARRAY(SELECT nspname::text FROM pg_namespace WHERE oid NOT IN (` + ownership.SchemasSQL + `))`

func checkReplaceableInPlace(ctx context.Context, s *dbserver.Server, live *pgx.Conn, plan *Plan) error {
	if _, err := clients.FindProgramsOrNewer(s.Major); err != nil {
		plan.addFault("dbbot needs pg_dump to keep the current schema. %s", ops.ErrorMessageWithHint(err, ""))
	}

	var notOwned, hidden []string
	err := live.QueryRow(ctx, inPlaceObstaclesSQL).Scan(&notOwned, &hidden, &plan.otherSchemas)
	if len(notOwned) > 0 {
		plan.addFault("dbbot's role does not own %s. Use the owner in restore_url.",
			ops.JoinNames(notOwned, len(notOwned)))
	}
	if len(hidden) > 0 {
		plan.addFault("Row security hides rows of %s from dbbot's role. Use the role postgres in restore_url.",
			ops.JoinNames(hidden, len(hidden)))
	}
	return dbserver.ExplainServerError(err)
}

// omitProviderRoles returns the backup without the roles whose objects a restore in place does not touch.
func omitProviderRoles(b backup.Backup, omitted *Omissions) backup.Backup {
	omitted.missingRoles = slices.DeleteFunc(omitted.missingRoles, ownership.IsProviderRole)
	b.Roles = slices.DeleteFunc(slices.Clone(b.Roles), ownership.IsProviderRole)
	b.Owners = slices.DeleteFunc(slices.Clone(b.Owners), ownership.IsProviderRole)
	return b
}

// compareApplicationTables is compareTablesWithBackup for the tables that a restore in place replaces.
func compareApplicationTables(
	d *restore.DataLoss, saved, live backup.Inventory, exactlyCounted int, otherSchemas []string,
) {
	d.NewUsers = max(0, countSupabaseUsers(live)-countSupabaseUsers(saved))

	isReplaced := func(t backup.Table) bool { return isReplacedInPlace(t, otherSchemas) }
	exactlyCounted = len(ops.Filter(live.Tables[:exactlyCounted], isReplaced))
	saved.Tables, live.Tables = ops.Filter(saved.Tables, isReplaced), ops.Filter(live.Tables, isReplaced)
	compareTablesWithBackup(d, saved, live, exactlyCounted)
}

func isReplacedInPlace(t backup.Table, otherSchemas []string) bool {
	return !slices.Contains(otherSchemas, t.Schema) && ownership.IsApplicationObject(t.Schema, "", "")
}

func countSupabaseUsers(contents backup.Inventory) int64 {
	users, _ := ops.Find(contents.Tables, func(t backup.Table) bool { return t.Schema == "auth" && t.Name == "users" })
	return users.Rows
}
