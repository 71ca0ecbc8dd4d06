package privateserver

import (
	"bytes"
	"fmt"
	"os"
	"syscall"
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
