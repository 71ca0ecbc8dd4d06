package worldtest

import (
	"io"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// Instance is a process of dbbot.
type Instance struct {
	process *exec.Cmd
	Ended   chan struct{}
}

func StartInstanceProcess(t *testing.T, process *exec.Cmd, log io.Writer) *Instance {
	t.Helper()
	process.Stdout, process.Stderr = log, log
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}

	started := &Instance{process: process, Ended: make(chan struct{})}
	go func() { _ = process.Wait(); close(started.Ended) }() // the tests check how the process ended
	t.Cleanup(started.Kill)
	return started
}

func (i *Instance) IsRunning() bool {
	select {
	case <-i.Ended:
		return false
	default:
		return true
	}
}

// Kill ends the process like a power failure.
func (i *Instance) Kill() {
	_ = i.process.Process.Kill() // the process may have ended by itself
	<-i.Ended
}

// Stop ends the process like an orchestrator.
func (i *Instance) Stop() {
	_ = i.process.Process.Signal(syscall.SIGTERM)
	<-i.Ended
}

func LastLines(text string, lines int) string {
	all := strings.Split(text, "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
