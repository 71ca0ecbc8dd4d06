package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestBatchesAreLimitedByCountAndBytes(t *testing.T) {
	const half, large = maxBatchBytes / 2, maxBatchBytes
	for _, test := range []struct {
		bytes       []int64
		wantLengths []int
	}{
		{nil, nil},
		{make([]int64, 2*maxBatchScripts+1), []int{maxBatchScripts, maxBatchScripts, 1}},
		{[]int64{0, 1, large, 0, 1}, []int{2, 1, 2}},
		{[]int64{large, large}, []int{1, 1}},
		{[]int64{half, 1, half, 1}, []int{2, 2}},
	} {
		batches := splitIntoBatches(test.bytes, func(size int64) int64 { return size })
		lengths := ops.Map(batches, func(batch []int64) int { return len(batch) })
		if !slices.Equal(lengths, test.wantLengths) || !slices.Equal(slices.Concat(batches...), test.bytes) {
			t.Errorf("batches of %v = %v, want the lengths %v", test.bytes, batches, test.wantLengths)
		}
	}
}

func TestEachScriptOfBatchIsItsOwnTransaction(t *testing.T) {
	t.Parallel()
	conn := clustertest.Connect(t, newExclusiveDatabase(t))
	scripts := [][2]string{ // with the SQLSTATE that each must get
		{"SET LOCAL search_path = ''; CREATE TABLE public.first ()", ""},
		{"CREATE TABLE undone (); SELECT 1 / 0", pgerrcode.DivisionByZero},
		{"SELECT 'unterminated", pgerrcode.SyntaxError},
		{"-- only a comment", ""},
		{"SELECT FROM undone", pgerrcode.UndefinedTable},
		{"DO $$BEGIN ASSERT NOT EXISTS (SELECT FROM pg_locks WHERE relation = 'first'::regclass); END$$", ""},
	}

	failures, err := execBatch(t.Context(), conn, ops.Map(scripts, func(script [2]string) string { return script[0] }))
	must(t, err)

	for i, script := range scripts {
		if connect.SQLState(failures[i]) != script[1] {
			t.Errorf("%s: error = %v, want the SQLSTATE %q", script[0], failures[i], script[1])
		}
	}
	must(t, conn.Ping(t.Context()))
}

func TestBatchMayExceedNetworkBuffersInBothDirections(t *testing.T) {
	t.Parallel()
	conn := clustertest.Connect(t, newExclusiveDatabase(t))
	scripts := slices.Repeat([]string{"SELECT '" + strings.Repeat("x", 1<<20) + "'"}, 24)

	failures, err := execBatch(t.Context(), conn, scripts)

	if err != nil || len(failures) != len(scripts) || errors.Join(failures...) != nil {
		t.Errorf("failures = %v, error = %v; want none", failures, err)
	}
}

func TestInterruptedBatchClosesItsSession(t *testing.T) {
	t.Parallel()
	url := newExclusiveDatabase(t)
	unread := slices.Repeat([]string{"-- " + strings.Repeat("x", 1<<20)}, 24) // the write blocks
	for _, interruption := range []string{"cancelled", "terminated"} {
		conn := clustertest.Connect(t, url)
		session := fmt.Sprintf("FROM pg_stat_activity WHERE pid = %d AND wait_event = 'PgSleep'", conn.PgConn().PID())
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			_, err := execBatch(ctx, conn, append([]string{"SELECT pg_sleep(600)"}, unread...))
			ended <- err
		}()
		clustertest.WaitUntil(t, "the batch runs", func() bool { return queryText(t, url, "SELECT count(*)::text "+session) == "1" })

		if interruption == "cancelled" {
			cancel()
		} else {
			clustertest.Exec(t, url, "SELECT pg_terminate_backend(pid) "+session)
		}

		if err := <-ended; !isServerFailure(err) || !conn.IsClosed() {
			t.Errorf("%s: error = %v, closed = %t; want a failure of the server and a closed session", interruption, err, conn.IsClosed())
		}
		cancel()
	}
}
