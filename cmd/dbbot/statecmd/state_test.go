package statecmd

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/statedb"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// newOwn returns an archive whose tables are in dbbot's private PostgreSQL.
func newOwn(t *testing.T) *archive {
	t.Helper()
	if _, err := privateserver.FindNewestBinaries(t.Context()); err != nil {
		t.Skip(err)
	}
	a := &archive{url: clustertest.NewDatabase(t), dir: t.TempDir()}
	if err := os.Chmod(filepath.Dir(a.dir), 0o755); err != nil { // root's dbbot runs the PostgreSQL server as another user
		t.Fatal(err)
	}
	_, readerURL := clustertest.NewRole(t, a.url, "reader", "") // which may not create the tables in the first database
	a.vars = map[string]string{"DATABASE_URL": readerURL, "DBBOT_AUDIT_KEY": programtest.AuditKey, "STORE": "file://" + t.TempDir()}
	a.write(t, "dbbot.yml", "databases: [{name: orders, environment: production, url: \"${DATABASE_URL}\", backup: {store: \"${STORE}\"}}]\n"+
		"policy: [{environments: ['*'], operate: {allow: [everyone]}}]\n")
	return a
}

// opened reads the current configuration, and opens its state database.
func (a *archive) opened(t *testing.T) (config.Config, *statedb.Store) {
	t.Helper()
	cfg, err := config.Load(filepath.Join(a.dir, "dbbot.yml"), configtest.NewEnvironment(a.vars), config.Need{})
	if err != nil {
		t.Fatal(err)
	}
	kept, err := state.OpenIfEnabled(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	return cfg, kept
}

// The tables move from the private server to another one and back, and the audit record is complete each time.
func TestOwnTablesMoveBothWays(t *testing.T) {
	t.Parallel()
	a := newOwn(t)
	cfg, kept := a.opened(t)
	if !privateserver.HasServerData(cfg.PrivateServerDir()) {
		t.Fatal("the tables are not in the private server")
	}
	a.kept = kept
	a.note(t, "one", "two", "three")
	kept.Close()

	server := clustertest.NewDatabase(t)
	a.vars["DBBOT_SERVER_URL"] = server
	a.said(t, 0, "OK: entries 1 to 3 are unchanged", "state", "move")
	a.said(t, 2, "are already there", "state", "move")
	a.said(t, 0, "OK: entries 1 to 3", "audit", "verify")
	if cfg, kept = a.opened(t); cfg.StateURL() != ops.Secret(server) {
		t.Error("the configuration does not lead to the server")
	}
	a.kept = kept
	a.note(t, "four")
	kept.Close()

	delete(a.vars, "DBBOT_SERVER_URL")
	a.said(t, 0, "OK: entries 1 to 4", "state", "move")
	a.said(t, 0, "OK: entries 1 to 4", "audit", "verify")
	cfg, kept = a.opened(t)
	kept.Close()
	if cfg.StateURL() != privateserver.PersistentURL(cfg.PrivateServerDir()) {
		t.Error("the configuration does not lead back")
	}
}

// newAfterLostMachine returns an installation without tables, whose store has a backup with two audit entries.
func newAfterLostMachine(t *testing.T) *archive {
	t.Helper()
	a := newOwn(t)
	cfg, kept := a.opened(t)
	a.kept = kept
	a.note(t, "one", "two")
	kept.Close()
	service := state.NewService(cfg, nil, nil)
	service.IsAtTerminal = true // Ping opens the database
	err := errors.Join(service.Ping(t.Context()), service.BackUpIfDue(t.Context()))
	service.Close()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(a.dir, "postgres")); err != nil {
		t.Fatal(err)
	}
	return a
}

// A new machine with the same key and store gets the record of a lost machine back.
func TestOwnTablesComeBackFromTheStore(t *testing.T) {
	t.Parallel()
	a := newAfterLostMachine(t)
	a.said(t, 0, "OK: entries 1 to 2", "state", "restore")
	a.said(t, 0, "OK: entries 1 to 2", "audit", "verify")
}

// If dbbot's tables are in the first database, as in earlier versions, they stay there.
func TestEarlierTablesStayWhereTheyAre(t *testing.T) {
	t.Parallel()
	a := newOwn(t)
	clustertest.Exec(t, a.url, "CREATE SCHEMA dbbot")
	a.vars["DATABASE_URL"] = a.url
	cfg, kept := a.opened(t)
	kept.Close()
	if privateserver.HasServerData(cfg.PrivateServerDir()) || !strings.Contains(cfg.StateURL().Reveal(), a.url) {
		t.Error("the tables are somewhere else")
	}
}

// Replicas without state.url share the tables in the first database, if its role may create them.
func TestReplicasShareTheFirstDatabase(t *testing.T) {
	t.Parallel()
	a := newOwn(t)
	a.vars["DATABASE_URL"] = a.url
	for range 2 {
		a.dir = t.TempDir()
		a.write(t, "dbbot.yml", "databases: [{name: orders, environment: production, url: \"${DATABASE_URL}\"}]\npolicy: [{environments: ['*'], change: {allow: [everyone]}}]\n")
		cfg, kept := a.opened(t)
		kept.Close()
		if privateserver.HasServerData(cfg.PrivateServerDir()) || cfg.StateURL() != ops.Secret(a.url) {
			t.Error("the tables are somewhere else")
		}
	}
}

// The first versions did not read DBBOT_STATE_URL beside a configuration file.
func TestStateURLOfTheEnvironmentDoesNotHideEarlierTables(t *testing.T) {
	t.Parallel()
	a := newOwn(t)
	a.vars["DATABASE_URL"] = a.url
	_, kept := a.opened(t)
	a.kept = kept
	a.note(t, "one", "two")
	kept.Close()
	a.vars["DBBOT_STATE_URL"] = clustertest.NewDatabase(t)
	a.said(t, 0, "OK: entries 1 to 2", "audit", "verify")
}
