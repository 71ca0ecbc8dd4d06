// Package grants decides which privileges the roles of an application have lost since an earlier check. It does no I/O.
package grants

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

// Role is a role of the application at the last check at which it had all its privileges.
type Role struct {
	Name           string                    `json:"name"`
	GoodAt         time.Time                 `json:"good_at"`
	NewestTableOID int64                     `json:"newest_table"`
	Denied         []postgres.TablePrivilege `json:"denied,omitempty"`

	Lost          []postgres.TablePrivilege `json:"lost,omitempty"`
	HasLostWrites bool                      `json:"has_lost_writes,omitempty"` // on all tables
	IsAccepted    bool                      `json:"is_accepted,omitempty"`     // the loss was intended
}

func (r Role) HasLoss() bool { return len(r.Lost) > 0 || r.HasLostWrites }

// CompareRoles returns the roles for the next check. A loss stays until the privilege is back, the table or the role is
// dropped, or the role may no longer log in.
func CompareRoles(earlier []Role, now postgres.Logins, at time.Time) (next []Role) {
	for i, login := range slices.Concat(now.Roles, now.OtherRoles) {
		isInUse := i < len(now.Roles)
		role, isKnown := ops.Find(earlier, func(role Role) bool { return role.Name == login.Name })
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
			next = append(next, Role{
				Name: login.Name, GoodAt: at, NewestTableOID: login.NewestTableOID, Denied: login.DeniedPrivileges,
			})
		}
	}

	return next
}

func (r Role) compareWith(login postgres.Login, isInUse bool) Role {
	// The status reports such a role as an outage, but only while it knows that the application uses it.
	r.HasLostWrites = login.LacksWrites && !isInUse && !login.MayBeRetired

	if !login.LacksWrites { // otherwise the server has listed no privileges
		r.Lost = login.ListLostPrivileges(postgres.Login{NewestTableOID: r.NewestTableOID, DeniedPrivileges: r.Denied})
	}

	return r
}
