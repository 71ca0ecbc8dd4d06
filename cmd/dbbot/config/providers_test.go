package config

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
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
