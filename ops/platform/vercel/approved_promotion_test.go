package vercel

import (
	"net/http"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestApprovedPromotionCompletesOwnCheckFirst(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		isWebhook, isSlow bool
		gitHubErr         error
		want              string // in the error; empty if the build must be live
	}{
		"commit status":     {},
		"check at Vercel":   {isWebhook: true},
		"status is unread":  {isSlow: true, want: "may still put the build live"},
		"status is refused": {gitHubErr: &ops.Error{Message: "GitHub is down."}, want: "GitHub is down."},
	} {
		v, _, gitHub := newProjectAtGitHub(t)
		refusePromotions := func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.URL.Path, "/promote/") {
				http.Error(w, `{"error": {"message": "Checks are pending."}}`, http.StatusBadRequest)
				return
			}
			v.ServeHTTP(w, r)
		}
		p, _ := newTestProject(t, http.HandlerFunc(refusePromotions), "only-for-tests")
		if !tt.isWebhook {
			p.repository = gitHub
		}
		waitAndDeploy(t, v, p, "aa")
		gitHub.isSlow, gitHub.refusal = tt.isSlow, tt.gitHubErr

		change := ProductionChange{Kind: Promote, DeploymentID: "dpl_aa", PassesOwnCheck: true}
		err := p.ChangeProduction(t.Context(), change, ignoreProgress)

		if tt.want == "" && (err != nil || v.Live().ID != "dpl_aa") {
			t.Errorf("%s: got %s, %v, want dpl_aa live", name, v.Live().ID, err)
		}
		text := ops.ErrorMessageWithHint(err, "")
		for _, want := range []string{tt.want, "Checks are pending", "Force Promote"} {
			if tt.want != "" && !strings.Contains(text, want) {
				t.Errorf("%s: got %q, want %q", name, text, want)
			}
		}
	}
}
