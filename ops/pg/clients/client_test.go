package clients

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
)

// findPrograms returns the programs of a major version, or fails the test if they are not installed.
func findPrograms(tb testing.TB, major int) Programs {
	tb.Helper()
	p, err := FindProgramsOrNewer(major)
	testkit.FailOnError(tb, err)
	return p
}

// writeScripts creates a folder with three programs that run a shell script, and returns the folder.
func writeScripts(tb testing.TB, text string) string {
	tb.Helper()
	dir := tb.TempDir()
	for _, name := range []string{"pg_dump", "pg_dumpall", "pg_restore"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+text), 0o755); err != nil {
			tb.Fatal(err)
		}
	}
	return dir
}

func TestFindProgramsTakesMatchingVersionFromPath(t *testing.T) {
	old := writeScripts(t, "echo 'pg_dump (PostgreSQL) 9.6.24'\n")
	dir := writeScripts(t, "echo 'pg_dump (PostgreSQL) 47.1 (Debian 47.1-1)'\n")
	t.Setenv("PATH", old+":relative:"+dir+":"+os.Getenv("PATH"))
	p, err := FindProgramsOrNewer(47)
	want := Programs{
		Major: 47, Version: "pg_dump (PostgreSQL) 47.1",
		DumpPath: filepath.Join(dir, "pg_dump"), DumpAllPath: filepath.Join(dir, "pg_dumpall"), RestorePath: filepath.Join(dir, "pg_restore"),
	}
	if err != nil || p != want {
		t.Errorf("programs = %+v, %v; want %+v", p, err, want)
	}
}

func TestFindProgramsNamesMissingAndInstalledVersions(t *testing.T) {
	for name, dir := range map[string]string{
		"another version":       writeScripts(t, "echo 'pg_dump (PostgreSQL) 46.1'\n"),
		"one that fails":        writeScripts(t, "echo 'pg_dump (PostgreSQL) 48.1'; exit 1\n"),
		"one that says nothing": writeScripts(t, "exit 0\n"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
			_, err := FindProgramsOrNewer(48)
			missing, ok := errors.AsType[*ops.Error](err)
			if !ok || !strings.Contains(missing.Message, "PostgreSQL 48's pg_dump and pg_restore are not installed here") ||
				!strings.Contains(missing.Hint, "48") {
				t.Errorf("error = %v, want that version 48 is not installed", err)
			}
			if name == "another version" && !strings.Contains(missing.Message, "46") {
				t.Errorf("message = %q, want it to name the installed version 46", missing.Message)
			}
		})
	}
}

// Newer programs can dump an older server. FindProgramsOrNewer takes the oldest of the newer ones.
func TestFindProgramsFallsBackToOldestNewerVersion(t *testing.T) {
	newest := writeScripts(t, "echo 'pg_dump (PostgreSQL) 49.1'\n")
	newer := writeScripts(t, "echo 'pg_dump (PostgreSQL) 48.1'\n")
	older := writeScripts(t, "echo 'pg_dump (PostgreSQL) 46.1'\n")
	t.Setenv("PATH", newest+":"+older+":"+newer)
	if p, err := FindProgramsOrNewer(47); err != nil || p.Major != 48 {
		t.Errorf("programs = %+v, %v; want version 48", p, err)
	}
}

// Debian's /usr/bin/pg_dump is a wrapper that chooses a version by itself.
func TestFindProgramsIgnoresDebianWrapper(t *testing.T) {
	dir, wrapper := t.TempDir(), filepath.Join(t.TempDir(), "pg_wrapper")
	if err := os.WriteFile(wrapper, []byte("#!/bin/sh\necho 'pg_dump (PostgreSQL) 47.1'\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"pg_dump", "pg_dumpall", "pg_restore"} {
		if err := os.Symlink(wrapper, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
	if p, err := FindProgramsOrNewer(47); err == nil {
		t.Errorf("programs = %+v, want an error", p)
	}
}
