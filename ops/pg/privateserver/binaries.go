// Package privateserver runs a private PostgreSQL server from the installed binaries, for the demo, for tests and for dbbot's own tables.
// Each server has its own directory and ends with the process that started it. Start with cluster.go.
package privateserver

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// Binaries is a folder with a server's programs (initdb, postgres and others) of one version.
type Binaries struct {
	Dir   string
	Major int // 15 for PostgreSQL 15.18
}

func (b Binaries) Path(program string) string { return filepath.Join(b.Dir, program) }

// usualBinaryDirs are the folders in which packages install a server's programs outside of PATH.
var usualBinaryDirs = []string{
	"/usr/lib/postgresql/*/bin",         // Debian, Ubuntu
	"/usr/pgsql-*/bin",                  // Fedora and Red Hat, the project's own packages
	"/usr/libexec/postgresql*",          // Alpine
	"/opt/homebrew/opt/postgresql*/bin", // Homebrew on Apple silicon
	"/usr/local/opt/postgresql*/bin",    // Homebrew on Intel
	"/Applications/Postgres.app/Contents/Versions/*/bin",
	"/home/linuxbrew/.linuxbrew/opt/postgresql*/bin",
	"/usr/local/pgsql/bin", // built from source
}

// FindNewestBinaries returns the newest installed server. It searches PATH, then the folder that pg_config reports, then the usual folders. If
// there is none, the error is an *ops.Error with exec.ErrNotFound as its cause, and its hint is the command that installs one on this
// system.
func FindNewestBinaries(ctx context.Context) (Binaries, error) {
	var newest Binaries
	for _, dir := range listBinaryDirs(ctx) {
		if b, err := InspectBinaries(ctx, dir); err == nil && b.Major > newest.Major {
			newest = b
		}
	}
	if newest.Dir == "" {
		return Binaries{}, &ops.Error{
			Message: "PostgreSQL's server programs (initdb, postgres) are not installed, or not in a usual place.",
			Hint:    "Install them with: " + InstallCommand(),
			Cause:   exec.ErrNotFound,
		}
	}
	return newest, nil
}

// FindBinaries returns the installed server of a major version.
func FindBinaries(ctx context.Context, major int) (_ Binaries, isInstalled bool) {
	for _, dir := range listBinaryDirs(ctx) {
		if b, err := InspectBinaries(ctx, dir); err == nil && b.Major == major {
			return b, true
		}
	}
	return Binaries{}, false
}

func listBinaryDirs(ctx context.Context) (dirs []string) {
	if path, err := exec.LookPath("initdb"); err == nil {
		dirs = append(dirs, filepath.Dir(path))
	}
	if out, err := runProgram(ctx, "pg_config", "--bindir"); err == nil {
		dirs = append(dirs, strings.TrimSpace(out))
	}
	for _, pattern := range usualBinaryDirs {
		matches, _ := filepath.Glob(pattern) // the only possible error is a bad pattern, and these are constants
		dirs = append(dirs, matches...)
	}
	return dirs
}

var versionPattern = lazyregexp.New(`\(PostgreSQL\) (\d+)`)

// InspectBinaries finds out the version of the programs in a folder.
func InspectBinaries(ctx context.Context, dir string) (Binaries, error) {
	b := Binaries{Dir: dir}
	if _, err := os.Stat(b.Path("initdb")); err != nil {
		return b, err
	}
	out, err := runProgram(ctx, b.Path("postgres"), "--version")
	if err != nil {
		return b, err
	}
	match := versionPattern.FindStringSubmatch(out)
	if match == nil {
		return b, fmt.Errorf("%s reports its version as %q", b.Path("postgres"), ops.RedactedExcerpt(out))
	}
	b.Major, err = strconv.Atoi(match[1])
	return b, err
}

// programTimeout limits programs that only print something about themselves.
const programTimeout = 5 * time.Second

func runProgram(ctx context.Context, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, programTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, program, args...).Output()
	return string(out), err
}
