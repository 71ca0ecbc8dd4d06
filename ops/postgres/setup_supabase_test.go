package postgres

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Supabase's extension supautils lets the role in this setting give BYPASSRLS to others, also before PostgreSQL 16.
func TestSetupNeedsNoSuperuserForBypassingRowSecurityAtSupabase(t *testing.T) {
	t.Parallel()
	for _, isSupabase := range []bool{false, true} {
		url := clustertest.NewDatabase(t)
		adminURL, _ := clustertest.CreateManagedRoles(t, url)
		clustertest.Exec(t, adminURL, "CREATE TABLE notes (id int)",
			"ALTER TABLE notes ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY")
		if isSupabase {
			clustertest.Exec(t, url, clustertest.QueryText(t, adminURL,
				"SELECT format('ALTER DATABASE %I SET supautils.privileged_role = %L', current_database(), current_user)"))
		}

		r := newTestReader(t, Database{URL: ops.Secret(adminURL)})
		steps := readMissingSetup(t, r, []Duty{{Name: "backup", Role: "keeper"}}).Steps
		i := slices.IndexFunc(steps, func(s SetupStep) bool { return strings.HasSuffix(s.SQL, "BYPASSRLS") })
		if i < 0 || steps[i].NeedsSuperuser == isSupabase {
			t.Errorf("Supabase %t: got %+v, want BYPASSRLS with NeedsSuperuser = %t", isSupabase, steps, !isSupabase)
		}
	}
}
