package services

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// fakeProvider is a provider with the given scope of a restore.
type fakeProvider struct {
	restorepoint.Service
	history     restorepoint.History
	wasRestored bool
}

func (f *fakeProvider) ReadHistory(context.Context) (restorepoint.History, error) {
	f.history.Scope = "the branch main"
	return f.history, nil
}

func (f *fakeProvider) RestoreInPlace(context.Context, restorepoint.Point, string, restorepoint.ProgressFunc) error {
	f.wasRestored = true
	return nil
}

// dbbot refuses to restore its own tables, because it would lose the approved request. One server can have several
// addresses, and two servers can have the same host.
func TestProviderRestoreIsRefusedIfItCoversStateDatabase(t *testing.T) {
	t.Parallel()
	live, other := clustertest.NewDatabase(t), clustertest.Start(t, nil).URL("postgres")
	elsewhere := strings.Replace(live, "127.0.0.1", "localhost", 1) // like a CNAME, or a pooler next to the direct host
	name := strings.TrimPrefix(strings.SplitN(live, "?", 2)[0][strings.LastIndex(live, "/"):], "/")
	silent := "postgres://a@" + clustertest.UnusedAddress(t) + "/postgres"
	for what, tt := range map[string]struct {
		state, wantText string
		past            restorepoint.History
	}{
		"by another address": {
			elsewhere, "would delete this request", restorepoint.History{Databases: []string{name}},
		},
		"in the database itself": {
			"", "would delete this request", restorepoint.History{Databases: []string{name}},
		},
		"whole server": {
			elsewhere, "would delete this request",
			restorepoint.History{Databases: []string{"shop"}, IsWholeServer: true},
		},
		"on another server": {
			other, "", restorepoint.History{Databases: []string{"postgres"}, IsWholeServer: true},
		},
		"no database of this branch": {elsewhere, "", restorepoint.History{Databases: []string{"shop"}}},
		"unreachable state":          {silent, "dbbot could not check", restorepoint.History{IsWholeServer: true}},
	} {
		c := config.Config{Databases: []config.Database{{Name: "shop", URL: ops.Secret(live)}}}
		c.State.URL = ops.Secret(tt.state)
		p := &fakeProvider{history: tt.past}
		s := restoreGuard{p, ops.Secret(live), c.StateURL, new(sync.Map)}
		seen, err := s.ReadHistory(t.Context())
		refused := s.RestoreInPlace(t.Context(), restorepoint.Point{At: time.Now()}, "kept", func(string) {})
		if err != nil || !strings.Contains(seen.NoRestoreReason, tt.wantText) ||
			(seen.NoRestoreReason == "") != (tt.wantText == "") || (refused == nil) != (tt.wantText == "") ||
			p.wasRestored != (tt.wantText == "") {
			t.Errorf("%s: reason = %q, restore error = %v, read error = %v, want the refusal %q",
				what, seen.NoRestoreReason, refused, err, tt.wantText)
		}
	}
}
