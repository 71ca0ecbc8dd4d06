package statecmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// newWithPrivateServer returns an installation whose tables are in dbbot's private PostgreSQL.
func newWithPrivateServer(t *testing.T) *installation {
	t.Helper()
	clustertest.RequirePostgres(t)
	a := &installation{url: clustertest.NewDatabase(t), dir: t.TempDir()}
	if err := os.Chmod(filepath.Dir(a.dir), 0o755); err != nil { // root's dbbot runs the PostgreSQL server as another user
		t.Fatal(err)
	}
	_, readerURL := clustertest.NewRole(t, a.url, "reader", "") // which may not create the tables in the first database
	a.vars = map[string]string{"DATABASE_URL": readerURL, "DBBOT_AUDIT_KEY": programtest.AuditKey, "STORE": "file://" + t.TempDir()}
	a.writeFile(t, "dbbot.yml", "databases: [{name: orders, environment: production, url: \"${DATABASE_URL}\", backup: {store: \"${STORE}\"}}]\n"+
		"policy: [{environments: ['*'], operate: {allow: [everyone]}}]\n")
	return a
}

// openState reads the current configuration, and opens its state database.
func (in *installation) openState(t *testing.T) (config.Config, *storage.Store) {
	t.Helper()
	cfg, err := config.Load(filepath.Join(in.dir, "dbbot.yml"), configtest.NewEnvironment(in.vars), config.Need{})
	if err != nil {
		t.Fatal(err)
	}
	store, err := state.OpenIfEnabled(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	return cfg, store
}

// The tables move from the private server to another one and back, and the audit record is complete each time.
func TestStateMoveKeepsAuditLogInBothDirections(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	a := newWithPrivateServer(t)
	cfg, store := a.openState(t)
	if !privateserver.HasServerData(cfg.PrivateServerDir()) {
		t.Fatal("the tables are not in the private server")
	}
	a.store = store
	a.recordEvents(t, "one", "two", "three")
	store.Close()

	server := clustertest.NewDatabase(t)
	a.vars["DBBOT_SERVER_URL"] = server
	a.expectRun(t, 0, "OK: entries 1 to 3 are unchanged", "state", "move")
	a.expectRun(t, 2, "are already there", "state", "move")
	a.expectRun(t, 0, "OK: entries 1 to 3", "audit", "verify")
	if cfg, store = a.openState(t); cfg.StateURL() != ops.Secret(server) {
		t.Error("state URL after the move is the old one, want the new server")
	}
	a.store = store
	a.recordEvents(t, "four")
	store.Close()

	delete(a.vars, "DBBOT_SERVER_URL")
	a.expectRun(t, 0, "OK: entries 1 to 4", "state", "move")
	a.expectRun(t, 0, "OK: entries 1 to 4", "audit", "verify")
	cfg, store = a.openState(t)
	store.Close()
	if cfg.StateURL() != privateserver.PersistentURL(cfg.PrivateServerDir()) {
		t.Error("state URL after the second move is another one, want the private server")
	}
}

// newAfterLostMachine returns an installation without tables, whose store has a backup with two audit entries.
func newAfterLostMachine(t *testing.T) *installation {
	t.Helper()
	a := newWithPrivateServer(t)
	a.runFirstTick(t, "one", "two")
	if err := os.RemoveAll(filepath.Join(a.dir, "postgres")); err != nil {
		t.Fatal(err)
	}
	return a
}

// A new machine with the same key and store gets the record of a lost machine back.
func TestStateRestoreRecoversAuditLogFromBackup(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	a := newAfterLostMachine(t)
	a.expectRun(t, 0, "OK: entries 1 to 2", "state", "restore")
	a.expectRun(t, 0, "OK: entries 1 to 2", "audit", "verify")
}

// If dbbot's tables are in the first database, as in earlier versions, they stay there.
func TestExistingStateTablesStayInFirstDatabase(t *testing.T) {
	t.Parallel()
	a := newWithPrivateServer(t)
	clustertest.Exec(t, a.url, "CREATE SCHEMA dbbot")
	a.vars["DATABASE_URL"] = a.url
	cfg, store := a.openState(t)
	store.Close()
	if privateserver.HasServerData(cfg.PrivateServerDir()) || !strings.Contains(cfg.StateURL().Reveal(), a.url) {
		t.Error("the tables are on another server, want them in the first database")
	}
}

// Instances with Redis and without state.url share the tables in the first database, if its role may create them.
func TestInstancesWithoutStateURLShareFirstDatabase(t *testing.T) {
	t.Parallel()
	a := newWithPrivateServer(t)
	a.vars["DATABASE_URL"] = a.url
	for range 2 {
		a.dir = t.TempDir()
		a.writeFile(t, "dbbot.yml", handWrittenConfig+"redis: {url: 'redis://127.0.0.1:1'}")
		cfg, store := a.openState(t)
		store.Close()
		if privateserver.HasServerData(cfg.PrivateServerDir()) || cfg.StateURL() != ops.Secret(a.url) {
			t.Error("the tables are on another server, want them in the first database")
		}
	}
}

func TestStateURLVariableDoesNotHideExistingTables(t *testing.T) {
	t.Parallel()
	a := newWithPrivateServer(t)
	a.vars["DATABASE_URL"] = a.url
	clustertest.Exec(t, a.url, "CREATE SCHEMA dbbot")
	_, store := a.openState(t)
	a.store = store
	a.recordEvents(t, "one", "two")
	store.Close()
	a.vars["DBBOT_STATE_URL"] = clustertest.NewDatabase(t)
	a.expectRun(t, 2, "dbbot state move", "audit", "verify")

	a.expectRun(t, 0, "own tables are moved", "state", "move")
	a.vars["DATABASE_URL"] = clustertest.NewDatabase(t)
	a.expectRun(t, 0, "OK: entries 1 to ", "audit", "verify")
}

const handWrittenConfig = `databases: [{name: orders, environment: production, url: "${DATABASE_URL}"}]
policy: [{environments: ['*'], change: {allow: [everyone]}}]
`

func TestOwnerLoginGetsPrivateServer(t *testing.T) {
	t.Parallel()
	a := newWithPrivateServer(t)
	a.vars["DATABASE_URL"] = a.url
	cfg, store := a.openState(t)
	store.Close()

	notes := state.DescribeUseOfFirstDatabase(t.Context(), cfg)
	if !privateserver.HasServerData(cfg.PrivateServerDir()) || notes != nil {
		t.Error("the tables are in the first database, want them on the private server")
	}
}

func TestUnusableFolderIsNamed(t *testing.T) {
	t.Parallel()
	a := newWithPrivateServer(t)
	a.vars["DATABASE_URL"] = a.url
	a.writeFile(t, "postgres", "a file in the place of the folder")
	cfg, store := a.openState(t)
	store.Close()

	notes := state.DescribeUseOfFirstDatabase(t.Context(), cfg)
	if len(notes) != 1 || !strings.Contains(notes[0].Summary, "in orders, because dbbot cannot create its own server") {
		t.Errorf("notes = %+v, want the first database and the reason", notes)
	}
}

func TestOutageBeginsNoSecondState(t *testing.T) {
	t.Parallel()
	a := newWithPrivateServer(t)
	a.vars["DATABASE_URL"] = "postgres://owner@127.0.0.1:1/orders"

	for _, stateURL := range []string{"", a.url} {
		a.vars["DBBOT_STATE_URL"] = stateURL
		cfg, err := config.Load(filepath.Join(a.dir, "dbbot.yml"), configtest.NewEnvironment(a.vars), config.Need{})
		testkit.FailOnError(t, err)

		if store, err := state.OpenIfEnabled(t.Context(), cfg); err == nil {
			store.Close()
			t.Errorf("DBBOT_STATE_URL is set = %t: got new tables, want an error", stateURL != "")
		}
	}
}

func TestStateMoveAcceptsAnEmptyAuditLogButNoEmptiedOne(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	unused := newWithPrivateServer(t)
	_, store := unused.openState(t)
	store.Close()
	unused.vars["DBBOT_SERVER_URL"] = clustertest.NewDatabase(t)
	unused.expectRun(t, 0, "dbbot's own tables are moved", "state", "move")

	emptied := newInFirstDatabase(t)
	emptied.tamperWithAudit(t, "DELETE FROM dbbot.audit")
	emptied.vars["DBBOT_SERVER_URL"] = clustertest.NewDatabase(t)
	emptied.expectRun(t, 2, "There are no entries", "state", "move")
}
