package crashes

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// crashEnvironment has everything that the crash tests need: a PostgreSQL server that logs all statements, the workspace,
// Redis, and the instances.
type crashEnvironment struct {
	t     *testing.T
	space *workspace.Server
	world *worldtest.World // provides the environment of the instances; no instance runs in this process
	file  string           // the configuration file
	log   *programtest.LockedBuffer
	steps string

	serverLog *programtest.LockedBuffer // the log of the PostgreSQL server
	killed    atomic.Int64              // the time of the last kill, in nanoseconds since 1970
}

// startLoggingServer starts a server that logs every statement.
func startLoggingServer(t *testing.T, into io.Writer) *privateserver.Cluster {
	t.Helper()
	return clustertest.StartWithLog(t, map[string]string{"log_statement": "all", "shared_preload_libraries": "pg_stat_statements"}, into)
}

func newCrashEnvironment(t *testing.T) *crashEnvironment {
	t.Helper()
	witness := &programtest.LockedBuffer{}
	w, space := worldtest.NewEmptyWorld(t, programtest.CreateDatabases(t, startLoggingServer(t, witness)))
	file, err := filepath.Abs("testdata/crash.yml")
	if err != nil {
		t.Fatal(err)
	}
	return &crashEnvironment{
		t: t, world: w, space: space, file: file, serverLog: witness, log: w.Log,
		steps: filepath.Join(t.TempDir(), "steps"),
	}
}

// startInstance starts an instance that kills itself at a step, or never if crash is empty.
func (c *crashEnvironment) startInstance(crash string) *worldtest.Instance {
	c.t.Helper()
	testkit.TrackFolders(c.t, "testdata", "../testdata")

	before := c.sockets()
	process := exec.Command(os.Args[0], "serve", "--config", c.file)
	for _, name := range []string{
		"SLACK_API_URL", "SLACK_BOT_TOKEN", "SLACK_APP_TOKEN", "ORDERS_URL", "REPORTING_URL", "ORDERS_OWNER_URL", "REPORTING_OWNER_URL",
		"DBBOT_STATE_URL", "REDIS_URL", "DBBOT_AUDIT_KEY", "SHOP_URL", "SHOP_REPOSITORY", "SHOP_QUIET", "VERCEL_API", "VERCEL_TOKEN",
		"NEON_API", "NEON_API_KEY",
	} {
		value, _ := c.world.LookupEnv(name)
		process.Env = append(process.Env, name+"="+value)
	}
	process.Env = append(process.Env, programtest.AsProgramVariable+"=1", programtest.CrashPointVariable+"="+crash, programtest.StepsFileVariable+"="+c.steps, "PATH="+os.Getenv("PATH"), "TMPDIR="+os.TempDir())
	r := worldtest.StartInstanceProcess(c.t, process, c.log)
	c.waitUntil("an instance is connected", func() bool {
		for id := range c.sockets() {
			if !before[id] { // connections of a killed process may still be open for a while
				return true
			}
		}
		return !r.IsRunning()
	})
	return r
}

func (c *crashEnvironment) sockets() map[string]bool {
	ids := map[string]bool{}
	for _, socket := range c.space.Sockets() {
		ids[socket.ID] = true
	}
	return ids
}

// waitUntil waits until a condition is true that depends on other processes. While instances are killed, dbbot cannot keep its
// usual time limits.
func (c *crashEnvironment) waitUntil(what string, is func() bool) {
	c.t.Helper()
	for timeout := recoveryTimeout; !clustertest.Poll(c.t.Context(), timeout, is); {
		timeout = recoveryTimeout - time.Since(time.Unix(0, c.killed.Load()))
		if timeout <= 0 || c.t.Context().Err() != nil {
			c.t.Fatalf("%s: not within %v; the instances' log ends with:\n%s", what, recoveryTimeout,
				worldtest.LastLines(c.log.String(), 60))
		}
	}
}

// recoveryTimeout is how long a request may take to reach its true state after an instance has started. dbbot promises thirty seconds;
// the rest is for machines that are busy with other tests.
const recoveryTimeout = 2 * time.Minute

// listReachedSteps returns the steps that the instances have reached so far, each once, in the order of their first time.
func (c *crashEnvironment) listReachedSteps() (steps []string) {
	c.t.Helper()
	file, err := os.Open(c.steps)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		c.t.Fatal(err)
	}
	defer file.Close()
	seen := map[string]bool{}
	for lines := bufio.NewScanner(file); lines.Scan(); {
		if step := lines.Text(); !seen[step] {
			seen[step] = true
			steps = append(steps, step)
		}
	}
	return steps
}
