package slack

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot/chat"
)

func TestIsExternallySharedDetectsSharedChannelsAndNeedsScopes(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	for channel, want := range map[string]bool{"C0ORDERS": false, "G0LEADS": false, "C0PARTNER": true} {
		if got, err := w.client.IsExternallyShared(t.Context(), channel); err != nil || got != want {
			t.Errorf("%s: %v, %v; want %v", channel, got, err, want)
		}
	}
	if got, err := w.client.IsExternallyShared(t.Context(), "C0NOWHERE"); got ||
		RefusalCode(err) != "channel_not_found" || asUserError(t, err).Hint == "" {
		t.Errorf("unknown channel: %v, %v; want channel_not_found with a hint", got, err)
	}
	for scope, channel := range map[string]string{"channels:read": "C0ORDERS", "groups:read": "G0LEADS"} {
		if err := w.SetScope("", scope, false); err != nil {
			t.Fatal(err)
		}
		if _, err := w.client.IsExternallyShared(t.Context(), channel); err == nil ||
			!strings.Contains(asUserError(t, err).Message, scope) {
			t.Errorf("%s without %s: %v, want an error that names the scope", channel, scope, err)
		}
	}
}

func TestIsExternallySharedCountsPendingSharesAndExplainsErrors(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		answer   http.HandlerFunc
		want     bool
		wantText string // empty if there is no error
	}{
		"our own":                  {answer: respondWith(200, `{"ok":true,"channel":{"id":"C0ORDERS","is_shared":true,"is_org_shared":true}}`)},
		"shared":                   {answer: respondWith(200, `{"ok":true,"channel":{"id":"C0ORDERS","is_ext_shared":true}}`), want: true},
		"about to be shared":       {answer: respondWith(200, `{"ok":true,"channel":{"id":"C0ORDERS","is_pending_ext_shared":true}}`), want: true},
		"another channel":          {answer: respondWith(200, `{"ok":true,"channel":{"id":"C0ELSE"}}`), wantText: "did not say"},
		"a failure without a code": {answer: respondWith(200, `{"ok":false}`), wantText: "did not say"},
		"down":                     {answer: respondWith(503, ""), wantText: "did not say"},
		"no scope": {
			answer: respondWith(200, `{"ok":false,"error":"missing_scope","needed":"groups:read","provided":"chat:write"}`), wantText: "groups:read",
		},
		"a group's messages": {
			answer: respondWith(200, `{"ok":false,"error":"missing_scope","needed":"mpim:read","provided":"`+strings.Join(RequiredScopes(), ",")+`"}`), wantText: "direct messages",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newScriptedClient(t, nil)
			r.setResponse("conversations.info", c.answer)
			got, err := r.IsExternallyShared(t.Context(), "C0ORDERS")
			if got != c.want || (err != nil) != (c.wantText != "") {
				t.Fatalf("got %v, %v; want %v, error %q", got, err, c.want, c.wantText)
			}
			if err != nil && (!strings.Contains(asUserError(t, err).Message, c.wantText) || asUserError(t, err).Hint == "") {
				t.Errorf("error = %q, want %q with a hint", err, c.wantText)
			}
		})
	}
}

func TestLookupsBeforePostAreRetriedUnlessSlackRefuses(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		answer    http.HandlerFunc
		wantRetry bool
	}{
		"503":               {respondWith(503, ""), true},
		"no JSON":           {respondWith(200, "<html>"), true},
		"an internal error": {respondWith(200, `{"ok":false,"error":"internal_error"}`), true},
		"a refused token":   {respondWith(200, `{"ok":false,"error":"invalid_auth"}`), true},
		"no such channel":   {respondWith(200, `{"ok":false,"error":"channel_not_found"}`), false},
		"a missing scope":   {respondWith(200, `{"ok":false,"error":"missing_scope","needed":"groups:read"}`), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newScriptedClient(t, nil)
			r.setResponse("conversations.info", tt.answer)
			_, err := r.IsExternallyShared(t.Context(), "C0ORDERS")
			_, mustWait := errors.AsType[*chat.RetryLaterError](err)
			if got := mustWait || errors.Is(err, chat.ErrOutcomeUnknown); err == nil || got != tt.wantRetry {
				t.Errorf("error = %v, want a retry = %t", err, tt.wantRetry)
			}
		})
	}
}
