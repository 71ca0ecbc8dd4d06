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

// The first table with row security must not stop the backups.
func TestSetupLetsOnlyBackupRoleBypassFutureRowSecurity(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	ownerURL, _ := clustertest.CreateManagedRoles(t, url)
	owner := clustertest.QueryText(t, ownerURL, "SELECT current_user::text")

	for name, test := range map[string]struct {
		url, role string
		want      bool
	}{
		"a superuser can grant it":          {url, "future_keeper", true},
		"the application may use the owner": {url, owner, false},
		"the owner cannot grant it":         {ownerURL, "future_keeper", false},
	} {
		r := newTestReader(t, Database{URL: ops.Secret(test.url)})
		steps := readMissingSetup(t, r, []Duty{{Name: "backup", Role: test.role}}).Steps
		if got := slices.ContainsFunc(steps, func(s SetupStep) bool { return strings.HasSuffix(s.SQL, "BYPASSRLS") }); got != test.want {
			t.Errorf("%s: steps = %+v, want BYPASSRLS: %t", name, steps, test.want)
		}
	}
}
