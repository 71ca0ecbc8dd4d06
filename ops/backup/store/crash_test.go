package store

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit/storetest"
)

// childStoreVariable is the environment variable that makes this test binary write into a store until it is killed.
const childStoreVariable = "DBBOT_TEST_STORE"

func TestMain(m *testing.M) {
	if url := os.Getenv(childStoreVariable); url != "" {
		writeUntilKilled(url)
	}
	os.Exit(m.Run())
}

// writeUntilKilled writes to standard output how many bytes the store has accepted.
func writeUntilKilled(url string) {
	s, err := Open(context.Background(), url, storetest.ReadVariables())
	if err != nil {
		panic(err)
	}
	acceptedBytes := 0
	_, err = s.Put(context.Background(), "orders/a/archive.dump", readerFunc(func(p []byte) (int, error) {
		fmt.Println(acceptedBytes)
		acceptedBytes += len(p)
		return len(p), nil
	}), 0)
	panic(err)
}

// If a process is killed while it writes, no file is visible, and RemoveUnfinishedUploads removes the remains.
func TestKilledUploadIsInvisibleAndRemovable(t *testing.T) {
	t.Run("a folder", func(t *testing.T) {
		root := t.TempDir()
		url := "file://" + root
		killUploadAndCleanUp(t, url, 1<<20, mustOpen(t, url))
		if n := countLeftovers(t, root); n > 0 {
			t.Errorf("incomplete files and empty folders = %d, want 0", n)
		}
	})
	t.Run("a bucket", func(t *testing.T) {
		g := storetest.StartS3Gateway(t)
		name, url := g.CreateBucket(t)
		killUploadAndCleanUp(t, url, maxSingleUpload+3*defaultPartSize, mustOpen(t, url))
		if left := listUnfinishedUploads(t, g, name); len(left) > 0 {
			t.Errorf("unfinished uploads = %q, want none", left)
		}
	})
}

// killUploadAndCleanUp kills a child process after the store has accepted the given number of bytes.
func killUploadAndCleanUp(t *testing.T, url string, after int, s backup.Store) {
	t.Helper()
	command := exec.Command(os.Args[0])
	command.Env = append(os.Environ(), childStoreVariable+"="+url)
	out, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	for acceptedBytes := 0; acceptedBytes <= after && lines.Scan(); {
		if _, err := fmt.Sscan(lines.Text(), &acceptedBytes); err != nil {
			t.Fatal(err)
		}
	}
	if err := lines.Err(); err != nil {
		t.Fatal(err)
	}
	_ = command.Process.Kill()
	_, _ = io.Copy(io.Discard, out)
	_ = command.Wait()
	if found, err := s.List(t.Context(), ""); err != nil || len(found) > 0 {
		t.Fatalf("List = %v, %v; want no files", found, err)
	}
	removed, err := s.RemoveUnfinishedUploads(t.Context(), "orders/", 0)
	if err != nil || strings.Join(removed, " ") != "orders/a/archive.dump" {
		t.Errorf("removed = %q, %v; want the archive", removed, err)
	}
}
