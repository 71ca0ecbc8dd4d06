package releases_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
)

// situation is a commit after a release that has 10_carts, 20_tags and an ignored file. Both migrations have run.
type situation struct {
	file, sql string // what the commit writes
	history   planner.History
	request   approval.State // for 30_tax
	readErr   error

	want release.Hold
	next release.Step
}

const (
	taxFile = "30_tax.up.sql"
	taxSQL  = "ALTER TABLE carts ADD tax int;"
)

func acceptName(name string) planner.History {
	return planner.History{Accepted: []planner.AcceptedDifference{{Name: name}}}
}

var situations = map[string]situation{
	"only code":    {file: "../app.js"},
	"applied":      {file: taxFile, sql: taxSQL, history: planner.History{Rows: []planner.HistoryRow{{Version: "30"}}}},
	"deferred":     {file: taxFile, sql: "DROP TABLE tags;", history: acceptName("30_tax")},
	"new comments": {file: "10_carts.up.sql", sql: "-- Carts\nCREATE TABLE carts (\n);"},
	"accepted":     {file: "tax.sql", sql: taxSQL, history: acceptName("tax.sql")},

	"overtaken":   {file: "15_tax.up.sql", sql: taxSQL, want: release.OvertakenFile, next: release.MergeFixOrAccept},
	"ignored":     {file: "tax.sql", sql: taxSQL, want: release.IgnoredFile, next: release.MergeFixOrAccept},
	"edited":      {file: "10_carts.up.sql", sql: taxSQL, want: release.EditedFile, next: release.MergeFixOrAccept},
	"same number": {file: "20_tax.up.sql", sql: taxSQL, want: release.FaultyFolder, next: release.MergeFix},
	"requested": {
		file: taxFile, sql: taxSQL, request: approval.Pending,
		want: release.PendingMigration, next: release.Approve,
	},
	"expired": {
		file: taxFile, sql: taxSQL, request: approval.Expired,
		want: release.PendingMigration, next: release.RequestOrRevert,
	},
	"running": {
		file: taxFile, sql: taxSQL, history: planner.History{Running: &planner.RunningMigration{}},
		want: release.RunningMigration, next: release.Wait,
	},
	"failed and reverted": {
		file: "../app.js", history: planner.History{Rows: []planner.HistoryRow{{Version: "30", Dirty: true}}},
		want: release.FailedMigration, next: release.Repair,
	},
	"hotfix in an outage": {file: "../app.js", readErr: ops.ErrUnavailable},
}

func TestAllGatesCarryOutTheSameDecision(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())

	for name, s := range situations {
		t.Run(name, func(t *testing.T) {
			p := newGatedProject(t, s)
			for gate, check := range p.checks {
				isReleased, err := check()
				wantsRelease := s.want == ""
				if isReleased != wantsRelease || err != nil {
					t.Errorf("gate %q: released = %t, %v, want %t", gate, isReleased, err, wantsRelease)
				}

				if got := p.readDecision(gate); got.Hold != s.want || got.Next != s.next {
					t.Errorf("gate %q: got %+v, want %q and %q", gate, got, s.want, s.next)
				}
			}

			hasAllSQLRun := s.want == "" && s.readErr == nil && s.history.Accepted == nil
			if got := p.findLastStatus().Description; (got == "Its migrations have run.") != hasAllSQLRun {
				t.Errorf("the status says %q", got)
			}
		})
	}
}

func TestFirstSeenCommitIsNoHotfixDuringOutage(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())
	p := newGatedProject(t, situations["hotfix in an outage"])
	p.runGit("checkout", "--orphan", "new")
	p.runGit("commit", "--message", "No commit before this one has a status")
	p.runGit("branch", "--move", "--force", "main")

	isReleased, err := p.checks[release.StatusGate]()
	if got := p.readDecision(release.StatusGate); isReleased || err == nil || got.Hold != release.UnreadDatabase {
		t.Errorf("released = %t, %v, got %+v, want a hold and the error", isReleased, err, got)
	}
}

func TestCommitWithoutFolderGetsStatusWithReason(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())
	p := newGatedProject(t, situations["only code"])
	_, err := p.checks[release.StatusGate]() // so that the cache has the folder
	testkit.FailOnError(t, err)

	p.runGit("mv", "db", "moved")
	for range 2 { // the move, and a hotfix
		head := p.commitAll()
		isReleased, err := p.checks[release.StatusGate]()
		testkit.FailOnError(t, err)

		got := p.findLastStatus()
		if isReleased || got.Commit != head || !strings.Contains(got.Description, "has no folder db") {
			t.Errorf("got %+v, want a pending status of %s that names the folder", got, head)
		}
	}
}

func TestStatusHasReasonAndLinkOnlyInPrivateRepository(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())
	const link = "https://acme.slack.example/archives/C1/p1"

	for isPublic, want := range map[bool]string{
		false: "Request #15 expired. 30_tax has not run. " + link,
		true:  "It waits for its migrations. Details are in Slack.",
	} {
		p := newGatedProject(t, situations["expired"])
		p.gitHub.IsPublic = isPublic
		testkit.FailOnError(t, release.Records.Write(t.Context(), p.records, "orders", release.Record{Link: link}))

		_, err := p.checks[release.StatusGate]()
		testkit.FailOnError(t, err)

		if got := p.findLastStatus(); strings.TrimSpace(got.Description+" "+got.Link) != want {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
}

func TestEachAuthorBetweenTwoChecksHasOneWaitingCommit(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())
	p := newGatedProject(t, situations["ignored"])
	for range 2 {
		p.runGit("commit", "--allow-empty", "--message", "Hotfix", "--author", "Ben <ben@home.example>")
	}
	want := []string{p.runGit("rev-parse", "HEAD"), p.head}

	for range 2 { // with a restart
		statuses := &releases.CommitStatuses{Tools: p.tools, Target: commandtest.Orders, Repository: p.repository}
		testkit.FailOnError(t, statuses.Update(t.Context()))

		record, err := release.Records.Read(t.Context(), p.records, "orders")
		testkit.FailOnError(t, err)
		queue := record.Value.BuildQueue([]string{release.StatusGate})
		if got := queue.ListIDs(); !slices.Equal(got, want) || len(p.gitHub.Statuses()) != 2 {
			t.Errorf("got %q and %+v, want %q and a new status only for the head", got, p.gitHub.Statuses(), want)
		}
	}
}

// taxRequest lists one request for 30_tax, unless its state is empty.
type taxRequest struct {
	requests.RequestReader
	state approval.State
}

func (t taxRequest) ListRequests(context.Context, approval.Filter) ([]approval.Request, error) {
	if t.state == "" {
		return nil, nil
	}

	plan := fmt.Sprintf(`{"steps": [{"name": "30_tax", "sum": "%x"}]}`, sha256.Sum256([]byte(taxSQL)))
	return []approval.Request{{ID: 15, Command: "migrate up", State: t.state, Plan: json.RawMessage(plan)}}, nil
}
