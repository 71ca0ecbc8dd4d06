// Package scratchserver chooses the server on which dbbot rehearses a migration or verifies a backup, and runs a
// temporary PostgreSQL on dbbot's machine for that. Read Machine.Use in scratchserver.go first, then temporary.go.
package scratchserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
)

// Kind is a place for a scratch database. dbbot prefers them in this order.
type Kind int

const (
	Separate  Kind = iota + 1 // a server or branch that the team has configured
	Temporary                 // started on dbbot's machine for one job
	Live
)

// Need describes a job and the database that it copies.
type Need struct {
	HasSeparateServer bool // the other fields then do not matter

	Major        int  // 0 with AcceptsNewer for the newest one
	AcceptsNewer bool // a newer major version is good enough

	AcceptsOtherLocale bool // the job substitutes the locales that the machine lacks

	Locale        scratchdb.Locale
	OtherLocales  []string // of the C library, which columns or indexes use
	Extensions    []Extension
	NewExtensions []string // that the login must be able to create

	Login         string // owns the scratch databases; it need not be in Roles
	Roles         []Role
	JoinsAllRoles bool // the login acts for a superuser, or restores the objects of all roles

	Bytes         int64             // the expected size of the scratch database
	ReservedBytes int64             // must stay free in addition to minFreeBytes, for example for the next backup
	Settings      map[string]string // of the server

	// IsInBackground marks a job that may take minutes. It is interrupted for any other job, and then begins again.
	IsInBackground bool
}

// Extension is installed in the database that a job copies.
type Extension struct {
	Name       string
	Schema     string
	IsRequired bool // otherwise the job works without it
}

// Choice is the server for a job.
type Choice struct {
	Kind Kind

	// These are only set for a temporary server.
	URL     ops.Secret // of Need.Login, who may create databases and is no superuser
	Major   int
	Schemas []string // each new database has them already, because extensions need them

	FreeBytes int64 // that the job may fill

	Obstacle *Obstacle // why no temporary server has all that the job needs; always set if Kind is Live
}

// LogFallback logs that a job uses the live server, and why. It does nothing for another server, or without a log.
func (c Choice) LogFallback(log *slog.Logger, job, database string) {
	if c.Kind == Live && log != nil {
		log.Warn(job+": fallback to the live server", "database", database, "reason", ops.Redact(c.Obstacle.Message))
	}
}

// Obstacle says why dbbot's machine cannot run a job. At most one of the missing things is set.
type Obstacle struct {
	Message string
	Hint    string
	Cause   error

	IsTurnedOff      bool
	Major            int // of the server that is missing, or that lacks the extension
	IsServerMissing  bool
	MissingExtension string
	RefusedExtension string // installed, but not allowed on a temporary server
	MissingLocale    string
}

func (o *Obstacle) Error() string { return o.Message }

// IsOfExtension is false for a nil Obstacle.
func (o *Obstacle) IsOfExtension() bool {
	return o != nil && (o.MissingExtension != "" || o.RefusedExtension != "")
}

// DebianPackage returns the package of Debian and Ubuntu that removes the obstacle, or "".
func (o *Obstacle) DebianPackage() string {
	switch {
	case o.IsServerMissing:
		return fmt.Sprintf("postgresql-%d", o.Major)
	case o.MissingExtension == "vector":
		return fmt.Sprintf("postgresql-%d-pgvector", o.Major)
	case o.MissingExtension == "postgis":
		return fmt.Sprintf("postgresql-%d-postgis-3", o.Major)
	case o.MissingLocale != "":
		return "locales-all"
	}
	return ""
}

// oldestHomebrewMajor is the oldest version that Homebrew's pgvector and postgis may serve. Homebrew builds them for
// only two versions, and drops the older one after a new release.
const oldestHomebrewMajor = 17

// formatHomebrewHint returns "" for a locale, because those are part of the system.
func (o *Obstacle) formatHomebrewHint() string {
	const installHint = "Install it there. With Homebrew, the package is %s."
	if o.IsServerMissing {
		return fmt.Sprintf(installHint, fmt.Sprint("postgresql@", o.Major))
	}

	name := map[string]string{"vector": "pgvector", "postgis": "postgis"}[o.MissingExtension]
	switch {
	case name == "":
		return ""
	case o.Major < oldestHomebrewMajor:
		return fmt.Sprintf("Build it there from source, because Homebrew's %s is not for PostgreSQL %d.", name, o.Major)
	}

	const otherVersionHint = " If brew info %[1]s does not list postgresql@%[2]d, build it from source."
	return fmt.Sprintf(installHint+otherVersionHint, name, o.Major)
}

// formatInstallHint returns "" if the system has no package for the obstacle.
func (o *Obstacle) formatInstallHint(goos string) string {
	if goos == "darwin" {
		return o.formatHomebrewHint()
	}

	name := o.DebianPackage()
	if name == "" {
		return ""
	}
	return "Install it there. On Debian and Ubuntu, the package is " + name + ", and dbbot init offers it."
}

// addInstallHint returns o.
func (o *Obstacle) addInstallHint() *Obstacle {
	o.Hint = o.formatInstallHint(runtime.GOOS)
	return o
}

// Machine runs one temporary server at a time. It is safe for concurrent use. A nil Machine runs none.
type Machine struct {
	queue     *queue
	templates templates

	readFreeBytes func(dir string) int64
}

// NewMachine returns nil unless isEnabled is true.
func NewMachine(isEnabled bool) *Machine {
	if !isEnabled {
		return nil
	}
	return &Machine{queue: newQueue(), readFreeBytes: readFreeDiskBytes}
}

// Close removes the files from which new servers are made. They contain no rows.
func (m *Machine) Close() error {
	if m == nil {
		return nil
	}
	return m.templates.removeAll()
}

// maxInterruptions limits how often a job in the background begins again.
const maxInterruptions = 5

// ErrBusy means that the context has ended while other jobs used the temporary server.
var ErrBusy = errors.New("other jobs use the temporary server")

// Use calls work with the separate server, else with a temporary one, else with the live one. A temporary server and
// its rows are gone when Use returns. If the disk gets full, it cancels work and returns an error with ErrDiskFull.
func (m *Machine) Use(ctx context.Context, need Need, work func(context.Context, Choice) error) error {
	if need.HasSeparateServer {
		return work(ctx, Choice{Kind: Separate})
	}

	obstacle, err := m.tryTemporaryServer(ctx, need, work)
	if obstacle != nil {
		return work(ctx, Choice{Kind: Live, Obstacle: obstacle})
	}
	return err
}

// tryTemporaryServer returns either an obstacle or the result of work.
func (m *Machine) tryTemporaryServer(
	ctx context.Context, need Need, work func(context.Context, Choice) error,
) (obstacle *Obstacle, _ error) {
	if m == nil {
		const hint = "To use one, remove that setting."
		return &Obstacle{Message: "temporary_server is false.", Hint: hint, IsTurnedOff: true}, nil
	}
	binaries, obstacle := findBinaries(ctx, need)
	if obstacle != nil {
		return obstacle, nil
	}

	for range maxInterruptions + 1 {
		err := m.queue.runAlone(ctx, need.IsInBackground, func(ctx context.Context) (err error) {
			obstacle, err = m.startAndWork(ctx, binaries, need, work)
			return err
		})
		if !errors.Is(err, errInterrupted) {
			return obstacle, err
		}
	}
	return &Obstacle{Message: "Rehearsals have kept dbbot's temporary server busy.", Hint: "Try again later."}, nil
}
