// Package neon restores databases at Neon. It reads what can be restored, and creates a snapshot before a change, a branch with earlier
// data, or replaces the data of the branch itself. Its types have only the fields of Neon's answers that dbbot needs, because some others
// are passwords. It also reads whether a compute is in use, and the limits of the project. Start with neon.go.
package neon

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/rest"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"

	"golang.org/x/sync/errgroup"
)

// DefaultAPIURL is Neon's own API.
const DefaultAPIURL = "https://console.neon.tech/api/v2"

type Config struct {
	APIURL     string     // default: DefaultAPIURL
	Token      ops.Secret // an API key; best one for this project only
	ProjectID  string
	BranchName string                 // default: the project's default branch
	Host       string                 // of the database, without its pooler
	UsedHosts  []string               // hosts of all databases that dbbot uses; DeleteStaleBranches spares their branches
	WaitTimes  restorepoint.WaitTimes // default: defaultWaitTimes

	TokenVariable string // for advice; default: NEON_API_KEY
}

// Branch is a branch of a Neon project, with all its databases. It is safe for concurrent use, and a restorepoint.Service.
type Branch struct {
	service     rest.Service
	projectPath string
	name        string
	host        string
	usedHosts   []string
	waitTimes   restorepoint.WaitTimes
}

// New returns the branch without connecting to Neon.
func New(c Config) *Branch {
	return &Branch{
		projectPath: "/projects/" + url.PathEscape(c.ProjectID), name: c.BranchName, host: c.Host, usedHosts: c.UsedHosts,
		waitTimes: cmp.Or(c.WaitTimes, defaultWaitTimes),
		service: rest.Service{
			Name: "Neon", BaseURL: strings.TrimRight(cmp.Or(c.APIURL, DefaultAPIURL), "/"), Token: c.Token,
			TokenHint:   "dbbot's operator must set a key for this project: a project key opens only its own project.",
			TokenSource: ops.TokenSource{Variable: cmp.Or(c.TokenVariable, "NEON_API_KEY"), Kind: "API key"},
		},
	}
}

// maxNameLength limits names in messages, in characters.
const maxNameLength = 60

type project struct {
	Name           rest.LenientText
	HistorySeconds int64 `json:"history_retention_seconds"`
	Owner          struct {
		Plan rest.LenientText `json:"subscription_type"`
	}
}

const freePlan = "free"

// planName returns the plan without its version: launch for launch_v3.
func (p project) planName() string {
	name, _, _ := strings.Cut(string(p.Owner.Plan), "_")
	return name
}

type branch struct {
	ID          rest.LenientText
	Name        rest.LenientText
	ParentID    rest.LenientText `json:"parent_id"`
	Default     bool
	CreatedAt   rest.RFC3339Time `json:"created_at"`
	LastResetAt rest.RFC3339Time `json:"last_reset_at"` // when a restore last replaced its data

	Size      int64 `json:"logical_size"`
	Protected bool
}

type snapshot struct {
	ID             rest.LenientText
	Name           rest.LenientText
	CreatedAt      rest.RFC3339Time `json:"created_at"`
	ExpiresAt      rest.RFC3339Time `json:"expires_at"`
	Manual         bool
	SourceBranchID rest.LenientText `json:"source_branch_id"`
}

type projectState struct {
	project    project
	branches   []branch
	liveBranch branch // the database's own branch
	snapshots  []snapshot
	databases  []string
	computes   []compute
}

// compute is an endpoint through which clients connect to the databases of a branch.
type compute struct {
	Host         rest.LenientText
	BranchID     rest.LenientText `json:"branch_id"`
	LastActiveAt rest.RFC3339Time `json:"last_active"`

	Type           rest.LenientText
	State          rest.LenientText `json:"current_state"`
	SuspendSeconds int64            `json:"suspend_timeout_seconds"` // 0 is the default, and -1 is never
}

func (b *Branch) listComputes(ctx context.Context) ([]compute, error) {
	var answer struct{ Endpoints []compute }
	err := b.service.Get(ctx, b.projectPath+"/endpoints", nil, &answer)
	return answer.Endpoints, err
}

// branchIndex returns the position of the branch with this name, or -1.
func branchIndex(branches []branch, name string) int {
	return slices.IndexFunc(branches, func(br branch) bool { return string(br.Name) == name })
}

