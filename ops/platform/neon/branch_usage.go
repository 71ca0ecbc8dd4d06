package neon

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/rest"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
)

// staleBranchAge is how long a branch must be unused to count as stale.
const staleBranchAge = 7 * 24 * time.Hour

// includedBranches has the number of branches in each plan of Neon, and monthlyBranchCost the price of each further one in dollars
// (https://neon.com/docs/introduction/plans).
var includedBranches = map[string]int{"free": 10, "launch": 10, "scale": 25}

const monthlyBranchCost = 1.50

// BranchUsage lists a project's branches and says what they cost.
type BranchUsage struct {
	BranchCount   int // including the database's own branch
	IncludedCount int // in the plan; 0 if unknown
	IsFreePlan    bool
	Others        []OtherBranch // without the default branch, the database's own and dbbot's; the longest unused first
	Retained      []OtherBranch // branches with data that a restore replaced, until somebody deletes them
	ReadAt        time.Time
}

// OtherBranch is a branch that does not belong to the database.
type OtherBranch struct {
	ID         string
	Name       string
	LastUsedAt time.Time // time of the last connection, or of the branch's creation if there was none
	Size       ops.Bytes
	IsNeeded   bool // the branch is protected or has children, or dbbot uses a database on it
}

// StaleBranches returns the branches that nobody has used for a week and that nobody needs.
func (b BranchUsage) StaleBranches() []OtherBranch {
	return ops.Filter(b.Others, func(other OtherBranch) bool {
		return !other.IsNeeded && b.ReadAt.Sub(other.LastUsedAt) > staleBranchAge
	})
}

// ExtraBranchCount returns how many branches cost extra because the plan does not include them.
func (b BranchUsage) ExtraBranchCount() int {
	if b.IncludedCount == 0 || b.IsFreePlan {
		return 0
	}
	return max(0, b.BranchCount-b.IncludedCount)
}

// MonthlyCost returns the price of the extra branches in dollars.
func (b BranchUsage) MonthlyCost() float64 { return float64(b.ExtraBranchCount()) * monthlyBranchCost }

func (b *Branch) ReadBranchUsage(ctx context.Context) (usage BranchUsage, _ error) {
	var answer struct{ Project project }
	var branches []branch
	var computes []compute
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return b.service.Get(groupCtx, b.projectPath, nil, &answer) })
	group.Go(func() (err error) { branches, err = b.listBranches(groupCtx); return err })
	group.Go(func() (err error) { computes, err = b.listComputes(groupCtx); return err })
	if err := group.Wait(); err != nil {
		return usage, b.explainNotFound(err)
	}
	plan := answer.Project.planName()
	usage = BranchUsage{BranchCount: len(branches), IncludedCount: includedBranches[plan], IsFreePlan: plan == freePlan, ReadAt: time.Now()}
	for _, br := range branches {
		name := string(br.Name)
		switch {
		case br.Default || name == b.name:
		case br.isRetained():
			usage.Retained = append(usage.Retained, newOtherBranch(br))
		case !restorepoint.IsCopyName(name):
			usage.Others = append(usage.Others, b.describeOtherBranch(br, branches, computes))
		}
	}
	slices.SortStableFunc(usage.Others, func(a, b OtherBranch) int { return a.LastUsedAt.Compare(b.LastUsedAt) })
	return usage, nil
}

func newOtherBranch(br branch) OtherBranch {
	return OtherBranch{
		ID: string(br.ID), Name: rest.PrintableFirstLine(string(br.Name), maxNameLength),
		LastUsedAt: br.CreatedAt.Time, Size: ops.Bytes(br.Size), IsNeeded: br.Protected,
	}
}

