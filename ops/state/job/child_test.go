package job

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"syscall"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Environment variables of a worker process.
const (
	childURLEnv        = "DBBOT_JOB_CHILD"
	childCrashPointEnv = "DBBOT_JOB_STEP"  // the crash point at which the process sends itself the signal
	childSignalEnv     = "DBBOT_JOB_BLOW"  // "kill" or "stop"
	childHangsEnv      = "DBBOT_JOB_HANGS" // if set, runs continue until they are cancelled
)

// runChildWorker runs a worker in this process, which a test has started.
func runChildWorker() int {
	ctx, stop := newSignalContext()
	defer stop()
	if step := os.Getenv(childCrashPointEnv); step != "" {
		crashSignal := map[string]syscall.Signal{"kill": syscall.SIGKILL, "stop": syscall.SIGSTOP}[os.Getenv(childSignalEnv)]
		var once sync.Once
		ctx = ops.WithCrashPoints(ctx, func(reached string) {
			if reached == step {
				once.Do(func() {
					awake := make(chan os.Signal, 1)
					signal.Notify(awake, syscall.SIGCONT)
					_ = syscall.Kill(os.Getpid(), crashSignal) // cannot fail, because this is our own process
					<-awake                                    // another thread may get the signal first, so this one must stop here
				})
			}
		})
	}
	d := &fakeHandler{}
	if os.Getenv(childHangsEnv) != "" {
		d.run = func(ctx context.Context, r approval.Request, p func(string, int64, int64)) RunResult {
			fmt.Println("runs", int64(r.ID))
			return d.runUntilCancelled(ctx, r, p)
		}
	}
	r, err := openInstance(ctx, os.Getenv(childURLEnv), slog.New(slog.NewTextHandler(os.Stderr, nil)), d)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer r.Store.Close()
	if err := r.Run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// workerProcess is a worker process that a test can kill.
type workerProcess struct {
	*exec.Cmd
	stdout io.Reader
	log    *strings.Builder
}

func (e *environment) startWorkerProcess(environment ...string) *workerProcess {
	e.Helper()
	p := &workerProcess{Cmd: exec.Command(os.Args[0]), log: &strings.Builder{}}
	p.Env = append(append(os.Environ(), childURLEnv+"="+e.url), environment...)
	p.Stderr = p.log
	stdout, err := p.StdoutPipe()
	if err == nil {
		err = p.Start()
	}
	if err != nil {
		e.Fatal(err)
	}
	p.stdout = stdout
	e.Cleanup(func() {
		_ = p.Process.Kill() // may have ended already
		_ = p.Wait()
		if e.Failed() {
			e.Log(p.log)
		}
	})
	return p
}

// countWorkers returns the number of living workers.
func (e *environment) countWorkers(r *instance) (n int) {
	e.Helper()
	if err := r.Store.Pool().QueryRow(e.Context(), "SELECT count(*) "+livingWorkersSQL, int64(ops.WorkerLockClass)).Scan(&n); err != nil {
		e.Fatal(err)
	}
	return n
}
