package privateserver

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"strconv"

	"github.com/dbbot/dbbot/ops"
)

// ExistingTemplate returns a cluster that another process created, as a template for others. It is for tests.
func ExistingTemplate(b Binaries, dir, password string) *Cluster {
	return &Cluster{Binaries: b, Dir: dir, password: password}
}

const copyFailed = "A PostgreSQL cluster could not be copied."

// copyData copies the data of a cluster that never ran. This takes a tenth of initdb's time.
func (c *Cluster) copyData(template *Cluster) error {
	c.superuser, c.password = template.superuser, template.password
	err := os.CopyFS(c.dataDir(), os.DirFS(template.dataDir()))
	if err == nil {
		err = errors.Join(os.Chmod(c.dataDir(), 0o700), c.owner.chownAll(c.dataDir())) // #nosec G302: a directory
	}
	if err != nil {
		return &ops.Error{Message: copyFailed, Hint: ops.RedactedExcerpt(err.Error()), Cause: err}
	}
	return assignNewSystemID(c.dataDir())
}

// copyDataOfRunningServer keeps the system identifier, like a branch at a provider.
func (c *Cluster) copyDataOfRunningServer(ctx context.Context, original *Cluster) error {
	c.password = original.password
	program := c.Binaries.Path("pg_basebackup")
	if _, err := os.Stat(program); err != nil { // some folders have only the programs of the server
		program = "pg_basebackup"
	}
	return c.runProgram(ctx, copyFailed, []string{"PGPASSWORD=" + c.password}, program,
		"--pgdata="+c.dataDir(), "--checkpoint=fast", "--no-sync", "--no-manifest", "--no-slot",
		"--host=127.0.0.1", "--port="+strconv.Itoa(original.Port), "--username=postgres")
}

// assignNewSystemID gives copied data a new system identifier, because dbbot distinguishes servers by it. The control file begins with the
// identifier, and has a checksum of everything before the checksum. The write-ahead log repeats the identifier at the beginning of each
// file.
func assignNewSystemID(dataDir string) error {
	var id [8]byte
	_, _ = rand.Read(id[:]) // never fails
	binary.NativeEndian.PutUint64(id[:], binary.NativeEndian.Uint64(id[:])>>1)

	path := filepath.Join(dataDir, "global", "pg_control")
	control, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	castagnoli := crc32.MakeTable(crc32.Castagnoli)
	end := len(id)
	for crc32.Checksum(control[:end], castagnoli) != binary.NativeEndian.Uint32(control[end:]) {
		end += 4 // the position of the checksum differs between versions
		if end+4 > len(control) {
			return errors.New("no checksum was found in " + path)
		}
	}
	copy(control, id[:])
	binary.NativeEndian.PutUint32(control[end:], crc32.Checksum(control[:end], castagnoli))
	if err := os.WriteFile(path, control, 0o600); err != nil { // the file exists, so its owner does not change
		return err
	}
	logs, err := filepath.Glob(filepath.Join(dataDir, "pg_wal", "[0-9A-F]*[0-9A-F]"))
	for _, log := range logs {
		err = errors.Join(err, overwriteFileAt(log, 24, id[:]))
	}
	return err
}

func overwriteFileAt(path string, offset int64, content []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, offset)
	return errors.Join(err, f.Close())
}
