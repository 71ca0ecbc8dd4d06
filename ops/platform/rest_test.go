package platform_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/platform/rest"
)

func TestForbiddenWithHeaderOfRateLimitDoesNotBlameToken(t *testing.T) {
	for _, tt := range []struct{ header, value, want string }{
		{"X-RateLimit-Remaining", "0", "too many requests"},
		{"Retry-After", "240", "too many requests"},
		{"X-RateLimit-Remaining", "4999", "does not allow the token"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(tt.header, tt.value)
			w.WriteHeader(http.StatusForbidden)
		}))
		service := rest.Service{Name: "GitHub", BaseURL: server.URL}

		err := service.SendChange(t.Context(), http.MethodPost, "/statuses/1", nil, nil)
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %s: error = %v, want %q", tt.header, tt.value, err, tt.want)
		}
		server.Close()
	}
}

func TestRedirectOfChangeIsExplainedAndNotFollowed(t *testing.T) {
	redirects := []int{http.StatusMovedPermanently, http.StatusTemporaryRedirect, http.StatusPermanentRedirect}
	for _, status := range redirects {
		routes := http.NewServeMux()
		routes.Handle("/old", http.RedirectHandler("/new", status))
		server := httptest.NewServer(routes)
		service := rest.Service{Name: "GitHub", BaseURL: server.URL}

		err := service.SendChange(t.Context(), http.MethodPost, "/old", nil, nil)
		if rest.RefusalStatus(err) != status || !strings.Contains(err.Error(), "has moved") {
			t.Errorf("%d: error = %v, want that it has moved", status, err)
		}
		server.Close()
	}
}