// describeOtherBranch finds out when a branch was last used and whether anybody needs it.
func (b *Branch) describeOtherBranch(br branch, branches []branch, computes []compute) OtherBranch {
	other := newOtherBranch(br)
	for _, c := range computes {
		if c.BranchID != br.ID {
			continue
		}
		if slices.Contains(b.usedHosts, string(c.Host)) {
			other.IsNeeded = true
		}
		if c.LastActiveAt.After(other.LastUsedAt) {
			other.LastUsedAt = c.LastActiveAt.Time
		}
	}
	if slices.ContainsFunc(branches, func(child branch) bool { return child.ParentID == br.ID }) {
		other.IsNeeded = true
	}
	return other
}

// DeleteStaleBranches deletes the branches with these ids that are still stale, and returns the ids of the others. Neon itself refuses to
// delete the default branch, protected branches and branches with children.
func (b *Branch) DeleteStaleBranches(ctx context.Context, ids []string, reportDone func(done int)) (remaining []string, err error) {
	usage, err := b.ReadBranchUsage(ctx)
	if err != nil {
		return nil, err
	}
	stale := usage.StaleBranches()
	for done, id := range ids {
		reportDone(done)
		if !slices.ContainsFunc(stale, func(s OtherBranch) bool { return s.ID == id }) {
			remaining = append(remaining, id)
			continue
		}
		if err := b.deleteBranch(ctx, branch{ID: rest.LenientText(id)}); err != nil {
			return remaining, err
		}
	}
	return remaining, nil
}

const (
	maxComparedDatabases = 5
	maxDiffLines         = 40 // per database
)

// CompareSchemas returns how a restore would change the schema of each database, as lines of a diff: + comes back, - goes. Databases
// without changes are missing in the result. ok is false for snapshots, which Neon cannot compare.
func (b *Branch) CompareSchemas(ctx context.Context, point restorepoint.Point) (diffs map[string][]string, ok bool, _ error) {
	s, err := b.readProject(ctx)
	if err != nil {
		return nil, false, err
	}
	source := s.findBranchWithMoment(point.At)
	query := url.Values{"base_branch_id": {string(s.liveBranch.ID)}, "timestamp": {formatTime(point.At)}}
	if i := branchIndex(s.branches, point.Name); i >= 0 && restorepoint.IsCopyName(point.Name) {
		source = s.branches[i]
		query.Del("timestamp")
	} else if !s.buildHistory(time.Now()).CanRestoreMoment(point.At) {
		return nil, false, nil
	}
	diffLines := make([][]string, min(len(s.databases), maxComparedDatabases))
	group, groupCtx := errgroup.WithContext(ctx)
	for i := range diffLines {
		group.Go(func() error {
			var answer struct{ Diff rest.LenientText }
			databaseQuery := url.Values{"db_name": {s.databases[i]}}
			maps.Copy(databaseQuery, query)
			err := b.service.Get(groupCtx, b.branchPath(source)+"/compare_schema", databaseQuery, &answer)
			diffLines[i] = filterDiffLines(string(answer.Diff))
			return err
		})
	}
	err = group.Wait()
	diffs = map[string][]string{}
	for i, lines := range diffLines {
		if len(lines) > 0 {
			diffs[s.databases[i]] = lines
		}
	}
	return diffs, err == nil, err
}

// filterDiffLines removes file names, positions, comments and empty lines from a diff.
func filterDiffLines(diff string) (lines []string) {
	for line := range strings.Lines(ops.Redact(diff)) {
		line = strings.TrimRight(line, "\r\n")
		isHeader := strings.HasPrefix(line, "@@") || strings.HasPrefix(line, "+++ ")
		isEmpty := len(line) < 2 || strings.TrimSpace(line[1:]) == ""
		if isHeader || isEmpty || strings.HasPrefix(line[1:], "--") {
			continue
		}
		lines = append(lines, ops.Printable(line, 200))
	}
	if hidden := len(lines) - maxDiffLines; hidden > 0 {
		lines = append(lines[:maxDiffLines], fmt.Sprintf("… %d more lines", hidden))
	}
	return lines
}
