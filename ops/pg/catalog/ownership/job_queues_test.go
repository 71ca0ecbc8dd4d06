package ownership

import (
	"strings"
	"testing"
)

func TestOnlySchemasOfLibrariesAreLeftOutOfAlarms(t *testing.T) {
	for _, tt := range []struct {
		schema                    string
		isShortLived, isOfLibrary bool
	}{
		{"pgboss", true, true},
		{"graphile_worker", true, true},
		{"PgBoss", true, false},
		{"pgmq", true, false},
		{"cron", true, false},
		{"net", true, false},
		{"network", false, false},
		{"public", false, false},
	} {
		if got := IsShortLived(tt.schema, "archive", 1000, 0); got != tt.isShortLived {
			t.Errorf("%s: short-lived = %t", tt.schema, got)
		}
		if got := strings.Contains(JobQueueSchemaNamesSQL(), "'"+tt.schema+"'"); got != tt.isOfLibrary {
			t.Errorf("%s: listed in SQL = %t", tt.schema, got)
		}
		if _, got := FindJobQueueVersionTable(tt.schema); got != tt.isOfLibrary {
			t.Errorf("%s: has a version table = %t", tt.schema, got)
		}
	}
}
