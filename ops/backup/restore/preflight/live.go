package preflight

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/access"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// mergeProperties returns the properties for a database that replaces the live one. It gets the settings of the backup,
// and keeps what somebody has added to the live database or changed about its access. A live database that was created
// anew has no such history, so the owner is the backup's if dbbot's role can restore it.
func (p *Plan) mergeProperties(saved, live backup.DatabaseProperties, isNewDatabase bool) backup.DatabaseProperties {
	merged := live
	merged.Settings = p.mergeSettings(access.SettingScope{}, saved.Settings, live.Settings)
	merged.RoleSettings = map[string][]string{}
	for _, role := range access.ListKeysOfBoth(saved.RoleSettings, live.RoleSettings) {
		merged.RoleSettings[role] = p.mergeSettings(access.SettingScope{Role: role}, saved.RoleSettings[role],
			live.RoleSettings[role])
	}

	if live.Privileges == nil {
		merged.Privileges = saved.Privileges
	}
	if live.ConnectionLimit < 0 {
		merged.ConnectionLimit = saved.ConnectionLimit
	}
	if isNewDatabase && !slices.Contains(p.foreignOwners, saved.Owner) {
		merged.Owner = saved.Owner
	}
	return merged
}

// mergeSettings adds a note about each live value that it replaces.
func (p *Plan) mergeSettings(scope access.SettingScope, saved, live []string) []string {
	merged := slices.Clone(live)
	for _, setting := range saved {
		key := access.SettingKey(setting)
		i := slices.IndexFunc(merged, func(other string) bool { return access.SettingKey(other) == key })
		switch {
		case scope.IsProviders(key):
		case i < 0:
			merged = append(merged, setting)
		case merged[i] != setting:
			merged[i] = setting
			p.addLastingNote("%s gets the value of the backup again.", ops.Capitalize(scope.Describe(key)))
		}
	}
	return merged
}

func previewReplacement(ctx context.Context, s *dbserver.Server, source restore.Source, plan *Plan) error {
	if !plan.databaseExists {
		plan.addFault("The database %s does not exist. Restore into a new database with this name.",
			ops.PrintableName(s.Target.Name))
		return nil
	}
	if err := checkCanRenameLive(ctx, s, plan); err != nil {
		return err
	}
	live, err := s.OpenSession(ctx, s.Target.Name)
	if err != nil && len(plan.Faults) > 0 { // the faults explain the error
		return nil
	}
	if err != nil {
		return err
	}
	defer connect.Close(live)
	if err := checkOwnerChanges(ctx, s, live, plan); err != nil || len(plan.Faults) > 0 {
		return err
	}
	return readDataLoss(ctx, s, live, source.Backup, plan)
}

// checkOwnerChanges adds a fault if tables or schemas of the live database would get another owner, because their users
// might then lose access.
func checkOwnerChanges(ctx context.Context, s *dbserver.Server, live *pgx.Conn, plan *Plan) error {
	if len(plan.foreignOwners) == 0 {
		return nil
	}
	var owners []string
	const ownersSQL = `SELECT coalesce(array_agg(DISTINCT owner::text), '{}') FROM (
			SELECT pg_get_userbyid(relowner), oid, 'pg_class'::regclass, relnamespace FROM pg_class
				WHERE relkind IN ('r', 'p', 'v', 'm', 'S', 'f')
			UNION ALL SELECT pg_get_userbyid(nspowner), oid, 'pg_namespace'::regclass, oid FROM pg_namespace
				WHERE nspname <> 'public'
				) o (owner, id, class, space)
		JOIN pg_namespace n ON n.oid = space AND nspname NOT LIKE 'pg\_%' AND nspname <> 'information_schema'
		WHERE owner = ANY ($1) AND NOT EXISTS (SELECT FROM pg_depend e WHERE e.deptype = 'e'
			AND (e.classid, e.objid) = (class, id))`
	err := live.QueryRow(ctx, ownersSQL, plan.foreignOwners).Scan(&owners)
	names := ops.RedactedExcerpt(strings.Join(owners, ", "))
	switch {
	case slices.ContainsFunc(owners, ownership.IsProviderRole):
		plan.addFault("dbbot could not restore the tables' owner %s, because the provider does not allow it. "+
			"Restore into a new database, and restore the rows from there.", names)
	case len(owners) > 0:
		plan.addFault("dbbot could not restore the tables' owner %s: %s, or use a superuser in restore_url.",
			names, formatGrantToSelf(ctx, s, owners))
	}
	return dbserver.ExplainServerError(err)
}

