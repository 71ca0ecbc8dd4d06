package checks

import (
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/status/postgres"
)

func TestPrivilegeIsLostUntilItIsRepaired(t *testing.T) {
	newLogin := func(deniedOIDs ...int64) postgres.Login {
		login := postgres.Login{Name: "app", NewestTableOID: 10}
		for _, oid := range deniedOIDs {
			denied := postgres.TablePrivilege{OID: oid, Privilege: "SELECT"}
			login.DeniedPrivileges = append(login.DeniedPrivileges, denied)
		}
		return login
	}
	used := func(login postgres.Login) postgres.Logins { return postgres.Logins{Roles: []postgres.Login{login}} }
	unused := func(login postgres.Login) postgres.Logins {
		return postgres.Logins{OtherRoles: []postgres.Login{login}}
	}

	good := used(newLogin())
	revoked := used(newLogin(7))
	withoutWrites := postgres.Login{Name: "app", NewestTableOID: 10, LacksWrites: true}
	retired := withoutWrites
	retired.MayBeRetired = true

	for name, test := range map[string]struct {
		checks []postgres.Logins
		isLost bool
	}{
		"for days":              {[]postgres.Logins{good, revoked, revoked, revoked}, true},
		"without sessions":      {[]postgres.Logins{good, unused(newLogin()), unused(newLogin(7))}, true},
		"all, after a restart":  {[]postgres.Logins{good, used(withoutWrites), unused(withoutWrites)}, true},
		"partly repaired":       {[]postgres.Logins{good, used(withoutWrites), revoked}, true},
		"repaired":              {[]postgres.Logins{good, revoked, good}, false},
		"dropped role":          {[]postgres.Logins{good, revoked, {}}, false},
		"retired role":          {[]postgres.Logins{good, unused(retired)}, false},
		"never granted":         {[]postgres.Logins{revoked, revoked}, false},
		"new table":             {[]postgres.Logins{good, used(newLogin(11))}, false},
		"not the application's": {[]postgres.Logins{unused(newLogin()), unused(newLogin(7))}, false},
	} {
		var roles []KnownRole
		for day, logins := range test.checks {
			roles = CompareRoles(roles, logins, time.Time{}.AddDate(0, 0, day))
		}

		if slices.ContainsFunc(roles, KnownRole.HasLoss) != test.isLost {
			t.Errorf("%s: roles = %+v, want a loss: %t", name, roles, test.isLost)
		}
	}
}
