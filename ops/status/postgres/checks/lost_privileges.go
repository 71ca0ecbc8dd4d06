package checks

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// KnownRole is a role of the application at the last check at which it had all its privileges.
type KnownRole struct {
	Name           string                    `json:"name"`
	GoodAt         time.Time                 `json:"good_at"`
	NewestTableOID int64                     `json:"newest_table"`
	Denied         []postgres.TablePrivilege `json:"denied,omitempty"`

	Lost          []postgres.TablePrivilege `json:"lost,omitempty"`
	HasLostWrites bool                      `json:"has_lost_writes,omitempty"` // on all tables
	IsAccepted    bool                      `json:"is_accepted,omitempty"`     // the loss was intended
}

func (kr KnownRole) HasLoss() bool { return len(kr.Lost) > 0 || kr.HasLostWrites }

// CompareRoles decides which privileges the roles of an application have lost since an earlier check, and returns the
// roles for the next check. A loss stays until the privilege is back, the table or the role is dropped,
// or the role may no longer log in.
func CompareRoles(earlier []KnownRole, now postgres.Logins, at time.Time) (next []KnownRole) {
	for i, login := range slices.Concat(now.Roles, now.OtherRoles) {
		isInUse := i < len(now.Roles)
		role, isKnown := ops.Find(earlier, func(role KnownRole) bool { return role.Name == login.Name })
		isKnown = isKnown && !role.IsAccepted
		if isKnown {
			role = role.compareWith(login, isInUse)
		}

		hasTables := login.NewestTableOID != 0
		switch {
		case login.LacksLogin, !hasTables:
		case isKnown && role.HasLoss(), isKnown && login.LacksWrites:
			next = append(next, role)
		case isKnown, isInUse && !login.LacksWrites:
			next = append(next, KnownRole{
				Name: login.Name, GoodAt: at, NewestTableOID: login.NewestTableOID, Denied: login.DeniedPrivileges,
			})
		}
	}

	return next
}

func (kr KnownRole) compareWith(login postgres.Login, isInUse bool) KnownRole {
	// The status reports such a role as an outage, but only while it knows that the application uses it.
	kr.HasLostWrites = login.LacksWrites && !isInUse && !login.MayBeRetired

	if !login.LacksWrites { // otherwise the server has listed no privileges
		earlier := postgres.Login{NewestTableOID: kr.NewestTableOID, DeniedPrivileges: kr.Denied}
		kr.Lost = login.ListLostPrivileges(earlier)
	}

	return kr
}