// readProject sends all requests in parallel.
func (b *Branch) readProject(ctx context.Context) (s projectState, _ error) {
	var projectAnswer struct{ Project project }
	var snapshotsAnswer struct{ Snapshots []snapshot }
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error { return b.service.Get(groupCtx, b.projectPath, nil, &projectAnswer) })
	group.Go(func() error { return b.service.Get(groupCtx, b.projectPath+"/snapshots", nil, &snapshotsAnswer) })
	group.Go(func() (err error) {
		s.branches, s.liveBranch, err = b.listBranchesAndFindLive(groupCtx)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(s.branches, func(br branch) bool { return restorepoint.IsCopyName(string(br.Name)) }) {
			group.Go(func() (err error) { s.computes, err = b.listComputes(groupCtx); return err })
		}
		s.databases, err = b.listDatabases(groupCtx, s.liveBranch)
		return err
	})
	err := group.Wait()
	s.project, s.snapshots = projectAnswer.Project, snapshotsAnswer.Snapshots
	return s, err
}

const (
	branchPageSize = 100
	maxBranchPages = 20 // projects can have hundreds of branches from preview deployments
)

func (b *Branch) listBranches(ctx context.Context) (branches []branch, err error) {
	query := url.Values{"limit": {fmt.Sprint(branchPageSize)}}
	for range maxBranchPages {
		var answer struct {
			Branches   []branch
			Pagination struct{ Next rest.LenientText }
		}
		if err := b.service.Get(ctx, b.projectPath+"/branches", query, &answer); err != nil {
			return nil, err
		}
		branches = append(branches, answer.Branches...)
		if answer.Pagination.Next == "" || len(answer.Branches) < branchPageSize {
			break
		}
		query.Set("cursor", string(answer.Pagination.Next))
	}
	return branches, nil
}

func (b *Branch) listBranchesAndFindLive(ctx context.Context) (branches []branch, live branch, err error) {
	branches, err = b.listBranches(ctx)
	if err != nil {
		return nil, live, b.explainNotFound(err)
	}
	// A restore may change the id, so the branch is found by its name.
	live, isFound := ops.Find(branches, func(br branch) bool {
		return b.name == "" && br.Default || b.name != "" && string(br.Name) == b.name
	})
	if !isFound {
		return branches, live, &ops.Error{
			Message: "Neon has no branch “" + ops.PrintableName(b.name) + "” in this project.",
			Hint:    "dbbot's operator sets provider: neon://project/branch, with the branch's name, not its id.",
		}
	}
	return branches, live, nil
}

func (b *Branch) listDatabases(ctx context.Context, br branch) (names []string, err error) {
	var answer struct {
		Databases []struct{ Name rest.LenientText }
	}
	err = b.service.Get(ctx, b.branchPath(br)+"/databases", nil, &answer)
	for _, d := range answer.Databases {
		names = append(names, string(d.Name))
	}
	slices.Sort(names)
	return names, err
}

func (b *Branch) ReadHistory(ctx context.Context) (restorepoint.History, error) {
	s, err := b.readProject(ctx)
	if err != nil {
		return restorepoint.History{}, b.explainNotFound(err)
	}
	return s.buildHistory(time.Now()), nil
}

func (p projectState) buildHistory(now time.Time) restorepoint.History {
	branchName := rest.PrintableFirstLine(string(p.liveBranch.Name), maxNameLength)
	history := restorepoint.History{
		Service: "Neon", Plan: rest.PrintableFirstLine(string(p.project.Owner.Plan), maxNameLength),
		Databases: p.databases, RetainsPresentState: true,
		Scope: "the branch " + branchName + " of " + rest.PrintableFirstLine(string(p.project.Name), maxNameLength),
	}
	if window := time.Duration(p.project.HistorySeconds) * time.Second; window > 0 {
		history.EarliestMoment, history.LatestMoment, history.NewPointKind = p.findEarliestMoment(now.Add(-window)), now, restorepoint.TimePoint
	}
	if p.liveBranch.ParentID == "" { // Neon takes snapshots only of root branches
		history.NewPointKind = restorepoint.SnapshotPoint
	} else {
		history.OutageWarning = "The database is unreachable for some seconds. Neon guarantees restores only for root branches, and " + branchName +
			" is a child branch. If Neon refuses, nothing changes."
	}
	for _, snap := range p.snapshots {
		if snap.SourceBranchID == p.liveBranch.ID || snap.SourceBranchID == "" || p.isRetainedBranch(snap.SourceBranchID) {
			history.Points = append(history.Points, restorepoint.Point{
				Name: string(snap.Name), At: snap.CreatedAt.Time, ExpiresAt: snap.ExpiresAt.Time, IsAutomatic: !snap.Manual,
			})
		}
	}
	for _, br := range p.branches {
		if restorepoint.IsCopyName(string(br.Name)) {
			own, _ := ops.Find(p.computes, func(c compute) bool { return c.BranchID == br.ID })
			history.Copies = append(history.Copies, restorepoint.Copy{
				Name: string(br.Name), CreatedAt: br.CreatedAt.Time, NoDeleteReason: p.explainWhyNotDeletable(br), Host: string(own.Host),
			})
		}
	}
	slices.SortFunc(history.Points, func(a, b restorepoint.Point) int { return b.At.Compare(a.At) })
	slices.SortFunc(history.Copies, func(a, b restorepoint.Copy) int { return b.CreatedAt.Compare(a.CreatedAt) })
	return history
}

