package vercel

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

func TestLiveDeploymentIsTheOneThatTheDomainPointsTo(t *testing.T) {
	t.Parallel()
	later := noon.Add(time.Hour)
	for name, newest := range map[string]emulator.Build{
		"failed":   {ID: "dpl_newest", Created: later, FailureReason: "exited with 1"},
		"building": {ID: "dpl_newest", Created: later, Staged: true},
		"waiting":  {ID: "dpl_newest", Created: later, ReadyAt: later, Staged: true},
	} {
		for ownDomain, wantDomain := range map[string]string{"shop.example.com": "shop.example.com", "": "web.vercel.app"} {
			v := newEmulator()
			v.Domain = ownDomain
			v.Deploy(newest)
			p, _ := newTestProject(t, v, "only-for-tests")

			production, err := p.ReadProduction(t.Context())
			if err != nil || production.LiveDeployment != "dpl_bad" || production.Domain != wantDomain {
				t.Errorf("%s: got %+v, %v, want dpl_bad at %s", name, production, err, wantDomain)
			}

			want := LiveViews{Domain: wantDomain, ByDomain: "dpl_bad", ByTarget: "dpl_newest"}
			if got, err := p.ReadLiveViews(t.Context()); err != nil || got != want {
				t.Errorf("%s: got %+v, %v, want %+v", name, got, err, want)
			}
		}
	}
}

func TestNothingIsLiveBeforeTheFirstSuccessfulBuild(t *testing.T) {
	t.Parallel()
	v := &emulator.Vercel{Token: "only-for-tests", Team: "team_1", Project: "web"}
	v.Deploy(emulator.Build{ID: "dpl_first", Created: noon, FailureReason: "exited with 1"})
	p, _ := newTestProject(t, v, "only-for-tests")

	if got, err := p.ReadProduction(t.Context()); err != nil || got.LiveDeployment != "" {
		t.Errorf("got %+v, %v, want no live deployment", got, err)
	}
}

func TestUnreadableDomainIsAnErrorAndNoGuess(t *testing.T) {
	t.Parallel()
	v := newEmulator()
	p, _ := newTestProject(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v4/aliases/") {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		v.ServeHTTP(w, r)
	}), "only-for-tests")

	if got, err := p.ReadProduction(t.Context()); err == nil || got.LiveDeployment != "" {
		t.Errorf("got %+v, %v, want an error", got, err)
	}
}
