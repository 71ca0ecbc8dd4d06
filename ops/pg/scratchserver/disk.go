package scratchserver

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
)

const (
	// minFreeBytes stay free for the state database, and for what the server writes between two checks.
	minFreeBytes = 1 << 30
	// serverBytes is the size of a server without rows, with its template and its write-ahead log.
	serverBytes = 400 << 20

	diskCheckInterval = 200 * time.Millisecond
)

// ErrDiskFull is the cause of the error of a job that was stopped to protect the disk.
var ErrDiskFull = errors.New("the disk of dbbot's machine is nearly full")

const diskHint = "Free some space there, or set TMPDIR to a folder on a larger disk."

// chooseParentDir returns the first folder for temporary files that has room.
func (m *Machine) chooseParentDir(need Need) (string, *Obstacle) {
	dirs, err := privateserver.ListParentDirs()
	if err != nil {
		return "", &Obstacle{Message: ops.ErrorMessageWithHint(err, "No account can run PostgreSQL."), Cause: err}
	}
	dirs = ops.Filter(dirs, func(dir string) bool { return len(dir) <= privateserver.MaxParentDirLength })

	const indexBuildShare = 5 // building an index needs temporary files
	neededBytes := need.Bytes + need.Bytes/indexBuildShare + serverBytes + need.ReservedBytes + minFreeBytes
	var mostFreeBytes int64
	for _, dir := range dirs {
		freeBytes := m.readFreeBytes(dir)
		if freeBytes >= neededBytes {
			return dir, nil
		}
		mostFreeBytes = max(mostFreeBytes, freeBytes)
	}

	return "", &Obstacle{
		Message: fmt.Sprintf("A temporary server needs %s free on a disk of dbbot's machine, which has %s in %s.",
			ops.Bytes(neededBytes), ops.Bytes(mostFreeBytes), strings.Join(dirs, " or ")),
		Hint: diskHint,
	}
}

// readFreeDiskBytes returns 0 for a folder that is in memory, or to which this process cannot write.
func readFreeDiskBytes(dir string) int64 {
	const tmpfsType, mayWrite = 0x01021994, 2 // see statfs(2) and access(2)

	var disk syscall.Statfs_t
	if syscall.Statfs(dir, &disk) != nil || disk.Type == tmpfsType || syscall.Access(dir, mayWrite) != nil {
		return 0
	}
	return int64(disk.Bavail) * int64(disk.Bsize) // the field types differ between operating systems
}

// workWhileDiskHasRoom asks the disk, because files, temporary files and the write-ahead log all fill it.
func (m *Machine) workWhileDiskHasRoom(
	ctx context.Context, dir string, need Need, work func(context.Context) error,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for ops.Sleep(ctx, diskCheckInterval) {
			if m.readFreeBytes(dir) < minFreeBytes+need.ReservedBytes {
				cancel(ErrDiskFull)
			}
		}
	}()

	err := work(ctx)
	if err != nil && errors.Is(context.Cause(ctx), ErrDiskFull) {
		return &ops.Error{Message: "The disk of dbbot's machine is nearly full.", Hint: diskHint, Cause: ErrDiskFull}
	}
	return err
}
