package postgres

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Logins is what new sessions of the application would get.
type Logins struct {
	Database   string  `json:"database"`
	IsClosed   bool    `json:"closed"`   // the database allows no connections
	HasNoSlots bool    `json:"no_slots"` // its connection limit is 0
	IsReplica  bool    `json:"replica"`
	Roles      []Login `json:"roles"` // a report has only those of the application

	OtherRoles []Login `json:"-"` // those that the application does not seem to use now

	MustBePrimary bool `json:"-"` // migrations use this address, or a primary has answered there before
}

// Login is a role as its next session would find it.
type Login struct {
	Name        string `json:"name"`
	Sessions    int    `json:"sessions"` // in this database, without dbbot's
	IsOwner     bool   `json:"owns"`     // of most tables, or of an empty database
	IsSuperuser bool   `json:"super"`

	LacksLogin   bool `json:"no_login"`
	IsExpired    bool `json:"expired"`
	HasNoSlots   bool `json:"no_slots"`
	LacksConnect bool `json:"no_connect"`
	LacksWrites  bool `json:"no_writes"` // on all tables
	LacksUsage   bool `json:"no_usage"`  // on the first of Schemas

	Settings      map[string]LoginSetting `json:"settings"` // by name, without defaults
	Schemas       []string                `json:"schemas"`  // in which it may write, the one with the most tables first
	SchemasOnPath []string                `json:"schemas_on_path"`

	NewestTableOID   int64            `json:"newest_table"`
	DeniedPrivileges []TablePrivilege `json:"denied"` // the first maxDeniedPrivileges
	LostPrivileges   []TablePrivilege `json:"-"`      // for retiredRoleTTL; package grants knows older ones

	HasLostPath  bool `json:"-"` // the first of Schemas was on its previous search path
	MayBeRetired bool `json:"-"` // it has no session, and another role works
}

type TablePrivilege struct {
	OID       int64  `json:"oid"`
	Table     string `json:"table"` // quoted for SQL
	Privilege string `json:"privilege"`
}

const maxDeniedPrivileges = 100 // as in logins.sql

type LoginSetting struct {
	Value string `json:"value"`
	Level string `json:"level"` // "role in database", "role", "database", "all roles" or "server"
}

// The settings that decide whether a session can work, besides its timeouts.
const (
	ReadOnlySetting   = "default_transaction_read_only"
	SearchPathSetting = "search_path"
)

// maxUnusableTimeouts are too short for an ordinary request. The values are dbbot's own choice.
var maxUnusableTimeouts = map[string]time.Duration{
	"statement_timeout":                   100 * time.Millisecond,
	"transaction_timeout":                 100 * time.Millisecond,
	"idle_in_transaction_session_timeout": 100 * time.Millisecond,
	"idle_session_timeout":                100 * time.Millisecond,
	"lock_timeout":                        5 * time.Millisecond,
}

// IsReadOnly knows all spellings of true, because the catalogue stores a value as it was typed.
func (l Login) IsReadOnly() bool {
	value := strings.ToLower(l.Settings[ReadOnlySetting].Value)
	return value == "on" || strings.IndexAny(value, "ty1") == 0
}

// UnusableTimeouts returns the timeouts that are far too short, by name.
func (l Login) UnusableTimeouts() map[string]time.Duration {
	timeouts := map[string]time.Duration{}
	for name, limit := range maxUnusableTimeouts {
		value := strings.ReplaceAll(l.Settings[name].Value, " ", "")
		if !strings.HasSuffix(value, "s") {
			value += "ms" // minutes and longer units become invalid, and are long enough
		}
		if timeout, _ := time.ParseDuration(value); timeout >= time.Millisecond && timeout <= limit {
			timeouts[name] = timeout
		}
	}
	return timeouts
}

func (l Login) canWork() bool {
	isRefused := l.LacksLogin || l.IsExpired || l.HasNoSlots || l.LacksConnect
	lacksTables := l.LacksWrites || l.LacksUsage || l.HasLostPath || len(l.LostPrivileges) > 0
	return !isRefused && !lacksTables && !l.IsReadOnly() && len(l.UnusableTimeouts()) == 0
}

func (l Login) hasLostPathSince(earlier Login) bool {
	if len(l.Schemas) == 0 || l.Settings[SearchPathSetting] == earlier.Settings[SearchPathSetting] {
		return false
	}
	return slices.Contains(earlier.SchemasOnPath, l.Schemas[0]) && !slices.Contains(l.SchemasOnPath, l.Schemas[0])
}

// ListLostPrivileges ignores new tables, which may be meant for another role.
func (l Login) ListLostPrivileges(earlier Login) []TablePrivilege {
	if len(earlier.DeniedPrivileges) == maxDeniedPrivileges {
		return nil
	}

	return ops.Filter(l.DeniedPrivileges, func(p TablePrivilege) bool {
		isSame := func(other TablePrivilege) bool { return other.OID == p.OID && other.Privilege == p.Privilege }
		return p.OID <= earlier.NewestTableOID && !slices.ContainsFunc(earlier.DeniedPrivileges, isSame)
	})
}

