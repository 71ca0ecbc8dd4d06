package command

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/rules/task"
)

// switchRecords has the promotions and rollbacks of each application, because Vercel tells only the last one.
var switchRecords = task.Kind[[]release.Switch]{Name: "release_switches", Version: 1}

const (
	maxRecordedSwitches = 200
	switchReadTimeout   = 2 * time.Second
)

func (a App) readSwitches(ctx context.Context) ([]release.Switch, error) {
	if a.Records == nil {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, switchReadTimeout)
	defer cancel()
	record, err := switchRecords.Read(ctx, a.Records, a.Name)
	return record.Value, err
}

// ListPeriods says when visitors got which deployment.
func (a AppDeployments) ListPeriods() release.Periods {
	var builds []release.Build
	for _, d := range a.Builds {
		build := release.Build{ID: d.ID, ReadyAt: d.ReadyAt}
		if !d.FailedChecks {
			build.ChecksPassedAt = d.ChecksCompletedAt
		}
		if d.WasLive && d.State == vercel.Ready || d.ID == a.Production.LiveDeployment {
			builds = append(builds, build)
		}
	}

	switches := a.switches
	if last, isNew := a.findUnrecordedSwitch(); isNew {
		switches = addSwitch(switches, last)
	}
	return release.ListPeriods(builds, switches)
}

// LiveSince returns the time since when visitors get the live deployment, or zero if this is unknown.
func (a AppDeployments) LiveSince() time.Time {
	return a.ListPeriods().FindLastStart(a.Production.LiveDeployment)
}

// FindLastReleaseTime is about the live release or, after a rollback, the one that was rolled back. A restore depends
// on it, so it returns zero if a promotion may be missing.
func (a AppDeployments) FindLastReleaseTime() time.Time {
	if a.switchesErr != nil {
		return time.Time{}
	}

	id := a.Production.LiveDeployment
	if last := a.Production.LastChange; last.Kind == vercel.Rollback && last.To == id {
		id = last.From
	}
	return a.ListPeriods().FindReleaseTime(id)
}

// RecordLastChange keeps Vercel's last promotion or rollback.
func (a AppDeployments) RecordLastChange(ctx context.Context) error {
	if last, isNew := a.findUnrecordedSwitch(); isNew {
		return a.App.recordSwitch(ctx, last)
	}
	return nil
}

// RecordRelease keeps the time at which dbbot has replaced the live deployment. A rollback may follow before the next
// call of RecordLastChange.
func (a AppDeployments) RecordRelease(ctx context.Context, deployment string, at time.Time) error {
	at = at.Truncate(time.Millisecond) // as in Vercel's times
	return a.App.recordSwitch(ctx, release.Switch{From: a.Production.LiveDeployment, To: deployment, At: at})
}

func (a AppDeployments) findUnrecordedSwitch() (_ release.Switch, isFound bool) {
	last := a.Production.LastChange
	found := release.Switch{From: last.From, To: last.To, At: last.At, IsRollback: last.Kind == vercel.Rollback}

	hasMovedDomain := last.Status == "succeeded" || last.IsRunning() && last.To == a.Production.LiveDeployment
	isRecorded := slices.ContainsFunc(a.switches, func(s release.Switch) bool { return s.At.Equal(last.At) })
	return found, hasMovedDomain && !isRecorded
}

func (a App) recordSwitch(ctx context.Context, added release.Switch) error {
	if a.Records == nil {
		return nil
	}
	return switchRecords.Update(ctx, a.Records, a.Name, func(switches *[]release.Switch, _ time.Time) {
		*switches = addSwitch(*switches, added)
	})
}

func addSwitch(switches []release.Switch, added release.Switch) []release.Switch {
	all := append(slices.Clone(switches), added)
	slices.SortStableFunc(all, func(a, b release.Switch) int { return a.At.Compare(b.At) })
	return all[max(0, len(all)-maxRecordedSwitches):]
}
