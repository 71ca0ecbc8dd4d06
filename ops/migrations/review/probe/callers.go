package probe

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// MaxRoles limits the time for a database that has a role for each customer.
const MaxRoles = 30

// Supabase's Auth service writes its users as this role, and with this search path. Source: supabase/postgres,
// migrations/db/init-scripts/00000000000001-auth-schema.sql.
const (
	UsersTable = "auth.users"
	authRole   = "supabase_auth_admin"
	authPath   = "auth"
)

//go:embed substitute.sql
var substituteSQL string

// Caller is a role, and the person who uses it.
type Caller struct {
	Role       string
	IsStranger bool // the made-up rows belong to somebody else
}

// ActAsSQL returns the statements that prepare a transaction for a role. The last one returns the role to set, which is
// empty if the session cannot act as it. The setting dbbot.acting_role has it too.
func (o Options) ActAsSQL(role string) []string {
	if role == o.OwnerRole {
		role = ""
	}
	return []string{
		connect.TransactionSettingsSQL(map[string]string{"dbbot.role": role}),
		substituteSQL,
		"SELECT pg_catalog.current_setting('dbbot.acting_role')",
	}
}

func (c *Catalogue) isSupabase() bool { return c.findRelation(UsersTable).OID != 0 }

// listCallers returns the owner first. There are strangers wherever the database asks who calls.
func (c *Catalogue) listCallers(o Options) []Caller {
	callers := []Caller{{Role: o.OwnerRole}}
	for _, role := range c.Roles {
		isOfApplication := ownership.IsApplicationRole(role)
		if !isOfApplication && role != authRole {
			continue
		}

		callers = append(callers, Caller{Role: role, IsStranger: role == "anon"})
		if role == "authenticated" || !c.isSupabase() && len(c.Settings) > 0 && role != "anon" {
			callers = append(callers, Caller{Role: role, IsStranger: true})
		}
	}
	return callers
}

// FindSearchPath returns the one with which a role's statements run. Supabase's API sets its own.
func (c *Catalogue) FindSearchPath(o Options, role string) string {
	switch {
	case role == authRole:
		return authPath
	case c.isSupabase() && o.SearchPaths[role] == "":
		return cmp.Or(o.SearchPath, "public") + ", extensions"
	}
	return cmp.Or(o.SearchPaths[role], o.SearchPath)
}

// findID returns the caller's id. Without hyphens, it is a text, a number and a UUID at once.
func (c *Catalogue) findID(caller Caller) string {
	prefix := strings.Repeat("0", 31)
	if c.isSupabase() {
		prefix = "00000000-0000-0000-0000-00000000000"
	}
	if caller.IsStranger {
		return prefix + "3"
	}
	return prefix + "1"
}

// KeepConditions omits the same objects as before. Settings that only a new trigger reads get no value, because live code
// has no reason to set them.
func (c *Catalogue) KeepConditions(before *Catalogue) {
	c.scope = before.scope
	c.Settings = ops.Filter(c.Settings, func(s setting) bool {
		return !s.MayBeUnset || slices.ContainsFunc(before.Settings, func(old setting) bool { return old.Name == s.Name })
	})
}

// SignInSQL says for one transaction who calls. Each setting of the application gets the caller's id. PostgREST sets those
// of a request, so a sign-up has none of them.
func (c *Catalogue) SignInSQL(caller Caller) string {
	id := c.findID(caller)
	claims := map[string]any{"role": caller.Role}
	if caller.Role != "anon" && caller.Role != authRole {
		claims["sub"], claims["email"], claims["aal"], claims["is_anonymous"] = id, id, "aal2", false
	}
	claimsJSON, _ := json.Marshal(claims) // strings and booleans cannot fail

	settings := map[string]string{}
	for _, s := range c.Settings {
		settings[s.Name] = id
	}
	for _, name := range []string{"role", "sub", "email"} {
		settings["request.jwt.claim."+name], _ = claims[name].(string)
	}
	settings["request.jwt.claims"], settings["request.jwt.claim"] = string(claimsJSON), ""
	settings["request.headers"], settings["request.cookies"] = "{}", "{}"
	return connect.TransactionSettingsSQL(settings)
}
