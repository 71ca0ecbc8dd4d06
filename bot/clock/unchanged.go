package clock

import (
	"context"
	"reflect"
	"time"

	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// The checks of the schema and of merges are expensive. A process skips them while cheaper facts show that their last
// result holds. It still logs in, so that these tasks report a refused login as soon as ever.

// fullCheckPeriod limits how long a change goes unnoticed that the cheaper facts do not show.
const fullCheckPeriod = 6 * time.Hour

// cleanCatalog is a state of a database in which a complete comparison has found no problem.
type cleanCatalog struct {
	revision   string
	migrations migrationProgress
	period     time.Time
}

func (t *tick) checkChangedCatalog(
	ctx context.Context, target ops.Target, check driftCheck, now time.Time,
) (driftCheck, error) {
	name := target.Database
	present := cleanCatalog{t.Servers.ReadCatalogRevision(ctx, name), check.Migrations, findFullCheckPeriod(now)}
	if last, _ := t.cleanCatalogs.Load(name); last == present && check.isClean() && t.Servers.CanOwnerLogIn(ctx, name) {
		check.SkippedTicks = 0
		return check, nil
	}

	t.cleanCatalogs.Delete(name)
	check, err := t.checkDrift(ctx, target, check, now)
	if err == nil && present.revision != "" && check.isClean() {
		t.cleanCatalogs.Store(name, present)
	}
	return check, err
}

func findFullCheckPeriod(now time.Time) time.Time { return now.UTC().Truncate(fullCheckPeriod) }

// settledMerge is a state in which a complete check has found nothing to run.
type settledMerge struct {
	history     planner.History // of the tick's status
	fingerprint string
	period      time.Time
}

func (t *tick) findMergeState(name string, summary migrations.MergeSummary) (_ settledMerge, isKnown bool) {
	status, _ := t.findStatus(name)
	history, hasHistory := status.MigrationHistory.Value.(planner.History)
	isKnown = hasHistory && status.MigrationHistory.Fault == nil && !status.Server.Value.Replica
	return settledMerge{history, summary.Fingerprint, findFullCheckPeriod(t.Now())}, isKnown
}

func (t *tick) rememberSettledMerge(m migrations.MergedMigrations) {
	summary := m.Summarize()
	state, isKnown := t.findMergeState(m.Target.Database, summary)
	if isKnown && len(m.Due)+len(summary.Deferral.Names) == 0 && m.WaitReason == "" {
		t.settledMerges.Store(m.Target.Database, state)
	}
}

// isMergeSettled reports whether the branch and the migration history are still those of the last check.
func (t *tick) isMergeSettled(ctx context.Context, name string, last migrations.MergeSummary) bool {
	d, _ := ops.Find(t.Databases, func(d Database) bool { return d.Name == name })
	present, isKnown := t.findMergeState(name, last)
	settled, _ := t.settledMerges.Load(name)
	if !isKnown || d.SuspendsWhenIdle || d.ReadMigrationFiles == nil || !reflect.DeepEqual(settled, present) {
		return false
	}

	files := d.ReadMigrationFiles(ctx)
	isConfirmed := files.Err == nil && files.Set.Commit != nil && files.Set.UnreachableReason() == ""
	if !isConfirmed || files.Set.Commit.ID != last.CommitID {
		return false
	}
	return len(files.Set.CompareWith(present.history).Pending) == 0 && t.Servers.CanOwnerLogIn(ctx, name)
}
