package fetch

import (
	"archive/tar"
	"bytes"
	"os"
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/workdir"
	"github.com/dbbot/dbbot/ops/testkit"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// buildTar returns a tar of files with one letter each.
func buildTar(tb testing.TB, headers ...tar.Header) []byte {
	tb.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, h := range headers {
		if h.Mode = 0o777; h.Typeflag == tar.TypeReg {
			h.Size = 1
		}
		testkit.FailOnError(tb, w.WriteHeader(&h))
		if h.Typeflag == tar.TypeReg {
			_, err := w.Write([]byte("x"))
			testkit.FailOnError(tb, err)
		}
	}
	testkit.FailOnError(tb, w.Close())
	return out.Bytes()
}

// Unpacking writes only regular files, and only into the private folder.
func TestUnpackingBackupRejectsLinksAndPathsOutsideFolder(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	for _, tt := range []struct {
		header       tar.Header
		wantAccepted bool
	}{
		{tar.Header{Name: "archive/toc.dat", Typeflag: tar.TypeReg}, true},
		{tar.Header{Name: "./toc.dat", Typeflag: tar.TypeReg}, true},
		{tar.Header{Name: "archive/", Typeflag: tar.TypeDir}, true},
		{tar.Header{Name: "../toc.dat", Typeflag: tar.TypeReg}, false},
		{tar.Header{Name: "archive/../../toc.dat", Typeflag: tar.TypeReg}, false},
		{tar.Header{Name: "/tmp/toc.dat", Typeflag: tar.TypeReg}, false},
		{tar.Header{Name: "a/b/toc.dat", Typeflag: tar.TypeReg}, false},
		{tar.Header{Name: "..", Typeflag: tar.TypeReg}, false},
		{tar.Header{Name: "toc.dat", Linkname: "/etc/passwd", Typeflag: tar.TypeSymlink}, false},
		{tar.Header{Name: "toc.dat", Linkname: "/etc/passwd", Typeflag: tar.TypeLink}, false},
	} {
		s := restore.Source{
			Store: MemoryStore{}, Backup: backup.Backup{Manifest: backup.Manifest{ID: "orders-20261123-030000-7f3a"}},
		}
		StoreArchive(t, &s, buildTar(t, tt.header), BackupFormat{IsDirectory: true})
		in, err := OpenFile(t.Context(), s, s.Backup.Archive, true, func(int64) {})
		testkit.FailOnError(t, err)
		at, err := workdir.Create(0)
		testkit.FailOnError(t, err)
		found, err := restore.SplitDamage(tempFolder{at}.unpackTar(in))
		if err != nil || (len(found) == 0) != tt.wantAccepted {
			t.Errorf("%s: problems = %q, %v; want it accepted: %t", tt.header.Name, found, err, tt.wantAccepted)
		}
		at.Remove()
		in.Close()
	}
	if rest, err := os.ReadDir(os.TempDir()); err != nil || len(rest) > 0 {
		t.Errorf("temporary files = %v, %v; want none", rest, err)
	}
}
