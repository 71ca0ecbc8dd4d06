package statecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
)

type stateRestoreCommand struct {
	terminal.ConfigFlag
	Backup string `arg:"" optional:"" help:"The id of another backup. To list them: dbbot backup list dbbot --store URL"`
}

func (stateRestoreCommand) Help() string {
	return "Stop dbbot first. This restores the last backup before the loss, from the store of the first database that has one. " +
		"If dbbot has begun new tables since the loss, their folder stays under another name. " +
		"DBBOT_AUDIT_KEY must be the key of the lost tables."
}

// Run restores a backup into a temporary database on a new server, and moves its tables from there.
func (s stateRestoreCommand) Run(ctx context.Context, p *terminal.Process) error {
	if s.Config == "" && hidesOtherConfig(config.DefaultFile, config.SystemFile) {
		return terminal.NewUsageError("This folder has a "+config.DefaultFile+", and the service uses another one. Nothing was changed.",
			"To restore the tables of the service, add --config="+config.SystemFile)
	}

	cfg, err := config.Load(s.Config, p.Env, config.Need{})
	if err != nil {
		return err
	}
	key, err := audit.NewKey(cfg.Audit.Key)
	if err != nil {
		return err
	}
	settings, isConfigured := state.BackupSettings(cfg)
	if !isConfigured {
		return terminal.NewUsageError("No store has backups of dbbot's own tables.",
			"dbbot takes these backups only without state.url, and if a database has a backup.store.")
	}

	to := newPrivateDestination(cfg)
	settings.LiveURL, settings.BackupURL, settings.RestoreURL = to.url, to.url, to.url
	backups := service.New(nil, settings)
	defer backups.Close()
	chosen, err := s.chooseBackup(ctx, backups, settings)
	if err != nil {
		return err
	}

	current, err := openCurrentTables(ctx, cfg)
	if err != nil {
		return err
	}
	defer current.close()
	isLost := state.IsFromBeforeRecentLoss(chosen) || state.CountAuditEntries(chosen) > current.entryCount
	if s.Backup == "" && !isLost {
		return terminal.NewUsageError("dbbot has its own tables, and no backup has a longer audit log. Nothing was changed.",
			"To replace them anyway, add the id of a backup, such as "+string(chosen.ID)+".")
	}

	defer to.close()
	if err := to.open(ctx, cfg, key); err != nil {
		return err
	}
	fmt.Fprintln(p.Stdout, "Restoring the backup "+string(chosen.ID)+".")
	if err := restoreTemporaryDatabase(ctx, p, backups, settings.Name, chosen.ID); err != nil {
		return err
	}
	if err := moveRestoredTables(ctx, p, cfg, to, key); err != nil {
		return err
	}
	if err := current.setAside(p); err != nil {
		return err
	}
	if err := to.publish(ctx); err != nil {
		return err
	}
	return forgetLosses(ctx, backups)
}

// hidesOtherConfig finds a copy of the service's configuration. The folder of the file decides where the tables are.
func hidesOtherConfig(path, servicePath string) bool {
	settings, err := os.ReadFile(servicePath)
	if err != nil || config.IsBlank(settings) {
		return false
	}

	local, localErr := os.Stat(path)
	installed, installedErr := os.Stat(servicePath) // in the container, its folder is a link
	return localErr == nil && installedErr == nil && !os.SameFile(local, installed)
}

// forgetLosses keeps a later restore from choosing a backup that is older than the restored tables.
func forgetLosses(ctx context.Context, backups *service.Service) error {
	stored, _, err := backups.List(ctx, state.BackupName)
	for _, b := range ops.Filter(stored, state.IsFromBeforeRecentLoss) {
		err = errors.Join(err, backups.StopKeeping(ctx, state.BackupName, b.ID))
	}
	if err != nil {
		return &ops.Error{
			Message: "dbbot's own tables are restored, but dbbot could not note that in the backup store.",
			Hint:    "Start dbbot. Then check the store: dbbot check", Cause: err,
		}
	}
	return nil
}

func (s stateRestoreCommand) chooseBackup(ctx context.Context, backups *service.Service, settings service.Database) (backup.Backup, error) {
	if s.Backup != "" {
		return backups.Get(ctx, settings.Name, backup.ID(s.Backup))
	}

	chosen, err := state.ChooseBackupToRestore(ctx, backups)
	if err == nil && chosen.ID == "" {
		err = terminal.NewUsageError("There is no backup of dbbot's own tables in "+settings.StoreURL+".", "Check backup.store.")
	}
	return chosen, err
}

