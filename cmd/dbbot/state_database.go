package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/statedb"
)

type stateCommand struct {
	Move    stateMoveCommand    `cmd:"" help:"Move dbbot's own tables to a server that several replicas share, or back to this machine."`
	Restore stateRestoreCommand `cmd:"" help:"Restore dbbot's own tables from their backup on a new machine."`
}

type stateMoveCommand struct {
	configFlag
	serverFlag
}

func (stateMoveCommand) Help() string {
	return "Stop dbbot first. With --server, this moves the tables to that database, which must be new. Without it, the tables move to dbbot's own PostgreSQL server on this machine. " +
		"dbbot verifies the audit log in the new place before it switches. The old tables stay in the schema dbbot_moved."
}

// Run moves the tables, and writes their new address to the file of secrets that the service reads.
func (s stateMoveCommand) Run(ctx context.Context, p *process) error {
	cfg, from, key, err := openStateDBForAudit(ctx, s.Config, p)
	if err != nil {
		return err
	}
	defer from.Close()
	newConfig := cfg
	newConfig.State.URL, err = s.serverURL(p)
	if err != nil {
		return err
	}
	newURL := cmp.Or(newConfig.State.URL, privateserver.PersistentURL(cfg.PrivateServerDir()))
	if cfg.StateURL() == newURL {
		return newUsageError("dbbot's own tables are already there.",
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
	fmt.Fprintln(p.stdout, "dbbot's own tables are moved. Their address is in "+file+". For dbbot's own server, that file is empty.")
	reloaded, err := config.Load(s.Config, p.env, config.Need{})
	if err != nil || reloaded.StateURL() != newConfig.StateURL() {
		fmt.Fprintln(p.stdout, "The configuration still has the old address. Set state.url or DBBOT_STATE_URL to the content of that file.")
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
	return file, chownToFolderOwner(configDir, secretsDir, file)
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
	return openStateDBOn(ctx, server, cfg, statedb.Options{AuditKey: key})
}

// verifyAndMoveState copies all tables, verifies the copied audit record, and only then switches to the copy.
func verifyAndMoveState(ctx context.Context, p *process, from, to *statedb.Store, key audit.Key) error {
	return from.Relocate(ctx, to, func() error {
		verifier := &auditVerifier{entries: to.ReadAuditChain(ctx, 1), firstSeq: 1, key: key}
		return verifier.verifyAndReport(p.stdout)
	})
}

type stateRestoreCommand struct{ configFlag }

func (stateRestoreCommand) Help() string {
	return "Run this on a new machine before you start dbbot for the first time. It restores the latest backup from the store of the first database that has one. " +
		"DBBOT_AUDIT_KEY must be the key of the old machine."
}

// Run restores the newest backup into a temporary database on the same server, and moves its tables from there.
func (s stateRestoreCommand) Run(ctx context.Context, p *process) error {
	cfg, err := config.Load(s.Config, p.env, config.Need{})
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
	d, isConfigured := stateBackupSettings(cfg)
	if !isConfigured {
		return newUsageError("No store has backups of dbbot's own tables.",
			"dbbot takes these backups only without state.url, and if a database has a backup.store.")
	}
	store := service.New(nil, d)
	defer store.Close()
	stored, _, err := store.List(ctx, d.Name)
	if err == nil && len(stored) == 0 {
		err = newUsageError("There is no backup of dbbot's own tables in "+d.StoreURL+".", "Check backup.store.")
	}
	if err != nil {
		return err
	}
	progress := p.newProgressPrinter()
	defer progress.removeProgressLine()
	_, err = store.Restore(ctx, d.Name, stored[0].ID, service.Destination{Name: "restored"}, newTerminalOrigin(""), progress.update)
	if err != nil {
		return errorForTerminal(ctx, err)
	}
	progress.removeProgressLine()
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

// openStateDBIfEnabled opens dbbot's own database for a command that reads it, and returns an error if the configuration
// disables changes.
func openStateDBIfEnabled(ctx context.Context, cfg config.Config) (*statedb.Store, error) {
	if disabled := cfg.ChangesDisabledError(); disabled != nil {
		return nil, disabled
	}
	key, err := audit.NewKey(cfg.Audit.Key)
	if err != nil {
		return nil, err
	}
	return openStateDBForCommand(ctx, cfg, key)
}

// waitForPrivateServer waits until the private server of another dbbot, which has just been started, accepts connections.
func waitForPrivateServer(ctx context.Context, c config.Config) {
	ctx, cancel := context.WithTimeout(ctx, stateOpenTimeout)
	defer cancel()
	for ctx.Err() == nil {
		conn, err := connect.Open(ctx, connect.Options{URL: c.StateURL()})
		if err == nil {
			connect.Close(conn)
			return
		}
		ops.Sleep(ctx, 100*time.Millisecond)
	}
}

// openStateDBForCommand opens dbbot's own database next to a running dbbot. The command neither runs requests nor posts messages.
func openStateDBForCommand(ctx context.Context, c config.Config, key audit.Key) (*statedb.Store, error) {
	c = useStateTablesOfEarlierVersion(ctx, c)
	s, err := openStateDB(ctx, c, statedb.Options{AuditKey: key})
	if errors.Is(err, privateserver.ErrInUse) {
		waitForPrivateServer(ctx, c)
		return openStateDBOn(ctx, nil, c, statedb.Options{AuditKey: key})
	}
	return s, err
}

// openStateDB opens dbbot's own database. If the database is on dbbot's private server, openStateDB starts the server, which
// stops when the store is closed.
func openStateDB(ctx context.Context, cfg config.Config, o statedb.Options) (*statedb.Store, error) {
	server, err := startPrivateServerIfUsed(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return openStateDBOn(ctx, server, cfg, o)
}

// openStateDBOn opens dbbot's own database. ownServer is the private server that stops with the store, or nil for any other
// server.
func openStateDBOn(
	ctx context.Context, ownServer *privateserver.Cluster, c config.Config, o statedb.Options,
) (*statedb.Store, error) {
	ctx, cancel := context.WithTimeout(ctx, stateOpenTimeout)
	defer cancel()
	o.URL, o.Version, o.PolicyDigest = c.StateURL(), version(), c.PolicyDigest()
	if ownServer != nil {
		o.OwnServer = ownServer
	}
	s, err := statedb.Open(ctx, o)
	if err != nil && ownServer != nil {
		err = errors.Join(err, ownServer.StopAndRemoveIfTemporary())
	}
	return s, err
}

// startPrivateServerIfUsed starts dbbot's private PostgreSQL if dbbot's own tables are there, or should be created there.
// New tables go there if the configuration names no other place, the first database has none, its role may not create them, and the programs
// of a PostgreSQL server are installed. Otherwise the result is nil. Replicas share the tables in the first database.
func startPrivateServerIfUsed(ctx context.Context, cfg config.Config) (*privateserver.Cluster, error) {
	if cfg.State.URL != "" || cfg.Path == "" {
		return nil, nil
	}
	if !privateserver.HasServerData(cfg.PrivateServerDir()) {
		if _, err := privateserver.FindNewestBinaries(ctx); err != nil {
			return nil, nil
		}
		hasTables, canCreate, err := findStateTables(ctx, cfg.Databases[0].URL, cfg.Databases[0].Name)
		if err != nil || hasTables || canCreate {
			return nil, err
		}
	}
	return privateserver.StartOrCreatePersistent(ctx, cfg.PrivateServerDir())
}

// findStateTables reports whether a database has dbbot's own tables, and whether the role may create them.
func findStateTables(ctx context.Context, url ops.Secret, name string) (exist, canCreate bool, err error) {
	conn, err := connect.Open(ctx, connect.Options{URL: url, DisplayName: name})
	if err != nil {
		return false, false, err
	}
	defer connect.Close(conn)
	err = conn.QueryRow(ctx, "SELECT pg_catalog.to_regnamespace('dbbot') IS NOT NULL, "+
		"pg_catalog.has_database_privilege(pg_catalog.current_database()::pg_catalog.text, 'CREATE')").Scan(&exist, &canCreate)
	return exist, canCreate, err
}

// useStateTablesOfEarlierVersion corrects the address of dbbot's own tables. The first versions did not read DBBOT_STATE_URL if there was a
// configuration file, and kept the tables in the first database.
func useStateTablesOfEarlierVersion(ctx context.Context, cfg config.Config) config.Config {
	if !cfg.IsStateURLFromEnvironment || cfg.Path == "" || len(cfg.Databases) == 0 {
		return cfg
	}
	exist, _, err := findStateTables(ctx, cfg.State.URL, "state")
	if err != nil || exist { // the caller reports an error when it opens the database
		return cfg
	}
	first := cfg.Databases[0]
	exist, _, err = findStateTables(ctx, first.URL, first.Name)
	if err == nil && exist {
		cfg.State.URL = cmp.Or(first.MigrateURL, first.URL)
	}
	return cfg
}

const (
	// stateBackupName is the name of dbbot's own database in a backup store.
	stateBackupName = "dbbot"
	// stateBackupInterval limits how much of the record is lost together with a machine.
	stateBackupInterval = time.Hour
	stateBackupTimeout  = 50 * time.Second // less than a minute, because the scheduler tries again every minute
)

// stateBackupSettings returns the backup settings of dbbot's private server. Its backups go to the store of the first
// database that has one. isConfigured is false if there is no store, or if dbbot's own tables are on another server.
func stateBackupSettings(cfg config.Config) (d service.Database, isConfigured bool) {
	if cfg.State.URL != "" {
		return d, false
	}
	for _, database := range cfg.Databases {
		if database.Backup != nil && database.Backup.Store != "" {
			d = backupDatabase(config.Database{
				Name: stateBackupName, Environment: database.Environment, URL: cfg.StateURL(), Backup: database.Backup,
			})
			d.Retention = backup.RetentionRules{Last: 24, Daily: 7}
			return d, true
		}
	}
	return d, false
}

// backUpStateIfDue takes an hourly backup of dbbot's own tables if they are on its private server, and if something was recorded
// since the last backup.
func (ss *stateService) backUpStateIfDue(ctx context.Context) error {
	d, isConfigured := stateBackupSettings(ss.config)
	isDue := time.Since(ss.lastBackup.at) >= stateBackupInterval
	if !isConfigured || !isDue || !privateserver.HasServerData(ss.config.PrivateServerDir()) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stateBackupTimeout)
	defer cancel()
	state, err := ss.currentStore()
	if err != nil {
		return err
	}
	var lastSeq int64
	err = state.BackgroundPool().QueryRow(ctx, "SELECT seq FROM dbbot.audit_head").Scan(&lastSeq)
	if err != nil || lastSeq == ss.lastBackup.seq {
		return err
	}
	store := service.New(nil, d)
	defer store.Close()
	origin := service.Origin{By: "schedule", Why: "dbbot's own tables", RequestedAt: time.Now().UTC()}
	if _, err = store.TakeBackup(ctx, d.Name, origin, func(string, int64, int64) {}); err != nil {
		return err
	}
	ss.lastBackup.at, ss.lastBackup.seq = time.Now(), lastSeq
	_, _, err = store.Prune(ctx, d.Name, nil)
	return err
}
