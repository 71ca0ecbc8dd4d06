package connect

import (
	"strings"
	"testing"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"
)

func TestRefusedPasswordNamesInitOnlyForConfiguredDatabases(t *testing.T) {
	for _, test := range []struct {
		name, setting string
		namesInit     bool
	}{
		{"shop", "url", true},
		{"shop", "migrate_url", true},
		{"shop", "query_url", true},
		{"shop", "DATABASE_URL", false},
		{"The live database", "migrate_url", true},
		{"dbbot's own database", "state.url", false},
	} {
		options := Options{URL: "postgres://ana:tuna@localhost/shop", DisplayName: test.name, URLSetting: test.setting}
		hint := options.ExplainError(&pgconn.PgError{Code: pgerrcode.InvalidPassword}).Hint
		if strings.Contains(hint, "dbbot init") != test.namesInit || !strings.Contains(hint, test.setting) {
			t.Errorf("%+v: hint = %q", test, hint)
		}
	}
}
