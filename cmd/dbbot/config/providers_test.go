package config

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// A server and its pooler have the same key. Projects at Supabase share the poolers of their region.
func TestServerKeyIsSameForServerAndItsPooler(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{
		"postgres://postgres.ref@aws-0-eu.pooler.supabase.com:6543/postgres":  "db.ref.supabase.co:5432",
		"postgres://postgres.ref2@aws-0-eu.pooler.supabase.com:6543/postgres": "db.ref2.supabase.co:5432",
		"postgres://postgres@db.ref.supabase.co:6543/postgres":                "db.ref.supabase.co:5432",
		"postgres://app@ep-a-pooler.eu.aws.neon.tech/shop":                    "ep-a.eu.aws.neon.tech:5432",
		"postgres://app@DB:5433/shop":                                         "db:5433",
	} {
		if a, fault := connect.ParseAddress(ops.Secret(url)); fault != nil || ServerKey(a) != want {
			t.Errorf("%s: address = %+v, want the key %s", url, a, want)
		}
	}
}

func TestInvalidProviderSettingsAreRefused(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ provider, more, field, wantText string }{
		"of an unknown kind": {"oracle://x", "", "databases[0].provider", "is not a provider that dbbot supports"},
		"without a project":  {"neon://", "", "databases[0].provider", "does not name the database"},
		"without a token":    {"neon://late-river-1234", "", "databases[0].provider", "set NEON_API_KEY or NEON_API_KEY_FILE"},
		"a token in it":      {"neon://late-river-1234", "platform: {neon: {token: swordfish}}", "platform.neon.token", "must not be in the file itself"},
		"without a name":     {"rds://eu-central-1", "", "databases[0].provider", "does not name the database"},
		"half a key":         {"rds://eu-central-1/orders", "platform: {rds: {key: AKIAONLYFORTESTS}}", "platform.rds", "has only one half of an access key"},
		"a key in it":        {"rds://eu-central-1/orders", "platform: {rds: {key: AKIAONLYFORTESTS, secret: swordfish}}", "platform.rds.secret", "must not be in the file itself"},
		"unencrypted API":    {"neon://late-river-1234", "platform: {neon: {token: '${NEON_API_KEY}', api: 'http://neon.example.com'}}", "platform.neon.api", "can safely send a token"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			vars := configtest.ExampleVariables
			if name == "unencrypted API" {
				vars = configtest.WithVariables(vars, "NEON_API_KEY", "of-the-project")
			}
			_, err := Load(configtest.WriteFile(t, configtest.SmallFile+"    provider: "+tt.provider+"\n"+tt.more+"\n"), configtest.NewEnvironment(vars), Need{})
			expectOneFault(t, err, tt.field, tt.wantText)
		})
	}
}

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
		"by another address":         {elsewhere, "would delete this request", restorepoint.History{Databases: []string{name}}},
		"in the database itself":     {"", "would delete this request", restorepoint.History{Databases: []string{name}}},
		"whole server":               {elsewhere, "would delete this request", restorepoint.History{Databases: []string{"shop"}, IsWholeServer: true}},
		"on another server":          {other, "", restorepoint.History{Databases: []string{"postgres"}, IsWholeServer: true}},
		"no database of this branch": {elsewhere, "", restorepoint.History{Databases: []string{"shop"}}},
		"unreachable state":          {silent, "dbbot could not check", restorepoint.History{IsWholeServer: true}},
	} {
		c := Config{Databases: []Database{{Name: "shop", URL: ops.Secret(live)}}}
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
