package migrations

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// MergeSummary is what the next check needs of MergedMigrations. It is stored as JSON.
type MergeSummary struct {
	CommitID     string
	FolderDigest string
	IsConfirmed  bool // the repository has answered, so requests could be compared with the files
	Fingerprint  string
	History      SeenHistory
	Deferral     SeenDeferral `json:",omitzero"`
}

// SeenHistory has the migrations that a database had passed at a check.
type SeenHistory struct {
	AppliedVersions []uint64
	OtherNames      []string // missing from the folder, or known to be out of order
}

func (m MergedMigrations) Summarize() MergeSummary {
	return MergeSummary{
		CommitID: m.Commit.ID, FolderDigest: m.FolderDigest, IsConfirmed: m.set.UnreachableReason() == "",
		Fingerprint: m.Fingerprint,
		Deferral: SeenDeferral{
			LastRequest: m.lastDeferRequest, Names: planner.Names(listDeferred(m.status)),
			ReleaseIsLive: m.ReleaseIsLive,
		},
		History: SeenHistory{
			AppliedVersions: ops.Map(m.status.Applied, func(m planner.Migration) uint64 { return m.Version }),
			OtherNames:      slices.Concat(m.status.MissingFromFolder, m.status.OutOfOrder),
		},
	}
}

// coversFiles reports whether the files give no reason for another check.
func (m MergeSummary) coversFiles(set planner.MigrationSet) bool {
	isSameCommit := set.Commit == nil || set.Commit.ID == m.CommitID
	isNewlyConfirmed := !m.IsConfirmed && set.UnreachableReason() == ""
	return isSameCommit && digestFolder(set) == m.FolderDigest && !isNewlyConfirmed
}

// listLateMigrations returns the new files with a version that the database had already passed. golang-migrate stores
// only its newest version, so they look applied, unless dbbot has recorded the step that skipped them.
func listLateMigrations(before SeenHistory, now planner.Status) []string {
	if len(before.AppliedVersions) == 0 {
		return nil
	}
	newest := slices.Max(before.AppliedVersions)
	wasApplied := ops.NewSet(before.AppliedVersions)
	return planner.Names(ops.Filter(now.Applied, func(m planner.Migration) bool {
		return m.Version < newest && !wasApplied[m.Version] && !slices.Contains(before.OtherNames, m.Name)
	}))
}

// SeenDeferral lets dbbot notice a deferral and its release without waking the database. It is stored as JSON.
type SeenDeferral struct {
	LastRequest   approval.RequestID `json:",omitempty"` // the last successful one for migrate defer
	Names         []string           `json:",omitempty"` // of the deferred migrations
	ReleaseIsLive bool               `json:",omitempty"`
}

func (t Tools) findLastDeferRequest(ctx context.Context, target ops.Target) (approval.RequestID, error) {
	if t.Requests == nil {
		return 0, nil
	}

	found, err := t.Requests.ListRequests(ctx, approval.Filter{
		Databases: []string{target.Database},
		Command:   command.MigrateDeferInfo.Path,
		States:    []approval.State{approval.Succeeded},
		Limit:     1,
	})
	if err != nil || len(found) == 0 {
		return 0, err
	}
	return found[0].ID, nil
}

// hasReleaseChanged is true if the release of the deferred migrations has since gone live, or was rolled back.
func (t Tools) hasReleaseChanged(ctx context.Context, target ops.Target, seen SeenDeferral) bool {
	if len(seen.Names) == 0 {
		return false
	}

	isLive := len(t.readLiveApps(ctx, target).ListAppsOlderThan(seen.Names...)) == 0
	return isLive != seen.ReleaseIsLive
}
