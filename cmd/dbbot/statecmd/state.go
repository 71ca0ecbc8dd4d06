// Package statecmd has the sub-commands for dbbot's own tables: state, audit and requests. Read state.go first.
package statecmd

import (
	"cmp"
	"context"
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
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/statedb"
)

type StateCommand struct {
	Move    stateMoveCommand    `cmd:"" help:"Move dbbot's own tables to a server that several replicas share, or back to this machine."`
	Restore stateRestoreCommand `cmd:"" help:"Restore dbbot's own tables from their backup on a new machine."`
}

type stateMoveCommand struct {
	terminal.ConfigFlag
	terminal.ServerFlag
}

func (stateMoveCommand) Help() string {
	return "Stop dbbot first. With --server, this moves the tables to that database, which must be new. Without it, the tables move to dbbot's own PostgreSQL server on this machine. " +
		"dbbot verifies the audit log in the new place before it switches. The old tables stay in the schema dbbot_moved."
}

// Run moves the tables, and writes their new address to the file of secrets that the service reads.
func (s stateMoveCommand) Run(ctx context.Context, p *terminal.Process) error {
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
	to, err := openOrCreateStateDB(ctx, newConfig, key)
	if err != nil {
		return err
	}
	defer to.Close()
	if err := verifyAndMoveState(ctx, p, from, to, key); err != nil {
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

// openOrCreateStateDB opens dbbot's own database, and creates its tables if necessary. If the configuration has no
// state.url, it uses dbbot's private server, even if the first database has dbbot's tables.
func openOrCreateStateDB(ctx context.Context, cfg config.Config, key audit.Key) (s *statedb.Store, err error) {
	var server *privateserver.Cluster
	if cfg.State.URL == "" {
		server, err = privateserver.StartOrCreatePersistent(ctx, cfg.PrivateServerDir())
		if err != nil {
			return nil, err
		}
	}
	return state.OpenOn(ctx, server, cfg, statedb.Options{AuditKey: key})
}

// verifyAndMoveState copies all tables, verifies the copied audit record, and only then switches to the copy.
func verifyAndMoveState(ctx context.Context, p *terminal.Process, from, to *statedb.Store, key audit.Key) error {
	return from.Relocate(ctx, to, func() error {
		verifier := &auditVerifier{entries: to.ReadAuditChain(ctx, 1), firstSeq: 1, key: key}
		return verifier.verifyAndReport(p.Stdout)
	})
}

type stateRestoreCommand struct{ terminal.ConfigFlag }

func (stateRestoreCommand) Help() string {
	return "Run this on a new machine before you start dbbot for the first time. It restores the latest backup from the store of the first database that has one. " +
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
	to, err := openOrCreateStateDB(ctx, cfg, key)
	if err != nil {
		return err
	}
	defer to.Close()
	d, isConfigured := state.BackupSettings(cfg)
	if !isConfigured {
		return terminal.NewUsageError("No store has backups of dbbot's own tables.",
			"dbbot takes these backups only without state.url, and if a database has a backup.store.")
	}
	store := service.New(nil, d)
	defer store.Close()
	stored, _, err := store.List(ctx, d.Name)
	if err == nil && len(stored) == 0 {
		err = terminal.NewUsageError("There is no backup of dbbot's own tables in "+d.StoreURL+".", "Check backup.store.")
	}
	if err != nil {
		return err
	}
	progress := p.NewProgressPrinter()
	defer progress.RemoveProgressLine()
	_, err = store.Restore(ctx, d.Name, stored[0].ID, service.Destination{Name: "restored"}, services.NewTerminalOrigin(""), progress.Update)
	if err != nil {
		return terminal.AdaptError(ctx, err)
	}
	progress.RemoveProgressLine()
	defer to.Pool().Exec(context.WithoutCancel(ctx), "DROP DATABASE restored WITH (FORCE)")
	restoredConfig := cfg
	restoredConfig.State.URL = ops.Secret(strings.Replace(d.RestoreURL.Reveal(), "/postgres?", "/restored?", 1))
	from, err := openOrCreateStateDB(ctx, restoredConfig, key)
	if err != nil {
		return err
	}
	defer from.Close()
	return verifyAndMoveState(ctx, p, from, to, key)
}
