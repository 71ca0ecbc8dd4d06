package privateserver

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/testkit"
)

// logFunc receives each line of a log.
type logFunc func(line string)

func (l logFunc) Write(p []byte) (int, error) {
	l(string(p))
	return len(p), nil
}

func TestKilledPersistentServerIsStartedAgainWithItsData(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	startTestCluster(t, Options{}) // skips the test if no server is installed
	dir := filepath.Join(createAccessibleDir(t), "postgres")
	c, err := StartOrCreatePersistent(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	defer c.StopAndRemoveIfTemporary()

	ctx, stop := context.WithTimeout(t.Context(), readyTimeout)
	runsAgain := make(chan struct{}, 1)
	log := slog.New(slog.NewTextHandler(logFunc(func(line string) {
		if isDown := strings.Contains(line, "has ended"); isDown && c.DownReason() == nil {
			t.Error("DownReason = nil after the end of the server, want the reason")
		}
		if strings.Contains(line, "runs again") {
			runsAgain <- struct{}{}
		}
	}), nil))
	var restarting sync.WaitGroup
	restarting.Go(func() { c.RestartWhenEnded(ctx, log) })
	defer restarting.Wait()
	defer stop()

	for _, sql := range []string{"CREATE TABLE record (entry int)", "INSERT INTO record VALUES (42)"} {
		conn, err := pgx.Connect(ctx, PersistentURL(dir).Reveal())
		if err == nil {
			defer conn.Close(ctx)
			_, err = conn.Exec(ctx, sql)
		}
		pid, isRunning := readPostmasterPID(c.dataDir())
		if err != nil || !isRunning || c.DownReason() != nil {
			t.Fatalf("%s: error = %v, reason = %v, want a running server", sql, err, c.DownReason())
		}

		_ = syscall.Kill(pid, syscall.SIGKILL)
		select {
		case <-runsAgain:
		case <-ctx.Done():
			t.Fatalf("the server does not run again: %v", c.DownReason())
		}
	}
}
