package migrations_test

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
)

// fakeRepository has a branch, and a pull request that lacks the newest commits of this branch.
type fakeRepository struct {
	unreachableReason string
	isFork            bool
	branch            fstest.MapFS
	pullRequest       fstest.MapFS
}

func (*fakeRepository) HasRecentAncestor(context.Context, string, string) (bool, error) {
	return true, nil
}

func (*fakeRepository) FindCommonAncestor(string, string) (string, error) { return "", nil }

func (*fakeRepository) FindBaseBranch(planner.Commit) string { return "" }

func (f *fakeRepository) HasOwnCommit(context.Context, string) (bool, error) { return !f.isFork, nil }

func (*fakeRepository) ListPushes(context.Context, planner.Commit) ([]planner.Push, error) {
	return nil, nil
}

func (*fakeRepository) ListFilesRestoredAlone(context.Context, string, string, string) ([]string, error) {
	return nil, nil
}

func (*fakeRepository) FindAuthorLogin(context.Context, string) (string, error) {
	return "", nil
}

func (*fakeRepository) Address() string { return "https://github.com/acme/shop" }

func (f *fakeRepository) ReadFolderOrLastKnown(_, at string, _ time.Duration) (fs.FS, planner.Commit, error) {
	c := planner.Commit{ID: "1f0c3ab9d0", Branch: at, Subject: "Gift <notes>", Author: "Ada", URL: "https://github.com/acme/shop/commit/1f0c3ab9d0", ConfirmedAt: time.Unix(1_764_000_000, 0), UnreachableReason: f.unreachableReason}
	switch at {
	case "":
		return f.branch, c, nil
	case "#12":
		return f.pullRequest, c, nil
	}
	return nil, c, &ops.Error{Message: "acme/shop has no branch or pull request " + at + "."}
}

func newGitFixture(t *testing.T) (*MigrationFixture, *fakeRepository) {
	t.Helper()
	s, r := NewMigrationFixture(t, planner.GolangMigrate, nil), &fakeRepository{branch: fstest.MapFS{}, pullRequest: fstest.MapFS{}}
	for path, sql := range MigrationFiles {
		if path < "0004" {
			r.branch[path] = &fstest.MapFile{Data: []byte(sql)}
		}
		if path < "0003" || path > "0004" && path < "0005" {
			r.pullRequest[path] = &fstest.MapFile{Data: []byte(sql)}
		}
	}
	Configure(s.Tools.Databases, "orders", func(d *command.Database) {
		d.Migrations = planner.Folder{Tool: planner.GolangMigrate, Dir: "db", Repository: r}
	})
	return s, r
}

func answerOrRefusalWithHint(t *testing.T, s *MigrationFixture, line string) string {
	t.Helper()
	call, err := AllCommands(s.Tools).ParseLine(line)
	if err != nil {
		t.Fatal(err)
	}
	view, err := call.Answer(t.Context(), command.Asker{CheckPermission: func(ops.Risk, ops.Target) (bool, string) { return true, "" }}, call.Targets)
	if err != nil {
		return "refused: " + ops.ErrorMessageWithHint(err, err.Error())
	}
	return view.FormatText()
}

