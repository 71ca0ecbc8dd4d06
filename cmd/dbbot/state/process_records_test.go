package state

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// The audit records if the policy, or the environment of a database, has changed since the last start. Another password or a
// restart is no change.
func TestProcessStartRecordsPolicyChangeInAuditLog(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	secret := ops.Secret(strings.Repeat("0123456789abcdef", 4))
	key, err := audit.NewKey(secret)
	if err != nil {
		t.Fatal(err)
	}
	cfg := config.Config{Audit: config.Audit{Key: secret}, Databases: []config.Database{{Name: "orders", URL: ops.Secret(url), Environment: "production"}}}
	var lastSeq int64
	for _, tt := range []struct {
		name       string
		change     func(*config.Config)
		isRecorded bool
	}{
		{"the first start", func(*config.Config) {}, false},
		{"a restart", func(*config.Config) {}, false},
		{"another password", func(c *config.Config) { c.Databases[0].URL += "?password=new" }, false},
		{"another environment", func(c *config.Config) { c.Databases[0].Environment = "staging" }, true},
		{"one more database", func(c *config.Config) {
			c.Databases = append(c.Databases, config.Database{Name: "stock", Environment: "staging"})
		}, true},
		{"another group", func(c *config.Config) { c.Groups = map[string]policy.Group{"leads": {Users: []string{"U0ANA"}}} }, true},
		{"and that again", func(*config.Config) {}, false},
	} {
		tt.change(&cfg)
		store, err := storage.Open(t.Context(), storage.Options{URL: ops.Secret(url), AuditKey: key, Version: "test", PolicyDigest: cfg.PolicyDigest()})
		if err != nil {
			t.Fatal(err)
		}
		if err := (&storeWithQueue{Store: store}).recordProcessStart(t.Context(), cfg); err != nil {
			t.Fatal(err)
		}
		isRecorded := false
		for e, err := range store.ReadAuditChain(t.Context(), lastSeq+1) {
			if err != nil {
				t.Fatal(err)
			}
			lastSeq = e.Seq
			isRecorded = isRecorded || e.Event == audit.Reconfigured
		}
		if isRecorded != tt.isRecorded {
			t.Errorf("%s: recorded as a change = %v, want %v", tt.name, isRecorded, tt.isRecorded)
		}
		store.Close()
	}
}

// dbbot refuses a wrong audit key before it signs anything with it.
func TestStartWithWrongAuditKeyIsRefused(t *testing.T) {
	t.Parallel()
	key, err := audit.NewKey(programtest.AuditKey)
	if err != nil {
		t.Fatal(err)
	}
	store, err := storage.Open(t.Context(), storage.Options{URL: ops.Secret(clustertest.NewDatabase(t)), AuditKey: key})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if err := store.RecordAuditEntry(t.Context(), audit.Entry{Event: "one", Database: "orders"}); err != nil {
		t.Fatal(err)
	}

	cfg := config.Config{Audit: config.Audit{Key: "another key of 32 bytes or more!"}}
	if err := (&storeWithQueue{Store: store}).recordProcessStart(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), "another key") {
		t.Errorf("error = %v, want one about another key", err)
	}
	cfg.Audit.Key = programtest.AuditKey
	if err := (&storeWithQueue{Store: store}).recordProcessStart(t.Context(), cfg); err != nil {
		t.Error(err)
	}
}
