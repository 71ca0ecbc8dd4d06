package migrations_test

import (
	"cmp"
	"context"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// branchWithHead also names the commit when it is asked for the branch.
type branchWithHead struct{ *FakeBranch }

func (b branchWithHead) ReadFolderOrLastKnown(dir, at string, wait time.Duration) (fs.FS, planner.Commit, error) {
	head := CommitSHA(len(*b.FakeBranch) - 1)
	return b.FakeBranch.ReadFolderOrLastKnown(dir, cmp.Or(at, head), wait)
}

func TestOutcomeSaysWhenItsReleaseWasNotChecked(t *testing.T) {
	t.Parallel()
	const notChecked = "Not checked: whether a release of web still waits."
	tests := map[string]struct {
		change    func(*ReleaseFixture)
		hasNoTime bool
		want      string // empty if the outcome must not mention a release
	}{
		"everything answers":        {want: "The release “Step” of web no longer waits"},
		"another migration is open": {change: func(r *ReleaseFixture) { r.MigrateTo(1) }},
		"the time is over":          {hasNoTime: true, want: notChecked},
		"Vercel refuses the token": {
			change: func(r *ReleaseFixture) { r.Vercel.ReplaceToken("other", time.Time{}) },
			want:   notChecked + " Vercel",
		},
		"the database refuses": {
			change: func(r *ReleaseFixture) { r.HistoryErr = &ops.Error{Message: "The password is wrong."} },
			want:   notChecked + " The password is wrong.",
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, end := NewReleaseFixture(t)
			defer end()
			r.Branch = FakeBranch{1, 2}
			Configure(r.Databases, "orders", func(d *command.Database) {
				d.Migrations.Repository = branchWithHead{&r.Branch}
			})
			r.StartBuild(1)
			r.MigrateTo(2)
			if tt.change != nil {
				tt.change(r)
			}

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if tt.hasNoTime {
				cancel()
			}

			tools := migrations.Tools{Databases: r.Databases, Migrator: r.FakeMigrator, Apps: []command.App{r.App}}
			outcome := answer.View{Short: &answer.View{}}
			tools.AddWaitingReleases(ctx, &outcome, Orders)

			for _, view := range []answer.View{outcome, *outcome.Short} {
				checkReleaseOfOutcome(t, view, tt.want, strings.HasPrefix(tt.want, notChecked))
			}
		})
	}
}

func checkReleaseOfOutcome(t *testing.T, view answer.View, want string, wantsButton bool) {
	t.Helper()
	var got string
	for _, part := range view.Parts {
		got += part.Section.Summary.String()
	}
	if !strings.HasPrefix(got, want) || (want == "" && got != "") {
		t.Errorf("the outcome says %q, want %q", got, want)
	}

	buttons := ListButtons(view)
	hasButton := slices.ContainsFunc(buttons, func(b string) bool { return strings.Contains(b, "deploy list web") })
	if hasButton != wantsButton {
		t.Errorf("buttons = %q, want the list of deployments: %t", buttons, wantsButton)
	}
}
