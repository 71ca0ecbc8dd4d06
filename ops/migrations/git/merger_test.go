package git

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// The fake GitHub answers as the page "List repository activities" documents (docs.github.com/en/rest).
func TestPushesBeginAtCommitOrErrorSaysWhyNot(t *testing.T) {
	github := httptest.NewTLSServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Authorization") != "Bearer token":
			out.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/api/v3/repos/acme/shop/activity" && r.URL.Query().Get("ref") == "refs/heads/main":
			fmt.Fprint(out, `[{"after": "2", "actor": {"login": "lee"}}, {"after": "1", "actor": {"login": "ada"}}]`)
		case r.Method == http.MethodPost && r.URL.Path == "/api/v3/repos/acme/shop/statuses/1":
			var status struct{ State, Context string }
			if json.NewDecoder(r.Body).Decode(&status) != nil || status.State != "success" || status.Context != "dbbot/web" {
				out.WriteHeader(http.StatusUnprocessableEntity)
			}
		default:
			out.WriteHeader(http.StatusNotFound)
		}
	}))
	defer github.Close()
	authorities := filepath.Join(t.TempDir(), "authorities.pem")
	if err := os.WriteFile(authorities, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: github.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSL_CERT_FILE", authorities)

	// A process reads the trusted certificates only once, so this test shares the server.
	t.Run("commit status is written or names the permission", func(t *testing.T) {
		wantHints := map[ops.Secret]string{"token": "", "another": "dbbot init", "": "Commit statuses: write"}
		for token, wantHint := range wantHints {
			err := New(Config{URL: github.URL + "/acme/shop.git", Token: token}).WriteStatus(t.Context(), "1", "dbbot/web", "success", "Done.")
			if (err == nil) != (wantHint == "") || !strings.Contains(ops.ErrorMessageWithHint(err, ""), wantHint) {
				t.Errorf("with %q: got %v, want the hint %q", token.Reveal(), err, wantHint)
			}
		}
	})

	for _, tt := range []struct {
		url, id, want string
		token         ops.Secret
		wantError     string
	}{
		{github.URL + "/acme/shop.git", "1", "ada", "token", ""},
		{github.URL + "/acme/shop.git", "2", "lee ada", "token", ""},
		{github.URL + "/acme/shop.git", "3", "", "token", "GitHub does not list who put this commit on the branch."},
		{github.URL + "/acme/shop.git", "1", "", "another", "GitHub does not accept the token."},
		{github.URL + "/acme/shop.git", "1", "", "", ""},
		{github.URL + "/acme/other.git", "1", "", "token", "GitHub cannot find this, or the token cannot see it."},
		{"/srv/shop", "1", "", "", ""},
	} {
		r := New(Config{URL: tt.url, Token: tt.token})
		pushes, err := r.ListPushes(t.Context(), planner.Commit{ID: tt.id, Branch: "main"})
		got := strings.Join(ops.Map(pushes, func(push planner.Push) string { return push.Login }), " ")
		if got != tt.want || ops.ErrorMessage(err, "") != tt.wantError {
			t.Errorf("%s at %s, with %s: got %q, %v, want %q, %q", tt.url, tt.id, tt.token.Reveal(), got, err, tt.want, tt.wantError)
		}
	}
}

func TestGitHubAPIAddressDependsOnHost(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]string{
		"github.com":       "https://api.github.com",
		"acme.ghe.com":     "https://api.acme.ghe.com",
		"git.acme.example": "https://git.acme.example/api/v3",
		"gitlab.com":       "",
		"bitbucket.org":    "",
		"":                 "",
	} {
		if got := findGitHubAPIURL(host); got != want {
			t.Errorf("%q: got %q, want %q", host, got, want)
		}
	}
}

func TestGitHubNameNeedsGitHubAndToken(t *testing.T) {
	t.Parallel()
	for config, want := range map[Config]string{
		{URL: "https://github.com/acme/shop.git", Token: "token"}:                            "acme/shop",
		{URL: "git@github.com:acme/shop.git", Token: "token"}:                                "acme/shop",
		{URL: "git@work:acme/shop.git", Token: "token", GitHubAPI: "https://api.github.com"}: "acme/shop",
		{URL: "git@work:acme/shop.git", Token: "token"}:                                      "",
		{URL: "git@github.com:acme/shop.git"}:                                                "",
		{URL: "https://gitlab.com/acme/shop.git", Token: "token"}:                            "",
	} {
		if got := (&Repository{Config: config}).GitHubName(); got != want {
			t.Errorf("%s: got %q, want %q", config.URL, got, want)
		}
	}
}
