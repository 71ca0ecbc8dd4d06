package vercel

import (
	"errors"
	"net/http"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

func TestQueuedPromotionIsNeitherDoneNorLost(t *testing.T) {
	t.Parallel()
	for _, losesAnswer := range []bool{false, true} {
		v := newEmulator()
		p, _ := newTestProject(t, v, "only-for-tests")
		waitAndDeploy(t, v, p, "e5", "f6")
		v.StartRollingRelease("dpl_e5")
		v.InjectFaults(emulator.InjectedFault{Method: http.MethodPost, LosesAnswer: losesAnswer})

		promotion := ProductionChange{Kind: Promote, DeploymentID: "dpl_f6"}
		err := p.ChangeProduction(t.Context(), promotion, ignoreProgress)
		if !errors.Is(err, ErrPromotionQueued) || !errors.Is(err, ops.ErrOutcomeUnclear) {
			t.Errorf("lost answer %t: got %v, want a queued promotion", losesAnswer, err)
		}
		if status, err := p.WaitForChange(t.Context(), promotion, ignoreProgress); status != ChangeQueued || err != nil {
			t.Errorf("lost answer %t: got %s, %v, want queued", losesAnswer, status, err)
		}

		v.FinishRollingRelease()
		if status, err := p.WaitForChange(t.Context(), promotion, ignoreProgress); status != ChangeDone || v.Live().ID != "dpl_f6" {
			t.Errorf("lost answer %t: got %s, %v after the rolling release, want done", losesAnswer, status, err)
		}
	}
}

func TestReleaseIsQueuedIfRollingReleaseBeginsBeforeItsPromotion(t *testing.T) {
	t.Parallel()
	v := newEmulator()
	p, _ := newTestProject(t, v, "only-for-tests")
	waitAndDeploy(t, v, p, "e5", "f6")
	v.TimeOutChecks()

	changes := 0
	for range 2 {
		got, err := p.ReleaseDeployment(t.Context(), "dpl_f6", nil, func() error { changes++; v.StartRollingRelease("dpl_e5"); return nil })
		if err != nil || !got.IsQueued || got.IsLive || changes != 1 {
			t.Errorf("got %+v, %v after %d promotions, want queued after 1", got, err, changes)
		}
	}
}
