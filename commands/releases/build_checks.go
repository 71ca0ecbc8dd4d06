package releases

import (
	"maps"
	"sync"
	"time"

	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops/release"
)

// BuildChecks remembers whether the migrations of waiting and live builds have run, so that a build does not keep a database awake
// that suspends when idle. The zero value is ready for use.
type BuildChecks struct {
	mu     sync.Mutex
	checks map[buildKey]buildCheck
}

type buildKey struct {
	database, deployment string
	commit, base         string    // base is for the models
	released             string    // the base for the files
	purpose              string    // of a check that decides about no release
	liveSince            time.Time // zero for a waiting build
}

type buildCheck struct {
	facts     release.Facts
	hasRun    bool
	missing   []string // names of the migrations that a live build lacks
	models    migrations.ModelCheck
	err       error
	lastRunAt time.Time // end of the last request that ran on the database before the check
	expiresAt time.Time
}

func (bc *BuildChecks) find(key buildKey, lastRunAt, now time.Time) (check buildCheck, isValid bool) {
	bc.mu.Lock()
	defer bc.mu.Unlock()
	maps.DeleteFunc(bc.checks, func(_ buildKey, c buildCheck) bool { return now.After(c.expiresAt) })
	check, isStored := bc.checks[key]
	return check, isStored && check.lastRunAt.Equal(lastRunAt)
}

func (bc *BuildChecks) store(key buildKey, check buildCheck) {
	bc.mu.Lock()
	defer bc.mu.Unlock()
	if bc.checks == nil {
		bc.checks = map[buildKey]buildCheck{}
	}
	bc.checks[key] = check
}
