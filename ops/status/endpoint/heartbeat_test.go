package endpoint

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

func TestHeartbeatReportsRefusalsWithoutItsAddress(t *testing.T) {
	t.Parallel()
	const path = "/api/push/swordfish?status=up&msg=OK&ping="
	for name, tt := range map[string]struct {
		status     int // 0 closes the connection
		body, want string
	}{
		"Healthchecks":                {200, "OK", ""},
		"Healthchecks, many calls":    {200, "OK (rate limited)", ""},
		"Healthchecks, deleted check": {200, "OK (not found)", "does not know"},
		"Uptime Kuma":                 {200, `{"ok":true}`, ""},
		"an empty answer":             {204, "", ""},
		"an error with the path":      {404, "Cannot GET " + path, "HTTP 404"},
		"endless redirects":           {302, "", "HTTP 302"},
		"no answer":                   {0, "", "cannot reach"},
	} {
		monitor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodGet || r.RequestURI != path {
				t.Errorf("%s: got %s %s, want GET %s", name, r.Method, r.RequestURI, path)
			}
			if tt.status == 0 {
				panic(http.ErrAbortHandler)
			}
			w.Header().Set("Location", path)
			w.WriteHeader(tt.status)
			if _, err := io.WriteString(w, tt.body); err != nil {
				t.Error(err)
			}
		}))
		err := NewChecker().SendHeartbeat(t.Context(), ops.Secret(monitor.URL+path), hostvar.Advisor{})
		monitor.Close()

		got := fmt.Sprint(err, errors.Unwrap(err))
		if (err == nil) != (tt.want == "") || !strings.Contains(got, tt.want) || strings.Contains(got, "swordfish") {
			t.Errorf("%s: error = %s, want %q without the path", name, got, tt.want)
		}
	}
}
