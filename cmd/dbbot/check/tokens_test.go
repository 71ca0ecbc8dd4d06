package check

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/platform/token"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestTokenIsAWarningOnlyInItsLastWeekOrIfRefused(t *testing.T) {
	now := time.Date(2027, 1, 3, 12, 0, 0, 0, time.UTC)
	refusal := &ops.Error{Message: "No.", Hint: "Replace it."}

	for want, state := range map[string]token.State{
		"OK: T expires at S on 2027-01-11 12:00 UTC →":              {ExpiresAt: now.AddDate(0, 0, 8)},
		"warning: T expires at S on 2027-01-10 12:00 UTC, and":      {ExpiresAt: now.AddDate(0, 0, 7)},
		"note: S does not tell when T expires":                      {},
		"note: it is not known when T expires. No.":                 {Err: refusal},
		"warning: S refuses T, so dbbot cannot read pull requests ": {Err: refusal, IsRefused: true},

		"critical: S refuses T, so releases stop → Replace": {Err: refusal, IsRefused: true, Loss: token.LosesReleases},
	} {
		state.Service = "S"
		state.Variable = "T"
		findings := collectFindings(t, func(_ context.Context, report checkReport) { reportToken(report, state, now) })
		if got := formatFindings(findings); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestCachedMigrationsDoNotPassTheCheck(t *testing.T) {
	t.Parallel()
	shop := programtest.Shop{Repository: t.TempDir()}
	shop.Dir = shop.Repository + "/db"
	shop.WriteFile(t, "1_carts.up.sql", "CREATE TABLE carts ()")
	shop.RunGit(t, "init", "--quiet", "--initial-branch=main")
	shop.Commit(t, "Carts")

	repository := git.New(git.Config{URL: shop.Repository})
	folder := planner.Folder{Tool: planner.GolangMigrate, Dir: "db", Repository: repository}
	check := func(_ context.Context, report checkReport) { checkMigrationFiles(report, folder) }
	if got := formatFindings(collectFindings(t, check)); !strings.HasPrefix(got, "OK: 1 migration") {
		t.Fatalf("got %q, want OK", got)
	}

	testkit.FailOnError(t, os.RemoveAll(shop.Repository+"/.git"))
	got := formatFindings(collectFindings(t, check))
	if !strings.HasPrefix(got, "critical: dbbot cannot read new") || !strings.Contains(got, "not a git repository") {
		t.Errorf("got %q, want critical with the reason", got)
	}
}
