package git

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestChangingReasonsLeaveRoomForSuccessAndUnknownVisibilityIsPublic(t *testing.T) {
	var writes atomic.Int32
	gitHub := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			http.NotFound(w, r)
			return
		}
		writes.Add(1)
	}))
	defer gitHub.Close()
	repository := New(Config{URL: gitHub.URL + "/acme/shop.git", GitHubAPI: gitHub.URL, Token: "token"})

	for range maxPendingStatuses + 1 {
		if err := repository.WritePendingStatus(t.Context(), "1", "dbbot/web", "It waits.", ""); err != nil {
			t.Fatal(err)
		}
	}

	if got := writes.Load(); got != maxPendingStatuses {
		t.Errorf("got %d statuses, want %d", got, maxPendingStatuses)
	}
	if repository.IsKnownPrivate(t.Context()) {
		t.Error("the repository counts as private")
	}
}

func TestDescriptionFitsGitHubsLimits(t *testing.T) {
	if got := FitDescription("🚀" + strings.Repeat("ä", 141)); got != strings.Repeat("ä", 139)+"…" {
		t.Errorf("got %q", got)
	}
}
