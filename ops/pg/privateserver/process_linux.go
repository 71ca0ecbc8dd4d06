package privateserver

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// processAttributes returns the attributes of a child. If this process is root, the child gets another account. The child has its own
// process group, so that Ctrl-C does not reach it. When this process dies, the kernel sends SIGINT to the child, which is a fast shutdown.
func (s serverUser) processAttributes() *syscall.SysProcAttr {
	a := &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGINT}
	if s.switchUser {
		a.Credential = &syscall.Credential{Uid: uint32(s.uid), Gid: uint32(s.gid)} // #nosec G115: from the account file
	}
	return a
}

// isServerProcess reports whether a process is the server of a data directory. Systems reuse pids.
func isServerProcess(pid int, dataDir string) bool {
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return err == nil && bytes.Contains(line, []byte(dataDir))
}

// limitMemory sets limits that the children of a process inherit. If memory runs out anyway, the kernel ends this
// process first. Kubernetes with cgroups v2 ends the whole container.
func (s serverUser) limitMemory(pid int, bytes uint64) error {
	const firstToEnd = "1000"
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", pid), []byte(firstToEnd), 0o600) // /proc may be read-only

	err := unix.Prlimit(pid, unix.RLIMIT_DATA, &unix.Rlimit{Cur: bytes, Max: bytes}, nil)
	if !errors.Is(err, unix.EPERM) || !s.switchUser {
		return err
	}

	// In a container, root may not change the limits of another account's process.
	command := exec.Command("prlimit", fmt.Sprint("--pid=", pid), fmt.Sprint("--data=", bytes))
	command.Dir, command.Env, command.SysProcAttr = "/", cleanEnvironment(), s.processAttributes()
	return command.Run()
}
