package privateserver

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// endOrphanedServer ends a server whose dbbot process is dead. The server is not a child of this process, so endOrphanedServer has to poll.
func endOrphanedServer(dataDir string) error {
	pid, ok := readPostmasterPID(dataDir)
	if !ok || !isServerProcess(pid, dataDir) {
		return nil
	}
	for _, step := range []struct {
		signal  syscall.Signal
		timeout time.Duration
	}{{syscall.SIGINT, fastShutdownTimeout}, {syscall.SIGKILL, immediateShutdownTimeout}} {
		_ = syscall.Kill(pid, step.signal) // fails only if the server has ended
		for end := time.Now().Add(step.timeout); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
			if !isServerProcess(pid, dataDir) {
				return nil
			}
		}
	}
	return errors.New("a PostgreSQL server left by an earlier run does not end: pid " + strconv.Itoa(pid))
}

// readPostmasterPID reads the first line of the server's own lock file.
func readPostmasterPID(dataDir string) (pid int, ok bool) {
	content, err := os.ReadFile(filepath.Join(dataDir, "postmaster.pid"))
	if err != nil {
		return 0, false
	}
	first, _, _ := strings.Cut(string(content), "\n")
	pid, err = strconv.Atoi(first)
	return pid, err == nil && pid > 1
}
