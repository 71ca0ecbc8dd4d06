package vercel

import (
	"errors"
	"net/http"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

func newStagedProject(t *testing.T) (*emulator.Vercel, *Project) {
	t.Helper()
	v := newEmulator()
	p, _ := newTestProject(t, v, "only-for-tests")
	p.isStaged = true
	return v, p
}

func TestStagedBuildIsPromotedAndTheNextOneWaitsAgain(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*emulator.Vercel){
		"no check":               func(*emulator.Vercel) {},
		"dbbot's earlier check":  func(v *emulator.Vercel) { v.AddCheck(checkName) },
		"Vercel ignores a check": func(v *emulator.Vercel) { v.AddCheck(checkName); v.IgnoreChecks() },
	} {
		v, p := newStagedProject(t)
		prepare(v)
		waitAndDeploy(t, v, p, "e5", "f6")
		if isProven, err := p.HasHeldBuild(t.Context()); err != nil || !isProven || v.Live().ID != "dpl_bad" {
			t.Errorf("%s: got proven = %t, %v and %s live, want both builds held", name, isProven, err, v.Live().ID)
		}

		if got, err := p.ReleaseDeployment(t.Context(), "dpl_f6", nil, allowChange); err != nil || !got.IsLive || v.DeploysAutomatically() {
			t.Errorf("%s: got %+v, %v, want the build live and the assignment off", name, got, err)
		}
		if _, err := p.ReleaseDeployment(t.Context(), "dpl_e5", nil, allowChange); err == nil || v.Live().ID != "dpl_f6" {
			t.Errorf("%s: got %v and %s live, want the older build refused", name, err, v.Live().ID)
		}
	}
}

func TestStagedBuildWaitsForChecksOfTheTeam(t *testing.T) {
	t.Parallel()
	v, p := newStagedProject(t)
	v.AddCheck("e2e")
	waitAndDeploy(t, v, p, "e5")

	for _, want := range []bool{false, true} {
		if got, err := p.ReleaseDeployment(t.Context(), "dpl_e5", nil, allowChange); err != nil || got.IsLive != want {
			t.Errorf("got %+v, %v, want live = %t", got, err, want)
		}
		v.CompleteCheck("dpl_e5", "e2e", statusSucceeded)
	}
}

func TestBuildsAreStagedAgainAfterPromotionByPerson(t *testing.T) {
	t.Parallel()
	v, p := newStagedProject(t)
	waitAndDeploy(t, v, p, "e5")
	v.ForcePromote("dpl_e5")

	v.InjectFaults(emulator.InjectedFault{Method: http.MethodPatch, Status: http.StatusForbidden})
	err := p.KeepBuildsStaged(t.Context(), allowChange)
	if waits, _ := p.WaitsForMigrations(t.Context()); waits || !errors.Is(err, ErrNotStaged) {
		t.Errorf("after a refusal: got waits = %t, %v, want that builds are not staged", waits, err)
	}

	changes := 0
	for range 2 {
		err := p.KeepBuildsStaged(t.Context(), func() error { changes++; return nil })
		if err != nil || changes != 1 || v.DeploysAutomatically() {
			t.Errorf("got %v after %d changes, want the assignment off after 1", err, changes)
		}
	}
}

func TestAssignmentOfProjectThatIsNotStagedStaysOn(t *testing.T) {
	t.Parallel()
	v := newEmulator()
	p, _ := newTestProject(t, v, "only-for-tests")
	if err := p.KeepBuildsStaged(t.Context(), allowChange); err != nil || !v.DeploysAutomatically() {
		t.Errorf("got %v, want the assignment on", err)
	}
}