// currentTables are the tables that a restore replaces. Their server runs meanwhile, so that no dbbot can start with them.
type currentTables struct {
	serverDir  string
	server     *privateserver.Cluster // nil if it does not run
	entryCount int64
}

// openCurrentTables treats damaged tables like empty ones, because they need a restore most.
func openCurrentTables(ctx context.Context, cfg config.Config) (*currentTables, error) {
	current := &currentTables{serverDir: cfg.PrivateServerDir()}
	if !privateserver.HasServerData(current.serverDir) {
		return current, nil
	}

	server, err := privateserver.StartOrCreatePersistent(ctx, current.serverDir)
	if errors.Is(err, privateserver.ErrInUse) {
		return nil, terminal.NewUsageError("dbbot is running and uses its own tables.", "Stop it first. Nothing was changed.")
	}
	if err == nil {
		current.server = server
		current.entryCount = readAuditEntryCount(ctx, cfg)
	}
	return current, nil
}

// readAuditEntryCount returns 0 if the audit log cannot be read.
func readAuditEntryCount(ctx context.Context, cfg config.Config) (count int64) {
	conn, err := connect.Open(ctx, connect.Options{URL: cfg.StateURL()})
	if err != nil {
		return 0
	}
	defer connect.Close(conn)

	_ = conn.QueryRow(ctx, "SELECT seq FROM dbbot.audit_head").Scan(&count)
	return count
}

func (c *currentTables) close() {
	if c.server != nil {
		_ = c.server.StopAndRemoveIfTemporary()
		c.server = nil
	}
}

// setAside renames the folder of the data, which may have requests from after the loss.
func (c *currentTables) setAside(p *terminal.Process) error {
	c.close()
	if !privateserver.HasServerData(c.serverDir) {
		return nil
	}

	kept := filepath.Join(c.serverDir, "replaced-"+time.Now().UTC().Format("20060102-150405"))
	if err := os.Rename(filepath.Join(c.serverDir, "data"), kept); err != nil {
		return err
	}
	fmt.Fprintln(p.Stdout, "The replaced tables stay in "+kept+". You can delete that folder.")
	return nil
}

// restoredDatabase is the temporary database into which a backup is restored.
const restoredDatabase = "restored"

func restoreTemporaryDatabase(ctx context.Context, p *terminal.Process, backups *service.Service, name string, id backup.ID) error {
	progress := p.NewProgressPrinter()
	defer progress.RemoveProgressLine()

	into := service.Destination{Name: restoredDatabase}
	_, err := backups.Restore(ctx, name, id, into, services.NewTerminalOrigin(""), progress.Update)
	return terminal.AdaptError(ctx, err)
}

// moveRestoredTables moves the tables out of the temporary database, and drops that database.
func moveRestoredTables(ctx context.Context, p *terminal.Process, cfg config.Config, to *destination, key audit.Key) error {
	defer to.store.Pool().Exec(context.WithoutCancel(ctx), "DROP DATABASE "+restoredDatabase+" WITH (FORCE)")

	cfg.State.URL = ops.Secret(strings.Replace(to.url.Reveal(), "/postgres?", "/"+restoredDatabase+"?", 1))
	from, err := state.OpenOn(ctx, nil, cfg, storage.Options{AuditKey: key})
	if err != nil {
		return err
	}
	defer from.Close()

	err = storage.CheckAuditKey(ctx, from.Pool(), key)
	if errors.Is(err, storage.ErrWrongAuditKey) {
		return newOtherAuditKeyError(cfg)
	}
	if err != nil {
		return err
	}
	return from.Relocate(ctx, to.store, func() error { return verifyCopy(ctx, p, to.store, key) })
}

// newOtherAuditKeyError is what people get after `dbbot init` on a new machine, which has created a new key.
func newOtherAuditKeyError(cfg config.Config) error {
	file := filepath.Join(filepath.Dir(cfg.Path), config.CredentialsDir, "DBBOT_AUDIT_KEY")
	return terminal.NewUsageError(
		"The audit log of this backup was not signed with the present DBBOT_AUDIT_KEY. Nothing was changed.",
		"If you have the audit key of the lost machine, put it in "+file+", and run this again. "+
			"It is not the key of the backups. Otherwise, start dbbot. "+
			"It works without the old tables, and can restore your databases' backups. "+
			"Only earlier requests, their Undo buttons and the audit log are missing.")
}
