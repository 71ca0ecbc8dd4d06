// Package configtest has sample variables and a small file for tests of the configuration. Start with configtest.go.
package configtest

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

// ExampleVariables are the variables that example.yml refers to.
var ExampleVariables = map[string]string{
	"SLACK_BOT_TOKEN":  "xoxb-1-demo",
	"SLACK_APP_TOKEN":  "xapp-1-demo",
	"DATABASE_URL":     "postgres://reader:swordfish@db.example.com/orders",
	"SHOP_MIGRATE_URL": "postgres://owner:swordfish@db.example.com/orders",
	"SHOP_BACKUP_URL":  "",
	"SHOP_RESTORE_URL": "",
	"SHOP_AGE_KEY":     "age1w303zn5auldmnxms020m2l2z0gn0zmtgdc2d6nqdty65lg9v4ufqys7jtm",
	"DBBOT_STATE_URL":  "",
	"DBBOT_AUDIT_KEY":  strings.Repeat("5wordfi5h", 8),
	"REDIS_URL":        "redis://:swordfish@cache.example.com:6379/0",
	"JWT_SECRET":       "swordfish9d2c41e07b8f3a65c0e1d7f2",
}

// SmallFile has one database. Tests can append more settings of that database.
const SmallFile = `
databases:
  - name: orders
    environment: production
    url: ${DATABASE_URL}
`

// NewEnvironment returns an environment with these variables.
func NewEnvironment(vars map[string]string) func(name string) (value string, set bool) {
	return func(name string) (string, bool) {
		value, set := vars[name]
		return value, set
	}
}

// WithVariables returns a copy of base with more variables. pairs are names, each followed by its value.
func WithVariables(base map[string]string, pairs ...string) map[string]string {
	vars := maps.Clone(base)
	for i := 0; i < len(pairs); i += 2 {
		vars[pairs[i]] = pairs[i+1]
	}
	return vars
}

// WriteFile writes a configuration into a new folder and returns its path.
func WriteFile(tb testing.TB, text string) string {
	tb.Helper()
	path := filepath.Join(tb.TempDir(), "dbbot.yml")
	testkit.FailOnError(tb, os.WriteFile(path, []byte(text), 0o600))
	return path
}
