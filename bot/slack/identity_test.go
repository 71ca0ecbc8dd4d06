package slack

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestPostingRightsTellARefusalFromAnOutage(t *testing.T) {
	t.Parallel()
	withScopes := func(scopes string) http.HandlerFunc {
		return respondWith(200, defaultResponses["auth.test"], "X-OAuth-Scopes", scopes)
	}
	withError := func(code string) http.HandlerFunc { return respondWith(200, `{"ok":false,"error":"`+code+`"}`) }

	for name, tt := range map[string]struct {
		response http.HandlerFunc
		want     string // a part of the message; empty for no error
		isOutage bool
	}{
		"may post":       {withScopes("chat:write"), "", false},
		"may not post":   {withScopes("commands"), "lacks the scope chat:write", false},
		"revoked token":  {withError("token_revoked"), "was revoked", false},
		"removed app":    {withError("account_inactive"), "was removed", false},
		"internal error": {withError("internal_error"), "internal_error", true},
		"status 503":     {respondWith(503, ""), "could not be reached", true},
	} {
		client := newScriptedClient(t, nil)
		client.setResponse("auth.test", tt.response)

		err := client.CheckPostingRights(t.Context())
		if (err == nil) != (tt.want == "") || errors.Is(err, ops.ErrUnavailable) != tt.isOutage {
			t.Errorf("%s: error = %v, want %q and an outage: %t", name, err, tt.want, tt.isOutage)
		}
		if err != nil && !strings.Contains(ops.ErrorMessage(err, ""), tt.want) {
			t.Errorf("%s: error = %v, want %q in its message", name, err, tt.want)
		}
	}
}