func TestMigratePlanReadsBranchOrPullRequest(t *testing.T) {
	s, _ := newGitFixture(t)
	for line, want := range map[string]string{
		"migrate plan orders from #12":                                   "“Gift <notes>” by Ada.",
		"migrate plan from #12 orders":                                   "Up from 3 to 4",
		"migrate plan orders #12":                                        "Up from 3 to 4",
		"migrate plan orders from pull request #12":                      "Up from 3 to 4",
		"migrate plan orders branch gifts":                               "no branch or pull request gifts.",
		"migrate plan from the gifts branch orders":                      "no branch or pull request gifts.",
		"migrate plan from branch release orders":                        "no branch or pull request release.",
		"migrate plan orders from gifts":                                 "no branch or pull request gifts.",
		"migrate plan orders":                                            "refused: Nothing is pending: the database is at 3.",
		"migrate plan orders from <https://github.com/acme/shop/pull/9>": "refused: acme/shop has no branch or pull request https://github.com/acme/shop/pull/9.",
		"migrate status orders":                                          "3 applied, 0 pending. From 1f0c3ab",
	} {
		if got := answerOrRefusalWithHint(t, s, line); !strings.Contains(got, want) {
			t.Errorf("%s:\n%s\nwant %s", line, got, want)
		}
	}
	Configure(s.Tools.Databases, "orders", func(d *command.Database) {
		d.Migrations = planner.Folder{Tool: planner.GolangMigrate, Dir: t.TempDir()}
	})
	if got := answerOrRefusalWithHint(t, s, "migrate plan orders from #12"); !strings.Contains(got, "which has no branches") {
		t.Errorf("folder without a repository: got %s, want an error about branches", got)
	}
}

func TestPlanSendsSQLOfForkToNoDatabase(t *testing.T) {
	for _, isFork := range []bool{true, false} {
		s, r := newGitFixture(t)
		r.isFork = isFork
		s.Tools.Rehearsals = FakeRehearser{}
		s.Trace = rehearse.Observation{
			Copy: rehearse.Copy{Server: "the same server"},
		}

		got := answerOrRefusalWithHint(t, s, "migrate plan orders from #12")
		if strings.Contains(got, "may come from a fork") != isFork || strings.Contains(got, "Rehearsed in") == isFork || (len(s.FactSteps) == 0) != isFork {
			t.Errorf("fork: %t: the database got %d steps, and the plan is\n%s", isFork, len(s.FactSteps), got)
		}
	}
}

func TestPlanOfPullRequestGetsNoRealRows(t *testing.T) {
	s, _ := newGitFixture(t)
	s.Tools.Rehearsals, s.Origin = FakeRehearser{}, review.Merged
	if got := answerOrRefusalWithHint(t, s, "migrate plan orders from #12"); s.Origin != review.Unmerged {
		t.Errorf("the files count as merged:\n%s", got)
	}
}

func TestPrismaWarningAboutRowsCountsInPlanOfFork(t *testing.T) {
	const sql = "/*\n  Warnings:\n\n  - Made the column `code` on table `orders` required.\n*/\nSELECT 1;"
	for _, isFork := range []bool{true, false} {
		s, r := newGitFixture(t)
		r.isFork, r.pullRequest["0009_code.up.sql"] = isFork, &fstest.MapFile{Data: []byte(sql)}

		if got := answerOrRefusalWithHint(t, s, "migrate plan orders from #12"); strings.Contains(got, "0009_code: warning") != isFork {
			t.Errorf("got\n%s\nwant a warning for 0009_code: %t", got, isFork)
		}
	}
}

func TestPendingMigrationsAreUnknownWhileRepositoryIsUnreachable(t *testing.T) {
	s, r := newGitFixture(t)
	r.unreachableReason = "acme/shop does not answer."
	for line, want := range map[string]string{
		"migrate status orders": "Version 3 (golang-migrate): 3 applied. Pending migrations are unknown. " +
			"From 1f0c3ab (https://github.com/acme/shop/commit/1f0c3ab9d0) “Gift <notes>” by Ada. " +
			"acme/shop does not answer. This uses commit 1f0c3ab",
		"migrate plan orders": "refused: It is not known whether migrations are pending: acme/shop does not answer. " +
			"None were pending at 1f0c3ab, which dbbot read 2025-11-24 16:00 UTC.",
	} {
		if got := answerOrRefusalWithHint(t, s, line); !strings.Contains(got, want) {
			t.Errorf("%s:\n%s\nwant %s", line, got, want)
		}
	}
	history := HealthyStatus(Orders)
	history.MigrationHistory.Value = planner.History{Rows: []planner.HistoryRow{{Version: "3"}}}
	status := migrations.CompareMigrationsWithFolder(history, migrations.FolderReading{Set: mustLoad(t, s.Tools.Databases["orders"].Migrations)})
	if status.ShortStatus() != "migrations unknown" || status.Finding().Severity != ops.Unknown {
		t.Errorf("status = %q, %+v, want migrations unknown", status.ShortStatus(), status.Finding())
	}
	if _, err := s.Tools.Databases["orders"].Migrations.Load(); errors.Is(err, ops.ErrUnavailable) {
		t.Error("Load returned ErrUnavailable, want the last known content")
	}
}

