package store

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestGoogleLogsInWithPathOrContentOfKeyFile(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token": "for-%s"}`, r.FormValue("refresh_token"))
	}))
	defer server.Close()

	content := fmt.Sprintf(`{"type": "authorized_user", "refresh_token": "ana", "token_uri": %q}`, server.URL)
	path := filepath.Join(t.TempDir(), "key.json")
	testkit.FailOnError(t, os.WriteFile(path, []byte(content), 0o600))

	for _, value := range []string{path, content} {
		credentials, err := findGoogleCredentials(t.Context(), ops.Secret(value))
		testkit.FailOnError(t, err)
		if token, err := credentials.TokenSource.Token(); err != nil || token.AccessToken != "for-ana" {
			t.Errorf("%s: token = %v, %v, want that of the key", value, token, err)
		}
	}

	for _, value := range []ops.Secret{"hunter2", "{hunter2", "{}"} {
		_, err := findGoogleCredentials(t.Context(), value)
		expectUserError(t, err, "cannot read the key", "GOOGLE_APPLICATION_CREDENTIALS")
	}
}

func TestAzureLogsInWithClientSecretOfVariables(t *testing.T) {
	t.Parallel()
	variables := ops.Variables{"AZURE_TENANT_ID": "acme", "AZURE_CLIENT_ID": "dbbot", "AZURE_CLIENT_SECRET": "hunter2"}

	login, err := newAzureLogin(variables)
	if _, usesSecret := login.(*azidentity.ClientSecretCredential); err != nil || !usesSecret {
		t.Errorf("login = %T, %v, want one with the secret", login, err)
	}
}