// checkCanRenameLive adds faults for everything that prevents closing and renaming the live database.
func checkCanRenameLive(ctx context.Context, s *dbserver.Server, plan *Plan) error {
	var isOwner, allowsConnections, canEndSessions bool
	var preparedTransactions, subscriptions int
	var superuserSessions int
	var slots, joinedRoles []string
	if plan.joinsLiveOwner {
		joinedRoles = plan.RolesToJoin
	}
	err := s.Conn.QueryRow(ctx, `SELECT
		pg_has_role(datdba, 'MEMBER') OR (pg_get_userbyid(datdba) = ANY ($2::text[])) IS TRUE, datallowconn,
		pg_has_role('pg_signal_backend', 'MEMBER'),
		(SELECT count(*) FROM pg_prepared_xacts WHERE database = datname),
		(SELECT count(*) FROM pg_subscription WHERE subdbid = d.oid),
		(SELECT count(*) FROM pg_stat_activity a JOIN pg_roles r ON r.oid = a.usesysid WHERE a.datid = d.oid
			AND rolsuper),
		(SELECT coalesce(array_agg(slot_name::text), '{}') FROM pg_replication_slots WHERE database = datname)
		FROM pg_database d WHERE datname = $1`, s.Target.Name, joinedRoles).
		Scan(&isOwner, &allowsConnections, &canEndSessions, &preparedTransactions, &subscriptions, &superuserSessions,
			&slots)
	if err != nil {
		return dbserver.ExplainServerError(err)
	}
	name := ops.PrintableName(s.Target.Name)
	if !s.IsSuperuser {
		if !isOwner {
			plan.addFault("The role %s cannot rename %s, because it is not the owner. Grant it the owner's role.",
				ops.PrintableName(s.Role), name)
		}
		if !canEndSessions {
			plan.addFault("The role %s cannot terminate sessions of others. Grant it pg_signal_backend.",
				ops.PrintableName(s.Role))
		}
		if superuserSessions > 0 {
			plan.addFault("%s of superusers in %s must end first. Only a superuser can terminate them.",
				ops.FormatCount(superuserSessions, "session"), name)
		}
	}
	if !allowsConnections {
		plan.addFault("%s does not accept connections. To change that: ALTER DATABASE … ALLOW_CONNECTIONS true.", name)
	}
	if preparedTransactions > 0 {
		transactions := ops.FormatCount(preparedTransactions, "prepared transaction")
		plan.addFault("%s in %s must end first, with COMMIT PREPARED or ROLLBACK PREPARED.", transactions, name)
	}
	if subscriptions > 0 {
		plan.addFault("%s has %s, which would continue to write to the previous database. Drop them first.",
			name, ops.FormatCount(subscriptions, "subscription"))
	}
	for _, slot := range slots {
		plan.addLastingNote("The replication slot %s stays with the previous database. "+
			"Create it again after the restore.", ops.PrintableName(slot))
	}
	return nil
}

// readDataLoss compares the live database with the backup, and reads the live database's properties.
func readDataLoss(ctx context.Context, s *dbserver.Server, live *pgx.Conn, b backup.Backup, plan *Plan) error {
	loss := &restore.DataLoss{Since: b.Started, WALBytes: -1}
	replaced := &restore.LiveDatabase{IsInPlace: s.RestoresInPlace()}
	err := inventory.ReadInSnapshot(ctx, live, func(tx pgx.Tx) error {
		contents, err := inventory.ReadCatalogue(ctx, tx)
		if err == nil {
			plan.Properties, err = inventory.ReadDatabaseProperties(ctx, tx)
		}
		counted := 0
		if err == nil {
			counted, err = inventory.CountOrEstimateRows(ctx, tx, contents.Tables)
		}
		for i, table := range contents.Tables {
			if table.CountError != "" { // a preview joins no owner, so it may lack the privilege
				contents.Tables[i].Rows = inventory.UnknownRows
			}
		}
		counted = len(omitRecords(b, contents.Tables[:counted]))
		saved := backup.Inventory{Tables: omitRecords(b, b.Contents.Tables)}
		present := backup.Inventory{Tables: omitRecords(b, contents.Tables)}
		if replaced.IsInPlace {
			plan.WithoutRows = selectReplacedInPlace(b, plan.otherSchemas)
		}
		loss.EmptiedTables, present = separateEmptiedTables(plan.WithoutRows, present, counted)
		if replaced.IsInPlace {
			compareApplicationTables(loss, saved, present, counted, plan.otherSchemas)
		} else {
			compareTablesWithBackup(loss, saved, present, counted)
		}
		isNewDatabase := b.Server.SystemID != s.SystemID || len(contents.Tables) == 0
		plan.Properties = plan.mergeProperties(b.DatabaseProperties, plan.Properties, isNewDatabase)
		return err
	})
	if err != nil {
		return dbserver.ExplainServerError(err)
	}
	var migrationsErr error // it must not prevent a restore
	loss.Migrations, migrationsErr = compareMigrations(ctx, live, b)
	loss.MigrationsFault = ops.ErrorMessage(dbserver.ExplainServerError(migrationsErr), "")
	if b.Server.SystemID == s.SystemID && b.LSN != "" {
		// Some managed servers refuse this. The number only adds to the list of changed tables.
		_ = s.Conn.QueryRow(ctx, "SELECT pg_wal_lsn_diff(pg_current_wal_lsn(), $1::text::pg_lsn)::bigint", b.LSN).
			Scan(&loss.WALBytes)
	}
	if !replaced.IsInPlace {
		loss.Sessions, err = describeLiveSessionsByRole(ctx, s)
	}
	if err == nil {
		replaced.RetainedName, err = s.FindFreeDatabaseName(ctx,
			s.Target.Name+"_before_"+time.Now().UTC().Format("20060102"))
	}
	plan.ReplacedDatabase = replaced
	plan.Current.DataLoss = loss
	return dbserver.ExplainServerError(err)
}

// describeLiveSessionsByRole counts the sessions in the live database by role, without dbbot's own. PostgreSQL hides
// application name and type of sessions whose role dbbot's role may not read, so a NULL must not exclude them.
func describeLiveSessionsByRole(ctx context.Context, s *dbserver.Server) (sessions []string, err error) {
	rows, _ := s.Conn.Query(ctx, `SELECT coalesce(usename::text, ''), count(*) FROM pg_stat_activity
		WHERE datname = $1 AND usesysid IS NOT NULL AND coalesce(backend_type IN ('client backend', 'walsender'), true)
			AND coalesce(application_name !~ '^dbbot($|[ :/])', true)
		GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT $2`, s.Target.Name, restore.MaxListed) // ForEachRow has its error
	var role string
	var n int
	_, err = pgx.ForEachRow(rows, []any{&role, &n}, func() error {
		sessions = append(sessions, ops.FormatCount(n, "session")+" of "+ops.PrintableName(role))
		return nil
	})
	return sessions, err
}
