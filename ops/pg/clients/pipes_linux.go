package clients

import (
	"os"
	"syscall"
)

// fcntlSetPipeSize is F_SETPIPE_SZ (fcntl(2)), which package syscall does not name.
const fcntlSetPipeSize = 1031

// newStdoutPipe returns a large pipe whose reads fail with EAGAIN while it is empty. pg_dump writes 4 kB at a time. Go's poller watches
// a pipe of os.Pipe, so each of these writes would wake this process, even while nobody reads. If the pipe may not grow, it is an ordinary one.
func newStdoutPipe() (ours, theirs *os.File, err error) {
	var ends [2]int
	if err := syscall.Pipe2(ends[:], syscall.O_CLOEXEC); err != nil {
		return nil, nil, err
	}
	ours, theirs = os.NewFile(uintptr(ends[0]), "|0"), os.NewFile(uintptr(ends[1]), "|1") // the poller ignores files that block now

	_, _, errno := syscall.Syscall(syscall.SYS_FCNTL, ours.Fd(), fcntlSetPipeSize, pipeBufferSize)
	if errno != 0 || syscall.SetNonblock(ends[0], true) != nil {
		closeFiles([]*os.File{ours, theirs})
		return os.Pipe()
	}
	return ours, theirs, nil
}
