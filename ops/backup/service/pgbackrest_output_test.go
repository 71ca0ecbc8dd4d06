package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/pgbackrest"
)

// readCapturedOutput returns output that pgBackRest 2.45 printed for a small cluster.
func readCapturedOutput(t *testing.T, name string) []byte {
	t.Helper()
	output, err := os.ReadFile(filepath.Join("testdata", "pgbackrest", name+".json"))
	if err != nil {
		t.Fatal(err)
	}
	return output
}

func TestPgBackRestParserReadsBackupsAndWALArchive(t *testing.T) {
	i, err := pgbackrest.Parse(readCapturedOutput(t, "whole"), "shop")
	if err != nil || i.Fault != "" || i.Running || len(i.Backups) != 3 {
		t.Fatalf("Parse = %+v, %v; want 3 backups, no fault and none running", i, err)
	}
	want := pgbackrest.Backup{
		Label: "20261123-041701F", Kind: pgbackrest.Full, Finished: time.Unix(1795407424, 0).UTC(),
		StoredBytes: 3043479,
	}
	if got := i.Newest(pgbackrest.Full); *got != want {
		t.Errorf("newest full backup = %+v, want %+v", got, want)
	}
	for kind, label := range map[pgbackrest.Kind]string{
		pgbackrest.Differential: "20261123-041701F_20261123-041705D",
		pgbackrest.Incremental:  "20261123-041701F_20261123-041708I",
	} {
		if got := i.Newest(kind); got.Label != label || got.Kind != kind {
			t.Errorf("newest %s backup = %+v, want %s", kind, got, label)
		}
	}
	if got := i.Newest(); got.Kind != pgbackrest.Incremental {
		t.Errorf("newest backup = %+v, want the incremental one", got)
	}
	wantArchive := pgbackrest.WALArchive{ID: "15-1", Min: "000000010000000000000001", Max: "000000010000000000000006"}
	if len(i.Archive) != 1 || i.Archive[0] != wantArchive {
		t.Errorf("WAL archives = %+v, want 15-1 with segments 1 to 6", i.Archive)
	}
}

func TestPgBackRestParserReportsStanzaFaultsAndInvalidOutput(t *testing.T) {
	for name, want := range map[string]string{
		"none": "missing stanza path", "empty": "no valid backups",
		"denied": "[PathOpenError] unable to list file info for path '/var/lib/pgbackrest/backup': [13] Permission denied",
	} {
		i, err := pgbackrest.Parse(readCapturedOutput(t, name), "shop")
		if err != nil || i.Fault != want || len(i.Backups) != 0 || i.Newest() != nil {
			t.Errorf("%s: Parse = %+v, %v; want no backups and the fault %q", name, i, err, want)
		}
	}
	i, err := pgbackrest.Parse(readCapturedOutput(t, "empty"), "shop")
	if err != nil || len(i.Archive) != 1 || i.Archive[0].Max != "" {
		t.Errorf("Parse = %+v, %v; want one empty WAL archive", i, err)
	}
	// Later versions report a stanza that they cannot read like this.
	const lockedOutput = `[{"name":"[invalid]","status":{"code":99,"message":"other","lock":{"backup":{"held":true}}}}]`
	if i, err := pgbackrest.Parse([]byte(lockedOutput), "shop"); err != nil || i.Fault != "other" || !i.Running {
		t.Errorf("Parse = %+v, %v; want the fault \"other\" and a running backup", i, err)
	}
	for output, want := range map[string]string{
		"": "cannot read the output", "{}": "cannot read the output", "[]": "no stanza shop", `[{"name":"other","status":{"code":0}}]`: "no stanza shop", "[1]": "cannot read the output",
	} {
		_, err := pgbackrest.Parse([]byte(output), "shop")
		if !isUserError(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%q) = %v, want an ops.Error with %q", output, err, want)
		}
	}
}

func isUserError(err error) bool {
	_, ok := errors.AsType[*ops.Error](err)
	return ok
}

// installFakePgBackRest puts a script that replaces pgBackRest first on the search path.
func installFakePgBackRest(t *testing.T, script string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pgbackrest")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", filepath.Dir(path)+":"+os.Getenv("PATH"))
}

func TestReadInfoRunsPgBackRestAndExplainsItsFailures(t *testing.T) {
	path, err := filepath.Abs(filepath.Join("testdata", "pgbackrest", "whole.json"))
	if err != nil {
		t.Fatal(err)
	}
	checkArguments := `[ "$*" = "info --output=json --log-level-console=off --log-level-stderr=error --stanza=shop" ] || { echo "asked for $*" >&2; exit 3; }` + "\n"
	for name, tt := range map[string]struct{ script, want string }{
		"answers":   {checkArguments + "cat '" + path + "'", ""},
		"fails":     {"echo 'ERROR: [029]: unable to find password=swordfish\n\tin file' >&2; exit 29", `pgBackRest failed: ERROR: [029]: unable to find password=***\u000a\u0009in file`},
		"is silent": {"exit 5", "pgBackRest failed: exit status 5"},
		"floods":    {"head -c 40000000 /dev/zero", "dbbot cannot read the output of pgBackRest."},
	} {
		t.Run(name, func(t *testing.T) {
			installFakePgBackRest(t, tt.script)
			i, err := pgbackrest.ReadInfo(t.Context(), "shop")
			switch {
			case tt.want == "" && (err != nil || len(i.Backups) != 3):
				t.Errorf("ReadInfo = %+v, %v; want 3 backups", i, err)
			case tt.want != "" && (!isUserError(err) || fmt.Sprint(err) != tt.want):
				t.Errorf("error = %v, want %s", err, tt.want)
			}
		})
	}

	t.Setenv("PATH", t.TempDir())
	_, err = pgbackrest.ReadInfo(t.Context(), "shop")
	if !isUserError(err) || err.Error() != "pgBackRest is not installed here." {
		t.Errorf("error = %v, want that pgBackRest is not installed", err)
	}
}

// A program that does not end is killed after the timeout, together with its child processes.
func TestHangingPgBackRestIsKilledWhenContextEnds(t *testing.T) {
	fifo := filepath.Join(t.TempDir(), "started")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		_, _ = os.ReadFile(fifo) // waits until the program has written into it
		cancel()
	}()
	installFakePgBackRest(t, "sleep 1000 & echo started > '"+fifo+"'; wait")
	_, err := pgbackrest.ReadInfo(ctx, "shop")
	if !isUserError(err) || err.Error() != "pgBackRest did not answer in time." {
		t.Errorf("error = %v, want that pgBackRest did not answer in time", err)
	}
}
