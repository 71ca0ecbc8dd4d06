package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
)

// providerAddresses are the addresses of the databases at each provider, as in dbbot.yml.
var providerAddresses = map[string]string{
	"neon":     "neon://shop/main",
	"supabase": "supabase://abcdefghijklmnopqrst",
	"aurora":   "rds://eu-central-1/stock",
}

// hiddenDatabaseSQL hides a database with an earlier state: dbbot does not list templates.
const hiddenDatabaseSQL = " ALLOW_CONNECTIONS false IS_TEMPLATE true"

// providerDatabases returns the databases that the provider hosts. Without --provider, only reporting is at Neon.
func (d *demoShop) providerDatabases() []string {
	if providerAddresses[d.provider] == "" {
		return []string{"reporting"}
	}
	return []string{"shop", "reporting"}
}

// copyDatabasesAndStartStateServer keeps the earlier state of the provider's databases, after which the reports lose a
// day. A second server is for rehearsals with rows. Because a provider restores a whole server, dbbot's own tables are
// then on the second one, too.
func (d *Demo) copyDatabasesAndStartStateServer(ctx context.Context) error {
	s := d.shop
	s.stateURL = s.databaseURL(s.readerRole, "dbbot")
	for _, name := range s.providerDatabases() {
		copySQL := fmt.Sprintf("CREATE DATABASE %s_then TEMPLATE %[1]s OWNER %s"+hiddenDatabaseSQL, name, s.ownerRole.name)
		if err := s.exec(ctx, "postgres", copySQL); err != nil {
			return err
		}
	}
	if err := s.exec(ctx, "reporting", deleteSalesSQL); err != nil {
		return err
	}

	own, err := privateserver.StartTemporary(ctx, privateserver.Options{})
	if err != nil {
		return err
	}
	d.addCleanupFunc(own.StopAndRemoveIfTemporary)
	s.rehearsalURL = ops.Secret(own.URL("postgres"))
	if providerAddresses[s.provider] == "" {
		return nil
	}
	s.stateURL = s.rehearsalURL
	d.printProgress("the databases are at an emulated provider, %s, without dbbot's own tables", s.provider)
	return nil
}

// swapPastAndPresentDatabases replaces the provider's databases with their state from the start of the demo, whichever
// earlier time is given. The zero time brings back the present state.
func (d *demoShop) swapPastAndPresentDatabases(ctx context.Context, pastTimeOrZero time.Time) {
	wantsEarlierState := !pastTimeOrZero.IsZero()
	if d.isRewound == wantsEarlierState {
		return
	}
	d.isRewound = wantsEarlierState
	for _, name := range d.providerDatabases() {
		_ = d.exec(ctx, "postgres", // it fails if the demo is just ending
			"ALTER DATABASE "+name+hiddenDatabaseSQL,
			"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '"+name+"'",
			fmt.Sprintf("ALTER DATABASE %s RENAME TO %[1]s_now; "+
				"ALTER DATABASE %[1]s_then RENAME TO %[1]s; "+
				"ALTER DATABASE %[1]s_now RENAME TO %[1]s_then", name),
			"ALTER DATABASE "+name+" ALLOW_CONNECTIONS true IS_TEMPLATE false")
	}
}

const (
	deleteOrdersSQL = `WITH items AS (DELETE FROM order_items WHERE order_id % 330 = 1)
		DELETE FROM orders WHERE id % 330 = 1`
	deleteSalesSQL = "DELETE FROM daily_sales WHERE day = (SELECT max(day) FROM daily_sales)"
	deleteTimeout  = time.Minute
)

// DeleteOrders deletes some orders with their items, like a faulty script.
func (d *Demo) DeleteOrders(ctx context.Context) (outcome string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()

	var count int64
	deleteOrders := func(ctx context.Context, conn *pgx.Conn) error {
		tag, err := conn.Exec(ctx, deleteOrdersSQL)
		count = tag.RowsAffected()
		return err
	}
	if err := d.shop.runSession(ctx, clientSession{"cleanup-script", "shop", deleteOrders}); err != nil {
		return "", err
	}

	if count == 0 {
		return "The orders are already deleted.", nil
	}
	return fmt.Sprintf("Deleted %d orders with their items.", count), nil
}

// takeLastNightsBackup takes a backup now, backdates it and verifies it.
func (d *Demo) takeLastNightsBackup(ctx context.Context, backups *service.Service) error {
	s := d.shop
	ignoreProgress := func(string, int64, int64) {}
	origin := service.Origin{By: "schedule"}
	manifest, err := backups.TakeBackup(ctx, "shop", origin, ignoreProgress)
	if err != nil {
		return err
	}
	folder := filepath.Join(s.cluster.Dir, "backups", "shop")
	id, err := backdateBackup(folder, manifest, lastNightlyBackupTime(time.Now()))
	if err != nil {
		return err
	}
	_, err = backups.VerifyAndRecord(ctx, "shop", id, backup.VerifyByRestoring, origin, ignoreProgress)
	return err
}

// lastNightlyBackupTime returns the last 3:00 UTC that is at least two hours ago.
func lastNightlyBackupTime(now time.Time) time.Time {
	backupTime := now.UTC().Truncate(24 * time.Hour).Add(3 * time.Hour)
	if now.Sub(backupTime) < 2*time.Hour {
		backupTime = backupTime.Add(-24 * time.Hour)
	}
	return backupTime
}

// backdateBackup changes the id and the times of a backup as if it had been taken at startedAt.
func backdateBackup(folder string, m backup.Manifest, startedAt time.Time) (backup.ID, error) {
	oldFolder := filepath.Join(folder, string(m.ID))
	duration := m.Finished.Sub(m.Started)
	m.ID = backup.NewID(m.Database, startedAt)
	m.Started = startedAt
	m.Finished = startedAt.Add(duration)
	text, err := json.MarshalIndent(m, "", "\t")
	if err != nil {
		return "", err
	}
	if err := os.WriteFile(filepath.Join(oldFolder, "manifest.json"), text, 0o600); err != nil {
		return "", err
	}
	return m.ID, os.Rename(oldFolder, filepath.Join(folder, string(m.ID)))
}