// isRetainedBranch reports whether the branch with this id has data that a restore replaced.
func (p projectState) isRetainedBranch(id rest.LenientText) bool {
	return slices.ContainsFunc(p.branches, func(br branch) bool { return br.ID == id && br.isRetained() })
}

func (b branch) isRetained() bool {
	return restorepoint.IsCopyName(string(b.Name)) && !(restorepoint.Copy{Name: string(b.Name)}).IsTemporary()
}

// findBranchWithMoment returns the branch whose history contains a moment. After a restore, the earlier history is in the branch that the restore
// retained.
func (p projectState) findBranchWithMoment(moment time.Time) branch {
	holder := p.liveBranch
	for _, br := range p.branches {
		isEarlier := holder.ID == p.liveBranch.ID || br.CreatedAt.Before(holder.CreatedAt.Time)
		if br.isRetained() && moment.Before(br.CreatedAt.Time) && isEarlier {
			holder = br
		}
	}
	return holder
}

// findEarliestMoment returns the first moment that can be restored. This is historyStart, or later: if a restore has replaced the live data and
// the branch with the earlier data is gone, the history starts with that restore.
func (p projectState) findEarliestMoment(historyStart time.Time) time.Time {
	replacedAt := []time.Time{p.liveBranch.LastResetAt.Time}
	if p.liveBranch.ParentID == "" {
		replacedAt = append(replacedAt, p.liveBranch.CreatedAt.Time)
	}
	earliest := historyStart
	for _, moment := range replacedAt {
		if moment.After(earliest) && p.findBranchWithMoment(moment.Add(-time.Second)).ID == p.liveBranch.ID {
			earliest = moment
		}
	}
	return earliest
}

// explainWhyNotDeletable says which child branches prevent the deletion of br. A restore moves the children of the live branch to the retained
// branch, and the live branch itself may become its child.
func (p projectState) explainWhyNotDeletable(br branch) string {
	for id, steps := p.liveBranch.ParentID, 0; id != "" && steps <= len(p.branches); steps++ {
		if id == br.ID {
			return "the live branch is based on it. Neon stores the data that they share only once."
		}
		parent, _ := ops.Find(p.branches, func(other branch) bool { return other.ID == id })
		id = parent.ParentID
	}
	var names []string
	for _, other := range p.branches {
		if other.ParentID == br.ID {
			names = append(names, rest.PrintableFirstLine(string(other.Name), maxNameLength))
		}
	}
	switch len(names) {
	case 0:
		return ""
	case 1:
		return "the branch " + names[0] + " is based on it. Delete that branch first, in Neon's console."
	}
	return fmt.Sprintf("%d branches are based on it, for example %s. Delete them first, in Neon's console.", len(names), names[0])
}

// explainNotFound says which project is missing if Neon answers 404.
func (b *Branch) explainNotFound(err error) error {
	if rest.RefusalStatus(err) != http.StatusNotFound {
		return err
	}
	return &ops.Error{
		Message: "Neon cannot find the project “" + ops.PrintableName(strings.TrimPrefix(b.projectPath, "/projects/")) + "”, or the key cannot see it.",
		Hint:    "dbbot's operator sets provider to the project id from Neon's project settings, and creates a key for this project.",
		Cause:   err,
	}
}
