package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

func TestLoadRecordsRefusalsWithTheirEntriesInAllBatches(t *testing.T) {
	t.Parallel()
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))
	entries := slices.Repeat([]string{"SELECT 1"}, maxBatchEntries+2)
	entries[1] = "SELECT 1 / 0"
	entries[maxBatchEntries] = "no statement"

	var refused []string
	err := Load(t.Context(), conn, entries, strings.TrimSpace, func(entry string, failure error) error {
		if failure != nil {
			refused = append(refused, entry)
		}
		return nil
	})

	if want := []string{"SELECT 1 / 0", "no statement"}; err != nil || !slices.Equal(refused, want) {
		t.Errorf("refused = %q, error = %v; want %q", refused, err, want)
	}
}

func TestEachScriptOfBatchIsItsOwnTransaction(t *testing.T) {
	t.Parallel()
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))
	scripts := [][2]string{ // with the SQLSTATE that each must get
		{"SET LOCAL search_path = ''; CREATE TABLE public.first ()", ""},
		{"CREATE TABLE undone (); SELECT 1 / 0", pgerrcode.DivisionByZero},
		{"SELECT 'unterminated", pgerrcode.SyntaxError},
		{"-- only a comment", ""},
		{"SELECT FROM undone", pgerrcode.UndefinedTable},
		{"DO $$BEGIN ASSERT NOT EXISTS (SELECT FROM pg_locks WHERE relation = 'first'::regclass); END$$", ""},
	}

	failures, err := ExecBatch(t.Context(), conn, ops.Map(scripts, func(script [2]string) string { return script[0] }))
	testkit.FailOnError(t, err)

	for i, script := range scripts {
		if connect.SQLState(failures[i]) != script[1] {
			t.Errorf("%s: error = %v, want the SQLSTATE %q", script[0], failures[i], script[1])
		}
	}
	testkit.FailOnError(t, conn.Ping(t.Context()))
}

func TestBatchMayExceedNetworkBuffersInBothDirections(t *testing.T) {
	t.Parallel()
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))
	scripts := slices.Repeat([]string{"SELECT '" + strings.Repeat("x", 1<<20) + "'"}, 24)

	failures, err := ExecBatch(t.Context(), conn, scripts)

	if err != nil || len(failures) != len(scripts) || errors.Join(failures...) != nil {
		t.Errorf("failures = %v, error = %v; want none", failures, err)
	}
}

func TestInterruptedBatchClosesItsSession(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	unread := slices.Repeat([]string{"-- " + strings.Repeat("x", 1<<20)}, 24) // the write blocks
	for _, interruption := range []string{"cancelled", "terminated"} {
		conn := clustertest.Connect(t, url)
		session := fmt.Sprintf("FROM pg_stat_activity WHERE pid = %d AND wait_event = 'PgSleep'", conn.PgConn().PID())
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			_, err := ExecBatch(ctx, conn, append([]string{"SELECT pg_sleep(600)"}, unread...))
			ended <- err
		}()
		clustertest.WaitUntil(t, "the batch runs", func() bool {
			return clustertest.QueryText(t, url, "SELECT count(*)::text "+session) == "1"
		})

		if interruption == "cancelled" {
			cancel()
		} else {
			clustertest.Exec(t, url, "SELECT pg_terminate_backend(pid) "+session)
		}

		err := <-ended
		isInterrupted := errors.Is(err, context.Canceled) || connect.SQLState(err) == pgerrcode.AdminShutdown
		isBroken := err != nil && connect.SQLState(err) == ""
		hasFailed := isInterrupted || isBroken
		if !hasFailed || !conn.IsClosed() {
			t.Errorf("%s: error = %v, closed = %t; want both", interruption, err, conn.IsClosed())
		}
		cancel()
	}
}
