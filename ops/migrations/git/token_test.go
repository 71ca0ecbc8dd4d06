package git

import (
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/rest"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestOnlyAFutureExpiryInAKnownFormatCounts(t *testing.T) {
	expiry := time.Date(2025, 11, 10, 11, 20, 42, 0, time.UTC)
	for value, want := range map[string]time.Time{
		"2025-11-10 11:20:42 UTC":   expiry,
		"2025-11-10 16:20:42 +0500": expiry,
		"2025-11-10 03:20:42 -0800": expiry,
		"2025-09-05 17:55:53 +0500": {}, // the present time
		"2025-09-05 12:55:55 UTC":   {},
		"2025-09-01 12:00:00 UTC":   {},
		"2025-11-10 03:20:42 PST":   {}, // Go would read it as UTC
		"never":                     {},
		"":                          {},
	} {
		header := http.Header{"Date": {"Fri, 05 Sep 2025 12:55:53 GMT"}}
		header.Set("github-authentication-token-expiration", value)
		if got := parseTokenExpiry(header); !got.Equal(want) {
			t.Errorf("%q: expiry = %v, want %v", value, got, want)
		}
	}
}

func TestRefusalByAnotherHostHasItsReasonAndTheVariable(t *testing.T) {
	host := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "Your token has expired.", http.StatusForbidden)
	}))
	defer host.Close()

	authorities := filepath.Join(t.TempDir(), "authorities.pem")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: host.Certificate().Raw})
	testkit.FailOnError(t, os.WriteFile(authorities, certificate, 0o600))
	t.Setenv("SSL_CERT_FILE", authorities)

	_, err := New(Config{URL: host.URL + "/acme/shop.git", Token: "old", TokenVariable: "SHOP"}).TryToken(t.Context())
	got := ops.ErrorMessageWithHint(err, "")
	want := "says: “Your token has expired”. " + Config{TokenVariable: "SHOP"}.TokenSource().AdviseReplacement()
	if !errors.Is(err, rest.ErrTokenRefused) || !strings.HasSuffix(got, want) {
		t.Errorf("got %q, want a refusal with %q", got, want)
	}
}

func TestLinkForNewTokenNamesTheOwnerOnlyAtGitHub(t *testing.T) {
	for address, wantOwner := range map[string]string{
		"https://github.com/acme/shop.git":          "acme",
		"https://GitHub.com/Acme-Inc/shop/":         "Acme-Inc",
		"git@github.com:acme/shop.git":              "acme",
		"ssh://git@github.com:22/acme/shop":         "acme",
		"https://github.com/a%26admin=write%20/app": "a%26admin%3Dwrite+",
		"https://github.com/shop":                   "",
		"https://gitlab.com/acme/shop.git":          "",
		"https://github.com.example/acme/shop.git":  "",
		"/srv/github.com/acme/shop":                 "",
	} {
		_, rest, _ := strings.Cut(Config{URL: address}.FormatNewTokenLink(), "&target_name=")
		if owner, _, _ := strings.Cut(rest, "&"); owner != wantOwner {
			t.Errorf("%s: owner in the link = %q, want %q", address, owner, wantOwner)
		}
	}
}
