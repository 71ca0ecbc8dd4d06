package clock

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/task"
)

// appRecords has what dbbot has seen and announced about each application.
var appRecords = task.Kind[appRecord]{Name: "app", Version: 1}

type appRecord struct {
	HeldBuilds  []heldBuild   `json:",omitempty"` // the oldest first
	Releases    []liveRelease `json:",omitempty"` // those that dbbot still follows
	UnstagedKey string        `json:",omitempty"` // of the open message that new builds would go live at once
	Rollback    rollbackHold  `json:",omitzero"`
}

// heldBuild is a build that could not go live at once.
type heldBuild struct {
	ID               string
	Wait             buildWait `json:",omitempty"`
	IsBlockAnnounced bool      `json:",omitempty"` // people were told that it needs a person
}

// buildWait decides what people read when a build goes live. If it still waits for its migrations then, somebody has
// forced it, and dbbot announces no release.
type buildWait string

const (
	waitsForMigrations buildWait = "migrations"
	waitsForVercel     buildWait = "vercel"
	precedesMigrations buildWait = "vercel_before_migrations" // it waits for Vercel, and migrations wait for it
)

// rollbackHold says whether deployments wait because the application was rolled back.
type rollbackHold struct {
	IsChecked      bool
	IsActive       bool
	AnnouncedUntil time.Time `json:",omitzero"` // the last event that the message shows
}

type liveRelease struct {
	Name            string
	BuiltAt, LiveAt time.Time
}

// maxHeldBuilds removes the builds that never go live, because a newer one does.
const maxHeldBuilds = 200

func (a *appRecord) findBuild(id string) heldBuild {
	build, _ := ops.Find(a.HeldBuilds, func(b heldBuild) bool { return b.ID == id })
	return build
}

func (a *appRecord) findOrAddBuild(id string) *heldBuild {
	if i := slices.IndexFunc(a.HeldBuilds, func(b heldBuild) bool { return b.ID == id }); i >= 0 {
		return &a.HeldBuilds[i]
	}

	if len(a.HeldBuilds) >= maxHeldBuilds {
		a.HeldBuilds = a.HeldBuilds[1:]
	}
	a.HeldBuilds = append(a.HeldBuilds, heldBuild{ID: id})
	return &a.HeldBuilds[len(a.HeldBuilds)-1]
}

func (a *appRecord) removeBuild(id string) {
	a.HeldBuilds = slices.DeleteFunc(a.HeldBuilds, func(b heldBuild) bool { return b.ID == id })
}

// addReleases also removes the releases that are too old.
func (a *appRecord) addReleases(changes []incidents.DatabaseChange, now time.Time) {
	for _, change := range changes {
		release := liveRelease{Name: change.Name.Text, BuiltAt: change.StartedAt.UTC(), LiveAt: change.EndedAt.UTC()}
		if !slices.ContainsFunc(a.Releases, func(r liveRelease) bool { return r.LiveAt.Equal(release.LiveAt) }) {
			a.Releases = append(a.Releases, release)
		}
	}
	a.Releases = ops.Filter(a.Releases, func(r liveRelease) bool { return r.isFollowed(now) })
}

func (l liveRelease) isFollowed(now time.Time) bool {
	return now.Sub(l.LiveAt) <= incidents.FollowUpDuration+maxFollowUpDelay
}

// ReleaseRecords reads the releases that the scheduler has recorded.
type ReleaseRecords struct {
	Apps  []command.App
	Store task.Store
}

// ListRecentReleases returns the releases that may still have to be compared.
func (rr ReleaseRecords) ListRecentReleases(
	ctx context.Context, now time.Time,
) (releases []incidents.DatabaseChange, _ error) {
	if len(rr.Apps) == 0 {
		return nil, nil
	}

	records, err := appRecords.ReadAll(ctx, rr.Store)
	for _, app := range rr.Apps {
		for _, r := range records[app.Name].Releases {
			if r.isFollowed(now) {
				releases = append(releases, incidents.DatabaseChange{
					App: app.Name, Target: app.Target, Name: answer.LiteralSpan(r.Name),
					StartedAt: r.BuiltAt, EndedAt: r.LiveAt,
				})
			}
		}
	}
	return releases, err
}
