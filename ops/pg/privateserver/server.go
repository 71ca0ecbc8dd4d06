package privateserver

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// server is a child process.
type server struct {
	process *os.Process
	done    chan struct{} // closed when the process has ended
}

const readyLine = "database system is ready to accept connections"

// startServer starts the command and waits until the server's log says that it is ready.
func startServer(ctx context.Context, command []string, owner serverUser, copyLogTo io.Writer) (*server, error) {
	s := &server{done: make(chan struct{})}
	started, log := make(chan error, 1), newServerLog(copyLogTo)
	go s.runProcess(command, owner, log, started)
	if err := <-started; err != nil {
		return nil, err
	}
	select {
	case <-log.ready:
		return s, nil
	case <-s.done:
		return nil, &ops.Error{Message: "PostgreSQL ended before it was ready.", Hint: lastLine(log.lastLines())}
	case <-time.After(readyTimeout):
		return nil, errors.Join(errors.New("PostgreSQL was not ready within "+readyTimeout.String()), s.shutDown())
	case <-ctx.Done():
		return nil, errors.Join(context.Cause(ctx), s.shutDown())
	}
}

// runProcess starts the child and waits for its end on the same operating system thread. Linux ends the child (Pdeathsig) when the thread
// that started it ends, not only when the process does.
func (s *server) runProcess(command []string, owner serverUser, log *serverLog, started chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer close(s.done)
	child := exec.Command(command[0], command[1:]...)
	child.Env, child.SysProcAttr = cleanEnvironment(), owner.processAttributes()
	child.Dir = "/"
	child.Stderr = log
	child.WaitDelay = time.Second // a grandchild may hold the pipe a little longer
	if err := child.Start(); err != nil {
		started <- err
		return
	}
	s.process = child.Process
	started <- nil
	_ = child.Wait() // its log says how it ended
}

// shutDown requests a fast shutdown, then an immediate one, and finally kills the server.
func (s *server) shutDown() error {
	steps := []struct {
		signal  os.Signal
		timeout time.Duration
	}{
		{syscall.SIGINT, fastShutdownTimeout},
		{syscall.SIGQUIT, immediateShutdownTimeout},
		{syscall.SIGKILL, immediateShutdownTimeout},
	}
	for _, step := range steps {
		_ = s.process.Signal(step.signal) // fails only if the process has ended
		select {
		case <-s.done:
			return nil
		case <-time.After(step.timeout):
		}
	}
	return errors.New("PostgreSQL did not end after SIGKILL")
}