// Nobody tells dbbot the role of the application, so it looks at the use of roles. The values are dbbot's own choice.
const (
	minPoolSessions       = 2
	minApplicationPercent = 10 // of the calls of all roles that can work
	// retiredRoleTTL is how long a role that has stopped working is reported while another one works.
	retiredRoleTTL = 15 * time.Minute
)

// loginHistory remembers the roles with which the application has worked, because a locked-out role soon has no sessions.
type loginHistory struct {
	mu          sync.Mutex
	lastWorking map[string]timedValue[Login]
	wasPrimary  bool
}

// keepApplicationRoles leaves out roles that are restricted on purpose, such as those of analysts and former employees.
// callsByRole is nil without pg_stat_statements.
func (d *database) keepApplicationRoles(reading *Reading[Logins], callsByRole map[string]int64) {
	if reading.Fault != nil {
		return
	}
	logins, history := &reading.Value, &d.loginHistory
	history.mu.Lock()
	defer history.mu.Unlock()

	history.wasPrimary = history.wasPrimary || !logins.IsReplica
	logins.MustBePrimary = history.wasPrimary
	if owner := d.conns.Owner; owner != nil {
		logins.MustBePrimary = owner.ServerAddress() == d.conns.Reader.ServerAddress()
	}

	all := logins.Roles
	logins.Roles = history.selectRoles(all, callsByRole, time.Now())
	for _, role := range all {
		if !slices.ContainsFunc(logins.Roles, func(used Login) bool { return used.Name == role.Name }) {
			role.MayBeRetired = role.mayBeRetiredAmong(all)
			logins.OtherRoles = append(logins.OtherRoles, role)
		}
	}
}

// ForgetLostPrivileges makes the next status take the privileges of a role as intended.
func (r *Reader) ForgetLostPrivileges(database, role string) {
	d, isKnown := r.databases[database]
	if !isKnown {
		return
	}

	d.loginHistory.mu.Lock()
	defer d.loginHistory.mu.Unlock()
	delete(d.loginHistory.lastWorking, role)
}

func (l Login) mayBeRetiredAmong(roles []Login) bool {
	isWorking := func(other Login) bool { return other.Sessions >= minPoolSessions && other.canWork() }
	return l.Sessions == 0 && slices.ContainsFunc(roles, isWorking)
}

// selectRoles expects the role with the most sessions first.
func (lh *loginHistory) selectRoles(roles []Login, callsByRole map[string]int64, now time.Time) (selected []Login) {
	used := lh.findUsedRoles(roles, callsByRole)
	lastWorking := map[string]timedValue[Login]{}
	for _, role := range roles {
		last, hasWorked := lh.lastWorking[role.Name]
		role.HasLostPath = role.hasLostPathSince(last.value)
		if now.Sub(last.readAt) <= retiredRoleTTL {
			role.LostPrivileges = role.ListLostPrivileges(last.value)
		}
		role.MayBeRetired = role.mayBeRetiredAmong(roles)

		switch isRetired := role.MayBeRetired && now.Sub(last.readAt) > retiredRoleTTL; {
		case used[role.Name] && role.canWork():
			lastWorking[role.Name] = timedValue[Login]{role, now}
		case hasWorked && !isRetired:
			lastWorking[role.Name] = last
		case !used[role.Name]:
			continue
		}
		selected = append(selected, role)
	}
	lh.lastWorking = lastWorking
	return selected
}

// findUsedRoles returns the busy roles that may write. If there are none, it assumes the owner.
func (lh *loginHistory) findUsedRoles(roles []Login, callsByRole map[string]int64) map[string]bool {
	writers := ops.Filter(roles, func(r Login) bool {
		isAdministrator := r.IsSuperuser && r.Sessions < minPoolSessions
		return r.IsOwner || !r.LacksWrites && !isAdministrator
	})
	working := ops.Filter(writers, Login.canWork)

	var allCalls int64
	for _, role := range working {
		allCalls += callsByRole[role.Name]
	}

	used := map[string]bool{}
	for _, role := range working {
		isConnected := role.Sessions > 0 && role.Sessions >= min(minPoolSessions, writers[0].Sessions)
		if isConnected || allCalls > 0 && ops.Percent(callsByRole[role.Name], allCalls) >= minApplicationPercent {
			used[role.Name] = true
		}
	}

	isIdle := len(used) == 0
	for i, role := range writers {
		isReader := role.IsReadOnly() && strings.HasPrefix(role.Settings[ReadOnlySetting].Level, "role")
		hasLargestPool := i == 0 && role.Sessions >= minPoolSessions && !isReader
		isAssumed := role.IsOwner && (role.Sessions > 0 || isIdle && !role.LacksLogin)
		if hasLargestPool || isAssumed {
			used[role.Name] = true
		}
	}

	hasNeverWorked := len(used)+len(working)+len(lh.lastWorking) == 0
	if hasNeverWorked && len(writers) > 0 {
		busiest := slices.MaxFunc(writers, func(a, b Login) int { return cmp.Compare(callsByRole[a.Name], callsByRole[b.Name]) })
		used[busiest.Name] = !busiest.IsSuperuser // teams lock the first superuser on purpose
	}
	return used
}
