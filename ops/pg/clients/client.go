// Package clients finds PostgreSQL's own client programs (pg_dump, pg_restore, pg_dumpall) by major version, and runs them in supervised
// process groups. It does not depend on backups or migrations. Read run.go first.
package clients

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// Programs are the client programs of one version in one folder.
type Programs struct {
	Major       int
	Version     string // as pg_dump prints it: "pg_dump (PostgreSQL) 15.18"
	DumpPath    string
	DumpAllPath string
	RestorePath string
}

// installFolderPatterns are the folders in which packages install client programs. * contains the major version.
var installFolderPatterns = []string{
	"/usr/lib/postgresql/*/bin",         // Debian, Ubuntu
	"/usr/pgsql-*/bin",                  // Fedora and Red Hat, the project's own packages
	"/usr/libexec/postgresql*",          // Alpine
	"/opt/homebrew/opt/postgresql*/bin", // Homebrew on Apple silicon
	"/opt/homebrew/opt/libpq*/bin",
	"/usr/local/opt/postgresql*/bin", // Homebrew on Intel
	"/usr/local/opt/libpq*/bin",
	"/Applications/Postgres.app/Contents/Versions/*/bin",
	"/home/linuxbrew/.linuxbrew/opt/postgresql*/bin",
	"/usr/local/pgsql/bin", // built from source
}

// FindProgramsOrNewer returns the programs of a major version, preferably from PATH. If there are none, it returns the next newer ones: PostgreSQL
// supports newer programs with older servers, but not older programs with newer servers or their archives. The error is an *ops.Error that
// says what to install, with exec.ErrNotFound as its cause.
func FindProgramsOrNewer(major int) (Programs, error) {
	var later, older Programs
	for _, dir := range listProgramFolders() {
		p, ok := findProgramsIn(dir)
		switch {
		case !ok:
		case p.Major == major:
			return p, nil
		case p.Major > major && (later.Major == 0 || p.Major < later.Major):
			later = p
		case p.Major < major:
			older.Major = max(older.Major, p.Major)
		}
	}
	if later.Major > 0 {
		return later, nil
	}
	return Programs{}, missingProgramsError(major, older.Major)
}

func missingProgramsError(major, newestInstalled int) error {
	missing := &ops.Error{
		Message: fmt.Sprintf("PostgreSQL %d's pg_dump and pg_restore are not installed here.", major),
		Hint:    installHint(major),
		Cause:   exec.ErrNotFound,
	}
	if newestInstalled > 0 {
		missing.Message = fmt.Sprintf("PostgreSQL %d's pg_dump and pg_restore are not installed here, only those of %d, which do not work with a newer server.",
			major, newestInstalled)
	}
	return missing
}

func installHint(major int) string {
	if runtime.GOOS == "darwin" {
		return fmt.Sprintf("Install them where dbbot runs: brew install postgresql@%d.", major)
	}
	return fmt.Sprintf("Install them where dbbot runs: on Debian and Ubuntu apt-get install postgresql-client-%d (of another release's version: "+
		"from apt.postgresql.org), on Fedora and Red Hat dnf install postgresql%d, on Alpine apk add postgresql%d-client.", major, major, major)
}

// listProgramFolders returns the folders that may contain the programs, those of PATH first.
func listProgramFolders() (dirs []string) {
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		if filepath.IsAbs(dir) && !hasPgWrapper(dir) {
			dirs = append(dirs, dir)
		}
	}
	for _, pattern := range installFolderPatterns {
		matches, _ := filepath.Glob(pattern) // the only possible error is a bad pattern, and these are constants
		dirs = append(dirs, matches...)
	}
	return dirs
}

// hasPgWrapper reports whether a folder's pg_dump is Debian's pg_wrapper, which chooses a version by itself.
func hasPgWrapper(dir string) bool {
	target, err := filepath.EvalSymlinks(filepath.Join(dir, "pg_dump"))
	return err == nil && filepath.Base(target) == "pg_wrapper"
}

var versionLinePattern = lazyregexp.New(`^pg_dump \(PostgreSQL\) (\d+)\S*`)

const versionTimeout = 5 * time.Second

func findProgramsIn(dir string) (Programs, bool) {
	p := Programs{
		DumpPath:    filepath.Join(dir, "pg_dump"),
		DumpAllPath: filepath.Join(dir, "pg_dumpall"),
		RestorePath: filepath.Join(dir, "pg_restore"),
	}
	dump, hasDump := findExecutable(p.DumpPath)
	_, hasDumpAll := findExecutable(p.DumpAllPath)
	_, hasRestore := findExecutable(p.RestorePath)
	if !hasDump || !hasDumpAll || !hasRestore {
		return p, false
	}
	match := versionLinePattern.FindStringSubmatch(dump.readVersion())
	if match == nil {
		return p, false
	}
	p.Version = match[0]
	var err error
	p.Major, err = strconv.Atoi(match[1])
	return p, err == nil
}

// programFile identifies the content of a program file. After an update, size or time differ.
type programFile struct {
	path                string
	size, modifiedNanos int64
}

func findExecutable(path string) (programFile, bool) {
	info, err := os.Stat(path)
	if err != nil || info.IsDir() || info.Mode()&0o111 == 0 {
		return programFile{}, false
	}
	return programFile{path: path, size: info.Size(), modifiedNanos: info.ModTime().UnixNano()}, true
}

// versionCache has the output of --version.
var versionCache sync.Map // programFile to string

// readVersion runs the program with --version, once for each content of the file.
func (p programFile) readVersion() string {
	if version, ok := versionCache.Load(p); ok {
		return version.(string)
	}
	ctx, cancel := context.WithTimeout(context.Background(), versionTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, p.path, "--version")
	cmd.Env = buildEnvironment()
	out, err := cmd.Output()
	if err != nil { // do not cache the failure
		return ""
	}
	versionCache.Store(p, string(out))
	return string(out)
}

const nonexistentTable = `"dbbot sees whether it gets in"."nothing"`

// CheckConnection lets pg_dump connect as for a dump, but read nothing. libpq is stricter than the driver of dbbot's own connections, for
// example about who may read the file of a key. The error is an *ops.Error.
func (p Programs) CheckConnection(ctx context.Context, c Command) error {
	c.Path, c.Args = p.DumpPath, []string{"--schema-only", "--table=" + nonexistentTable}
	err := Run(ctx, c)
	if _, isExplained := errors.AsType[*ops.Error](err); err == nil || isExplained {
		return err
	}
	if ctx.Err() != nil {
		return &ops.Error{Message: "The test of pg_dump's connection did not end in time.", Cause: context.Cause(ctx)}
	}

	problem := err.Error()
	if failure, ok := errors.AsType[*Failure](err); ok {
		if strings.Contains(strings.Join(failure.StderrTail, "\n"), "no matching tables were found") { // pg_dump connected and searched
			return nil
		}
		problem = failure.FirstErrorOrLastLine()
	}
	return &ops.Error{
		Message: "PostgreSQL's own programs cannot connect, though dbbot itself can: " + strings.TrimSuffix(ops.RedactedExcerpt(problem), ".") + ".",
		Hint:    "They take the same URL by PostgreSQL's own rules: try it with psql where dbbot runs, as the user who runs dbbot.",
		Cause:   err,
	}
}
