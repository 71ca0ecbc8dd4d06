package migrations_test

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

const plannedCommit = "1f0c3ab9d0"

// repositoryWithCommits has the pending migration in the commits "before" and "after", but not in "old". Other commits
// cannot be read.
type repositoryWithCommits struct {
	*fakeRepository
	old fstest.MapFS
}

func (r repositoryWithCommits) ReadFolderOrLastKnown(
	dir, at string, maxWait time.Duration,
) (fs.FS, planner.Commit, error) {
	switch at {
	case "old":
		return r.old, planner.Commit{ID: at}, nil
	case "before", "after":
		return r.branch, planner.Commit{ID: at}, nil
	}
	return r.fakeRepository.ReadFolderOrLastKnown(dir, at, maxWait)
}

// newBuildsFixture returns a pending request for a migration of a database with the application web.
func newBuildsFixture(t *testing.T, web *FakeDeployments) (*MigrationFixture, approval.Request) {
	t.Helper()
	s, repository := newGitFixture(t)
	old := fstest.MapFS{}
	for path, file := range repository.branch {
		old[path] = file
	}
	repository.branch["0004_note.up.sql"] = &fstest.MapFile{Data: []byte("ALTER TABLE orders ADD note text;")}
	Configure(s.Tools.Databases, "orders", func(d *command.Database) {
		d.Migrations.Repository = repositoryWithCommits{repository, old}
	})

	request := planRequest(t, s, "migrate up orders")
	request.Target = Orders
	s.Tools.Apps = []command.App{{Name: "web", Target: Orders, Deployments: web}}
	return s, request
}

// parseBuild parses a commit and a state. The commit is also the subject.
func parseBuild(text string) vercel.Deployment {
	name, state, _ := strings.Cut(text, " ")
	sha := cmp.Or(map[string]string{"planned": plannedCommit}[name], name)
	return vercel.Deployment{State: vercel.BuildState(state), Commit: vercel.Commit{SHA: sha, Subject: name}}
}

func TestRequestHasWarningOnlyIfNoBuildWithItsMigrationsCanGoLive(t *testing.T) {
	const failed = "The release “planned” of web cannot go live, because its build failed."
	const laterBlocked = "The release “after” of web cannot go live, because its build is blocked by Vercel."

	for newestFirst, want := range map[string]string{
		"planned ERROR, old READY":                failed,
		"old READY, planned ERROR, old READY":     failed,
		"planned ERROR, unreadable READY":         failed,
		"after BLOCKED, planned ERROR, old READY": laterBlocked,
		"after BLOCKED, old READY":                laterBlocked,
		"after CANCELED, planned ERROR":           failed,
		"planned CANCELED, old READY":             "",
		"planned READY, old READY":                "",
		"planned QUEUED, old ERROR":               "",
		"old ERROR, old READY":                    "",
		"unreadable ERROR":                        "",
		"planned BUILDING, planned ERROR":         "",
		"after READY, planned ERROR":              "",
		"after BUILDING, planned CANCELED":        "",
		"unreadable READY, planned ERROR":         "",
		"after ERROR, planned READY":              "",
		"planned ERROR, before READY, old READY":  "",
	} {
		t.Run(newestFirst, func(t *testing.T) {
			web := &FakeDeployments{Builds: ops.Map(strings.Split(newestFirst, ", "), parseBuild)}
			s, request := newBuildsFixture(t, web)

			warnings := s.Tools.FetchBuildWarnings(t.Context(), request, nil)

			got := strings.Join(ops.Map(warnings, func(w answer.BuildWarning) string { return w.Sentence }), " ")
			if got != want {
				t.Errorf("warnings = %q, want %q", got, want)
			}
		})
	}
}

func TestUnreachableApplicationKeepsItsLastBuildWarning(t *testing.T) {
	s, request := newBuildsFixture(t, &FakeDeployments{ReadErr: errors.New("no answer")})
	repaired := &FakeDeployments{Builds: []vercel.Deployment{parseBuild("planned READY")}}
	s.Tools.Apps = append(s.Tools.Apps, command.App{Name: "admin", Target: Orders, Deployments: repaired})
	last := answer.BuildWarnings{{App: "web", Sentence: "It failed."}, {App: "admin", Sentence: "It failed, too."}}

	got := s.Tools.FetchBuildWarnings(t.Context(), request, last)

	if want := last[:1]; !slices.Equal(got, want) {
		t.Errorf("warnings = %v, want %v", got, want)
	}
}
