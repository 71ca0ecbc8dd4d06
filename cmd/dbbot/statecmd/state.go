// Package statecmd has the sub-commands for dbbot's own tables: state, audit and requests. Read state.go first.
package statecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/statedb"
)

type StateCommand struct {
	Move    stateMoveCommand    `cmd:"" help:"Move dbbot's own tables to a server that several instances share, or back to this machine."`
	Restore stateRestoreCommand `cmd:"" help:"Restore dbbot's own tables from their backup on a new machine."`
}

type stateMoveCommand struct {
	terminal.ConfigFlag
	terminal.ServerFlag
}

func (stateMoveCommand) Help() string {
	return "Stop dbbot first. With --server, this moves the tables to that database, which must be new. " +
		"Without it, the tables move to dbbot's own PostgreSQL server on this machine. " +
		"dbbot verifies the audit log in the new place before it switches. The old tables stay in the schema dbbot_moved."
}

// Run moves the tables, and writes their new address to the file of secrets that the service reads.
func (s stateMoveCommand) Run(ctx context.Context, p *terminal.Process) error {
	if err := s.checkTablesExist(ctx, p); err != nil {
		return err
	}
	cfg, from, key, err := openStateDBForAudit(ctx, s.Config, p)
	if err != nil {
		return err
	}
	defer from.Close()

	newConfig := cfg
	newConfig.State.URL, err = s.ServerURL(p)
	if err != nil {
		return err
	}
	newURL := cmp.Or(newConfig.State.URL, privateserver.PersistentURL(cfg.PrivateServerDir()))
	if cfg.StateURL() == newURL {
		return terminal.NewUsageError("dbbot's own tables are already there.",
			"Add the new server: --server postgres://user@host/database")
	}

	if err := moveState(ctx, p, from, newConfig, key); err != nil {
		return err
	}

	file, err := s.writeStateURL(filepath.Dir(cfg.Path), newConfig.State.URL)
	if err != nil {
		return err
	}
	fmt.Fprintln(p.Stdout, "dbbot's own tables are moved. Their address is in "+file+". For dbbot's own server, that file is empty.")
	reloaded, err := config.Load(s.Config, p.Env, config.Need{})
	if err != nil || reloaded.StateURL() != newConfig.StateURL() {
		fmt.Fprintln(p.Stdout, "The configuration still has the old address. Set state.url or DBBOT_STATE_URL to the content of that file.")
	}
	return nil
}

// checkTablesExist returns an error if opening the old tables would create an empty private server.
func (s stateMoveCommand) checkTablesExist(ctx context.Context, p *terminal.Process) error {
	cfg, err := config.Load(s.Config, p.Env, config.Need{})
	if err != nil {
		return err
	}
	isNew, err := state.NeedsNewPrivateServer(ctx, cfg)
	if isNew {
		return terminal.NewUsageError("dbbot has no tables on this machine yet.",
			"To get the tables of a lost machine: dbbot state restore. For new tables on another server, set state.url.")
	}
	return err
}

// moveState copies all tables, verifies the copied audit log, and only then switches to the copy. A new private server
// is published before the old tables are given up, so that dbbot finds complete tables after a kill at any moment.
func moveState(ctx context.Context, p *terminal.Process, from *statedb.Store, newConfig config.Config, key audit.Key) error {
	to := newDestination(newConfig)
	defer to.close()
	if err := to.open(ctx, newConfig, key); err != nil {
		return err
	}

	err := from.Relocate(ctx, to.store, func() error {
		if err := verifyCopy(ctx, p, to.store, key); err != nil {
			return err
		}
		return to.publish(ctx)
	})
	if err != nil && hasActiveTables(ctx, from) {
		return errors.Join(err, to.unpublish())
	}
	return err
}

// hasActiveTables returns false if the tables were given up, and if that cannot be found out.
func hasActiveTables(ctx context.Context, store *statedb.Store) (exist bool) {
	const sql = "SELECT to_regnamespace('dbbot') IS NOT NULL"
	err := store.Pool().QueryRow(context.WithoutCancel(ctx), sql).Scan(&exist)
	return err == nil && exist
}

func verifyCopy(ctx context.Context, p *terminal.Process, copied *statedb.Store, key audit.Key) error {
	verifier := &auditVerifier{entries: copied.ReadAuditChain(ctx, 1), firstSeq: 1, key: key}
	return verifier.verifyAndReport(p.Stdout)
}

// writeStateURL writes the address of dbbot's own database to the folder of secrets next to the configuration, and returns
// the file.
func (s stateMoveCommand) writeStateURL(configDir string, url ops.Secret) (file string, err error) {
	secretsDir := filepath.Join(configDir, config.CredentialsDir)
	file = filepath.Join(secretsDir, "DBBOT_STATE_URL")
	if err := os.MkdirAll(secretsDir, 0o700); err != nil {
		return "", err
	}
	if err := os.WriteFile(file, []byte(url.Reveal()+"\n"), 0o600); err != nil {
		return "", err
	}
	return file, terminal.ChownToFolderOwner(configDir, secretsDir, file)
}

type stateRestoreCommand struct{ terminal.ConfigFlag }

func (stateRestoreCommand) Help() string {
	return "Run this on a new machine before you start dbbot for the first time. " +
		"It restores the latest backup from the store of the first database that has one. " +
		"DBBOT_AUDIT_KEY must be the key of the old machine."
}

// Run restores the newest backup into a temporary database on the same server, and moves its tables from there.
func (s stateRestoreCommand) Run(ctx context.Context, p *terminal.Process) error {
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

	to := newDestination(cfg)
	settings.LiveURL, settings.BackupURL, settings.RestoreURL = to.url, to.url, to.url
	backups := service.New(nil, settings)
	defer backups.Close()
	stored, _, err := backups.List(ctx, settings.Name)
	if err != nil {
		return err
	}
	if len(stored) == 0 {
		return terminal.NewUsageError("There is no backup of dbbot's own tables in "+settings.StoreURL+".", "Check backup.store.")
	}

	defer to.close()
	if err := to.open(ctx, cfg, key); err != nil {
		return err
	}
	if err := restoreTemporaryDatabase(ctx, p, backups, settings.Name, stored[0].ID); err != nil {
		return err
	}
	if err := moveRestoredTables(ctx, p, cfg, to, key); err != nil {
		return err
	}
	return to.publish(ctx)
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
	from, err := state.OpenOn(ctx, nil, cfg, statedb.Options{AuditKey: key})
	if err != nil {
		return err
	}
	defer from.Close()
	return from.Relocate(ctx, to.store, func() error { return verifyCopy(ctx, p, to.store, key) })
}