func TestOnlyChosenMigrationsRunWhileRepositoryIsUnreachable(t *testing.T) {
	s, r := newGitFixture(t)
	r.branch["0004_note.up.sql"] = &fstest.MapFile{Data: []byte(stepwiseSQL)}
	approved := s.Plan(t, "migrate up orders")
	r.unreachableReason = "acme/shop does not answer."

	for _, line := range []string{"migrate up orders", "migrate up 1 orders"} {
		_, err := s.ParseChange(t, line).Plan(t.Context())
		got := ops.ErrorMessageWithHint(err, "")
		if !errors.Is(err, ops.ErrUnavailable) || !strings.Contains(got, "/db migrate up to 0004_note orders") {
			t.Errorf("%s: got %q, want a refusal with the way on", line, got)
		}
	}
	if _, err := s.ParseChange(t, "migrate up orders").LimitToPlan(approved.Plan).Plan(t.Context()); err != nil {
		t.Errorf("an approved request: got %v, want its plan", err)
	}

	expectAge := func(line string) {
		if card := s.Plan(t, line).View.Short.FormatText(); !strings.Contains(card, " ago (2025-11-24 16:00") {
			t.Errorf("%s: want the age of the commit, got:\n%s", line, card)
		}
	}
	expectAge("migrate up to 4 orders")
	expectAge("migrate down orders")

	sum := mustLoad(t, s.Tools.Databases["orders"].Migrations).Migrations[3].Up.Sum
	s.History.Rows = []planner.HistoryRow{{Version: "4", Dirty: true}}
	s.History.Partial = &planner.PartialMigration{Name: "0004_note", Sum: sum, From: "3", To: "4", TotalStatements: 3}
	expectAge("migrate up 1 orders")
}

// busyRepository answers first with the result of a fetch that began before the merge.
type busyRepository struct {
	*fakeRepository
	beforeMerge fs.FS
}

func (b *busyRepository) ReadFolderOrLastKnown(string, string, time.Duration) (fs.FS, planner.Commit, error) {
	if files := b.beforeMerge; files != nil {
		b.beforeMerge = nil
		return files, planner.Commit{ID: "old", ConfirmedAt: time.Now().Add(-time.Minute)}, nil
	}
	return b.branch, planner.Commit{ID: "new", ConfirmedAt: time.Now()}, nil
}

func TestMigrateUpIgnoresFetchThatBeganBeforeIt(t *testing.T) {
	s, r := newGitFixture(t)
	r.branch["0004_a.up.sql"] = &fstest.MapFile{Data: []byte("SELECT 4")}
	busy := &busyRepository{fakeRepository: r, beforeMerge: maps.Clone(r.branch)}
	r.branch["0005_b.up.sql"] = &fstest.MapFile{Data: []byte("SELECT 5")}
	Configure(s.Tools.Databases, "orders", func(d *command.Database) { d.Migrations.Repository = busy })

	if title := s.Plan(t, "migrate up orders").View.Title; title != "Up from 3 to 5" {
		t.Errorf("title = %q, want both merged files", title)
	}
}

func mustLoad(t *testing.T, f planner.Folder) planner.MigrationSet {
	t.Helper()
	set, err := f.Load()
	if err != nil {
		t.Fatal(err)
	}
	return set
}
