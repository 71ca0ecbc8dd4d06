// Package statecmd has the sub-commands for dbbot's own tables: state, audit and requests. Read state.go first.
package statecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
)

type StateCommand struct {
	Move    stateMoveCommand    `cmd:"" help:"Move dbbot's own tables to a server that several instances share, or back to this machine."`
	Restore stateRestoreCommand `cmd:"" help:"Restore dbbot's own tables from their backup after they were lost."`
}

type stateMoveCommand struct {
	terminal.ConfigFlag
	terminal.ServerFlag
}

func (stateMoveCommand) Help() string {
	return "Stop dbbot first. With --server, this moves the tables to that database, which must be new. " +
		"Without it, they move to a DBBOT_STATE_URL that has none yet, " +
		"or else to dbbot's own server on this machine. " +
		"dbbot verifies the audit log in the new place before it switches. The old tables stay in the schema dbbot_moved."
}

// Run moves the tables, and writes their new address to the file of secrets that the service reads.
func (s stateMoveCommand) Run(ctx context.Context, p *terminal.Process) error {
	cfg, newConfig, err := s.loadOldAndNewConfig(ctx, p)
	if err != nil {
		return err
	}
	from, key, err := openStateDB(ctx, cfg)
	if err != nil {
		return err
	}
	defer from.Close()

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

// loadOldAndNewConfig returns the configuration with the present place of the tables, and with their destination.
func (s stateMoveCommand) loadOldAndNewConfig(
	ctx context.Context, p *terminal.Process,
) (from, to config.Config, err error) {
	from, err = config.Load(s.Config, p.Env, config.Need{})
	if err != nil {
		return from, to, err
	}
	isNew, err := state.NeedsNewPrivateServer(ctx, from)
	if isNew { // opening the old tables would create an empty private server
		err = terminal.NewUsageError("dbbot has no tables on this machine yet.",
			"To get the tables of a lost machine: dbbot state restore. For new tables on another server, set state.url.")
	}
	if err != nil {
		return from, to, err
	}

	to = from
	if to.State.URL, err = s.ServerURL(p); err != nil {
		return from, to, err
	}
	presentURL, err := state.FindTablesOutsideStateURL(ctx, from)
	if presentURL != "" {
		to.State.URL = cmp.Or(to.State.URL, from.State.URL)
		from.State.URL = presentURL
	}
	return from, to, err
}

// moveState copies all tables, verifies the copied audit log, and only then switches to the copy. A new private server
// is published before the old tables are given up, so that dbbot finds complete tables after a kill at any moment.
func moveState(ctx context.Context, p *terminal.Process, from *storage.Store, newConfig config.Config, key audit.Key) error {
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
func hasActiveTables(ctx context.Context, store *storage.Store) (exist bool) {
	const sql = "SELECT to_regnamespace('dbbot') IS NOT NULL"
	err := store.Pool().QueryRow(context.WithoutCancel(ctx), sql).Scan(&exist)
	return err == nil && exist
}

// verifyCopy accepts an audit log that has never had an entry.
func verifyCopy(ctx context.Context, p *terminal.Process, copied *storage.Store, key audit.Key) error {
	const unusedSQL = "SELECT seq = 0 AND NOT EXISTS (SELECT FROM dbbot.audit) FROM dbbot.audit_head"
	var isUnused bool
	if err := copied.Pool().QueryRow(ctx, unusedSQL).Scan(&isUnused); err != nil || isUnused {
		return err
	}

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
