//go:build !linux

package privateserver

import (
	"os/exec"
	"strconv"
	"strings"
	"syscall"
)

// processAttributes returns the attributes of a child. If this process is root, the child gets another account. The child has its own
// process group. These systems cannot end the child when this process dies, so the next RemoveOrphanedServers does it.
func (s serverUser) processAttributes() *syscall.SysProcAttr {
	a := &syscall.SysProcAttr{Setpgid: true}
	if s.switchUser {
		a.Credential = &syscall.Credential{Uid: uint32(s.uid), Gid: uint32(s.gid)}
	}
	return a
}

// isServerProcess reports whether a process is the server of a data directory. Systems reuse pids.
func isServerProcess(pid int, dataDir string) bool {
	line, err := exec.Command("ps", "-o", "args=", "-p", strconv.Itoa(pid)).Output()
	return err == nil && strings.Contains(string(line), dataDir)
}

// limitMemory does nothing, because these systems cannot limit another process.
func (serverUser) limitMemory(int, uint64) error { return nil }
