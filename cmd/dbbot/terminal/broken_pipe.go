package terminal

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"
)

// stopOnBrokenPipeWriter asks the program to stop when nobody reads its output any more. In `dbbot serve 2>&1 | tee log`, Ctrl-C ends
// tee first. Without stopOnBrokenPipeWriter, the Go runtime would then kill dbbot at its next line of output, possibly in the middle of
// a change.
type stopOnBrokenPipeWriter struct {
	file        *os.File
	stopProgram context.CancelFunc
}

func (s stopOnBrokenPipeWriter) Write(text []byte) (int, error) {
	n, err := s.file.Write(text)
	if errors.Is(err, syscall.EPIPE) {
		s.stopProgram()
	}
	return n, err
}

// Stat lets callers find out whether the output is a terminal.
func (s stopOnBrokenPipeWriter) Stat() (os.FileInfo, error) { return s.file.Stat() }

// CancelOnBrokenPipe returns the program's output and errors, and a context that ends when nobody reads one of them any more.
func CancelOnBrokenPipe() (ctx context.Context, out, errs io.Writer) {
	// SIGPIPE must be caught, not ignored: pg_dump and other child processes would inherit an ignored signal.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	ctx, stop := context.WithCancel(context.Background())
	return ctx, stopOnBrokenPipeWriter{os.Stdout, stop}, stopOnBrokenPipeWriter{os.Stderr, stop}
}
