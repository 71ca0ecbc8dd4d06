package statecmd

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/ops/testkit"
)

// runFirstTick records events in dbbot's own tables and takes their backup, as a start does. It returns the log.
func (in *installation) runFirstTick(t *testing.T, events ...string) string {
	t.Helper()
	cfg, store := in.openState(t)
	in.store = store
	in.recordEvents(t, events...)
	store.Close()

	var log strings.Builder
	service := state.NewService(cfg, slog.New(slog.NewTextHandler(&log, nil)), nil)
	service.IsAtTerminal = true // Ping opens the database
	defer service.Close()
	testkit.FailOnError(t, errors.Join(service.Ping(t.Context()), service.BackUpIfDue(t.Context())))
	return log.String()
}

func TestLostTablesAreReportedAndRestoredAfterDbbotHasBegunNewOnes(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	a := newAfterLostMachine(t)
	if log := a.runFirstTick(t, "new", "tables", "with", "more"); !strings.Contains(log, "dbbot state restore") {
		t.Errorf("log = %q, want the advice to restore", log)
	}

	_, store := a.openState(t)
	a.expectRun(t, 2, "dbbot is running", "state", "restore")
	store.Close()

	a.vars["DBBOT_AUDIT_KEY"] = "another key of 32 bytes or more!"
	a.expectRun(t, 2, "not signed with the present DBBOT_AUDIT_KEY", "state", "restore")
	a.vars["DBBOT_AUDIT_KEY"] = programtest.AuditKey
	a.expectRun(t, 0, "OK: entries 1 to 4", "audit", "verify")

	a.expectRun(t, 0, "OK: entries 1 to 2", "state", "restore")
	a.expectRun(t, 0, "OK: entries 1 to 2", "audit", "verify")
	if kept, _ := filepath.Glob(filepath.Join(a.dir, "postgres", "replaced-*")); len(kept) != 1 {
		t.Errorf("folders of replaced tables = %q, want one", kept)
	}

	if log := a.runFirstTick(t, "three", "four", "five"); log != "" {
		t.Errorf("log after the restore = %q, want none", log)
	}
	a.expectRun(t, 2, "no backup has a longer audit log", "state", "restore")

	testkit.FailOnError(t, os.RemoveAll(filepath.Join(a.dir, "postgres")))
	a.expectRun(t, 0, "OK: entries 1 to 5", "state", "restore")
}

func TestRestoreNoticesCopyOfServiceConfiguration(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"copy": "databases: []", "service": "databases: []", "blank": "# no settings"} {
		programtest.WriteFile(t, filepath.Join(dir, name), text)
	}
	testkit.FailOnError(t, os.Symlink(dir, filepath.Join(dir, "link")))

	for files, want := range map[[2]string]bool{
		{"copy", "service"}:         true,
		{"service", "service"}:      false,
		{"service", "link/service"}: false,
		{"missing", "service"}:      false,
		{"copy", "blank"}:           false,
		{"copy", "missing"}:         false,
	} {
		if got := hidesOtherConfig(filepath.Join(dir, files[0]), filepath.Join(dir, files[1])); got != want {
			t.Errorf("%v: got %t, want %t", files, got, want)
		}
	}
}
