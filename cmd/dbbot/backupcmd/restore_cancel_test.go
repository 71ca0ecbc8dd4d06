package backupcmd

import (
	"bytes"
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

// interruptingWriter is a terminal at which somebody presses Ctrl-C when a phase begins.
type interruptingWriter struct {
	bytes.Buffer
	phase  string
	cancel context.CancelFunc
}

func (i *interruptingWriter) Write(p []byte) (int, error) {
	if strings.HasPrefix(string(p), i.phase) {
		i.cancel()
	}
	return i.Buffer.Write(p)
}

// After Ctrl-C in any phase, dbbot reports the cancellation, and nothing unfinished is left in the store or on the server.
func TestInterruptedBackupOrRestoreLeavesNothingBehind(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newBareMachine(t)
	d.expectExit(0, "backup", "now", "--store", d.store, "-d", "orders")
	for _, tt := range []struct {
		at   string
		args []string
	}{
		{"copying", []string{"backup", "now", "-d", "orders"}},
		{"checking", []string{"backup", "now", "-d", "orders"}},
		{"analysing", []string{"restore", "latest", "into", d.live + "_cancelled"}},
		{"comparing", []string{"restore", "latest", "into", d.live + "_cancelled"}},
		{"comparing", []string{"verify"}},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		var out bytes.Buffer
		errs := &interruptingWriter{phase: tt.at, cancel: cancel}
		code := programtest.Program.Run(ctx, append(tt.args, "--store", d.store), configtest.NewEnvironment(d.vars), &out, errs)
		if code == 0 || !strings.Contains(errs.String(), "Cancelled. Unfinished data was removed.") {
			t.Errorf("%s, cancelled at %s: exit %d, want a failure that reports the cancellation: %s%s",
				tt.args[0], tt.at, code, errs, &out)
		}
		cancel()
	}
	if left := d.listDatabases(d.live + "_cancelled"); len(left) > 0 {
		t.Errorf("remaining databases = %q, want none", left)
	}
	if found, _ := filepath.Glob(strings.TrimPrefix(d.store, "file://") + "/orders/*"); len(found) != 1 {
		t.Errorf("backups in the store = %q, want only the first one", found)
	}
}
