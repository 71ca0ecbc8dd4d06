package check

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

func (s *setupSession) planIdentity(words string) approval.DatabaseIdentity {
	s.Helper()
	call, err := s.commands.ParseLine(words)
	testkit.FailOnError(s, err)

	planned, err := call.Change.Plan(s.Context())
	if err != nil {
		s.Fatalf("planning %s: %s", words, describeError(err))
	}
	return planned.DatabaseIdentity
}

// Requests wait for each other exactly if their identities are equal.
func TestChangesShareAnIdentityOnlyOnTheSameNeonBranch(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	production := hosted.StartNeon(t)
	clustertest.Exec(t, production.OwnerURL(), "CREATE TABLE notes (id int PRIMARY KEY)", "INSERT INTO notes VALUES (1)")
	staging := production.StartNeonBranch(t, "staging")

	s := &setupSession{T: t, shop: programtest.Shop{Dir: t.TempDir(), Store: t.TempDir()}}
	s.shop.WriteFile(t, "1_a.up.sql", "CREATE TABLE a (id int);")
	connectTo := func(url string) { s.configure(staging.OwnerURL(), url, url, url, url) } // dbbot's tables are on the branch

	connectTo(production.OwnerURL())
	s.runChange("migrate force 1 shop")
	s.shop.WriteFile(t, "2_b.up.sql", "CREATE TABLE b (id int);")
	s.runChange("backup now shop")
	s.runChange("restore latest over shop")

	want := s.planIdentity("backup now shop")
	for _, words := range []string{
		"migrate up shop", "migrate force 2 shop", "run shop DELETE FROM notes WHERE id = 1",
		"restore latest over shop", "restore undo shop",
	} {
		if got := s.planIdentity(words); got != want {
			t.Errorf("%s: identity = %v, want %v", words, got, want)
		}
	}

	connectTo(production.SuperuserURL())
	if got := s.planIdentity("backup now shop"); got != want {
		t.Errorf("over another address: identity = %v, want %v", got, want)
	}

	connectTo(staging.OwnerURL())
	if got := s.planIdentity("backup now shop"); got == want || got.WithoutTimeline() != want.WithoutTimeline() {
		t.Errorf("staging is %v and production is %v, want only the timelines to differ", got, want)
	}
}
