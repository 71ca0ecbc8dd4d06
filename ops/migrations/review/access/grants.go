package access

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// checkGrants reports who gains or loses a privilege on functions, schemas and other objects, or the membership in a role. The rule
// changed-access reports the rows of tables.
func (r *review) checkGrants() {
	var changes []accessChange
	for _, s := range r.Statements {
		if g := s.Node.GetGrantStmt(); g.GetObjtype() != pg.ObjectType_OBJECT_TABLE {
			for _, object := range g.GetObjects() {
				changes = append(changes, r.compareGrant(s, object)...)
			}
		}
		for _, role := range s.Node.GetGrantRoleStmt().GetGrantedRoles() {
			r.addFinding(r.findChangedMembership(s.Node.GetGrantRoleStmt(), role.GetAccessPriv().GetPrivName()), s)
		}
		r.addFinding(r.findPublicDefaultGrant(s.Node.GetAlterDefaultPrivilegesStmt().GetAction()), s)
	}

	changes = append(changes, r.findUnnamedRevokes()...)
	for _, c := range mergeAccessChanges(changes, func(c accessChange) string { return fmt.Sprint(c.roles) }) {
		r.addFinding(c.describeGrant(), c.cause)
	}
}

func (r *review) findPublicDefaultGrant(g *pg.GrantStmt) Finding {
	roles := r.State.RoleNames(g.GetGrantees())
	isHarmless := g.GetObjtype() == pg.ObjectType_OBJECT_SEQUENCE || r.before.HasDefaultGrants(g.GetObjtype(), roles)
	if !g.GetIsGrant() || !slices.ContainsFunc(roles, isPublicRole) || isHarmless {
		return Finding{}
	}
	return Finding{Why: publicKeyWarning(roles)}.withMessage("%s can use all future %ss.", formatRoleList(roles), objectTypeWord(g.GetObjtype()))
}

func (r *review) findChangedMembership(g *pg.GrantRoleStmt, role string) Finding {
	changed := ops.Filter(r.State.RoleNames(g.GetGranteeRoles()), func(member string) bool {
		return r.State.Role == "" || r.before.HasRole(member, role) != g.GetIsGrant()
	})

	f := Finding{Severity: ops.OK}
	isPowerful := slices.Contains(r.State.Superusers, role) || slices.Contains(r.State.BypassRLSRoles, role)
	switch {
	case len(changed) == 0:
		return Finding{}
	case !g.GetIsGrant():
		return Finding{Why: lostAccessText}.withMessage("%s can no longer use the privileges of %s.", formatRoleList(changed), ops.PrintableName(role))
	case isPowerful || slices.ContainsFunc(changed, isPublicRole):
		f.Severity = ops.Warning
	}
	return f.withMessage("%s can now use the privileges of %s.", formatRoleList(changed), ops.PrintableName(role))
}

// compareGrant returns the changes of a GRANT or REVOKE, unless the catalogues show that it changes nothing.
func (r *review) compareGrant(s Statement, object *pg.Node) (changes []accessChange) {
	g := s.Node.GetGrantStmt()
	key, word := r.State.KeyOfObject(g.GetObjtype(), object), objectTypeWord(g.GetObjtype())
	place := strings.Join(sqltree.NameParts(object), ".")

	if sequence := object.GetRangeVar(); sequence != nil {
		if key = r.State.KeyOfRelation(sequence); r.isNewSequence(key) { // no live code uses it
			return nil
		}
		return r.compareGrantOn(s, "", word, schema.DisplayName(key))
	}

	keys := []string{key}
	if key == "" || g.GetTargtype() != pg.GrantTargetType_ACL_TARGET_OBJECT {
		if word != "function" || r.isSimulated { // the simulation knows only some functions
			return r.compareGrantOn(s, "", "", word+"s of "+ops.PrintableName(place))
		}
		keys = r.after.ListKeys("function " + place + ".")
	}

	for _, key := range keys {
		objectKind, name, arguments := schema.SplitObjectKey(key)
		changes = append(changes, r.compareGrantOn(s, key, objectKind, schema.DisplayName(name+arguments))...)
	}
	return changes
}

// isNewSequence also knows the sequence of an added column, by the name that PostgreSQL gives it.
func (r *review) isNewSequence(key string) bool {
	for table, columns := range r.addedColumns {
		if slices.ContainsFunc(columns, func(c column) bool { return key == table+"_"+c.name+"_seq" }) {
			return true
		}
	}

	return slices.ContainsFunc(r.Statements, func(s Statement) bool {
		created := s.Node.GetCreateSeqStmt()
		return created != nil && !created.GetIfNotExists() && r.State.KeyOfRelation(created.GetSequence()) == key
	})
}

// compareGrantOn returns at most one change. The key is empty if the objects are unknown.
func (r *review) compareGrantOn(s Statement, key, objectKind, name string) []accessChange {
	g := s.Node.GetGrantStmt()
	word := objectTypeWord(g.GetObjtype())

	changed := ops.Filter(r.State.RoleNames(g.GetGrantees()), func(role string) bool { return r.changesGrant(key, role, g.GetIsGrant()) })
	if !g.GetIsGrant() { // a migration often revokes from PUBLIC before it grants to some roles
		changed = ops.Filter(changed, func(role string) bool { return role != "" })
	}

	after, exists := r.after.Find(key)
	wasSkipped := s.IsConditional && !g.GetIsGrant() && !r.isSimulated && key != "" && !exists // the IF of its block asks for the object
	if len(changed) == 0 || wasSkipped {
		return nil
	}

	kind := r.newChangeKind(s)
	kind.objectKind = objectKind
	if kind.isLoss = !g.GetIsGrant(); kind.isLoss {
		kind.isExpected = word != "schema" && r.isExpectedRevoke(key, after, changed)
	} else {
		kind.isExpected = r.isHarmlessGrant(key, after, changed) || slices.Contains([]string{"type", "domain", "sequence"}, word)
	}
	return []accessChange{{accessChangeKind: kind, cause: s, roles: changed, objects: []string{name}}}
}

// isHarmlessGrant reports whether the use of a function or a schema gives the roles nothing that other rules do not check.
func (r *review) isHarmlessGrant(key string, object schema.Access, roles []string) bool {
	roles = ops.Filter(roles, isPublicRole)
	if name, isSchema := strings.CutPrefix(key, "schema "); isSchema && !r.isSimulated { // changed-access reports its tables
		return containsOnly(r.after.ListKeys("function "+name+"."), func(key string) bool {
			function, _ := r.after.Find(key)
			callers := ops.Filter(roles, func(role string) bool { return r.after.HasGrant(role, "EXECUTE", function) })
			return !usesRowsForAnyCaller(function.Function) || r.isHarmlessGrant(key, function, callers)
		})
	}

	isNewFunction := strings.HasPrefix(key, "function ") && r.State.IsCreated(key) // no-row-security checks what it exposes
	hasCallersRights := object.Function.Body != "" && !object.Function.RunsAsOwner
	isCondition := object.Function.RunsAsOwner && object.Function.IsConditionOfPolicy()
	return len(roles) == 0 || isNewFunction || hasCallersRights || isCondition || object.IsTriggerFunction
}

// isExpectedRevoke reports whether the roles should never have had the privilege, or do not need it.
func (r *review) isExpectedRevoke(key string, object schema.Access, roles []string) bool {
	isForServer := object.Function.RunsAsOwner || r.isGrantedTo("service_role", key)
	isForUsers := isSubset(roles, []string{"anon", "service_role"}) && r.isGrantedTo("authenticated", key)
	isNeverCalled := object.IsTriggerFunction || r.isOutsideAPI(key) && isSubset(roles, []string{"anon", "service_role"})
	return slices.Equal(roles, []string{"anon"}) || isForUsers || isForServer && containsOnly(roles, isPublicRole) || isNeverCalled
}

// findUnnamedRevokes returns who can no longer call a function because of SQL that a DO block builds. Only a rehearsal shows that.
func (r *review) findUnnamedRevokes() (changes []accessChange) {
	block, hasBlock := ops.Find(r.Statements, func(s Statement) bool { return schema.RunsUnknownCode(s.Statement) })
	if !hasBlock || r.isSimulated {
		return nil
	}

	for _, o := range r.changed {
		objectKind, name, arguments := schema.SplitObjectKey(o.Key)
		if objectKind != "function" || o.IsNew || o.IsRecreated || len(r.State.AccessChanges(o.Key)) > 0 {
			continue
		}

		roles := ops.Filter(r.listRoles(o), func(role string) bool { return role != "" && r.changesGrant(o.Key, role, false) })
		if len(roles) > 0 {
			kind := r.newChangeKind(block)
			kind.objectKind, kind.isLoss, kind.isExpected = objectKind, true, r.isExpectedRevoke(o.Key, o.After, roles)
			objects := []string{schema.DisplayName(name + arguments)}
			changes = append(changes, accessChange{accessChangeKind: kind, cause: block, roles: roles, objects: objects})
		}
	}
	return changes
}

func (change accessChange) describeGrant() Finding {
	f, verb := Finding{Why: publicKeyWarning(change.roles)}, "now"
	if change.isLoss {
		f.Why, verb = lostAccessText, "no longer"
	}
	if change.isExpected {
		f.Severity = ops.OK
	}

	objects := ops.JoinNames(change.objects, len(change.objects))
	if kind := change.objectKind; kind != "" {
		objects = "the " + ops.Plural(len(change.objects), kind, kind+"s") + " " + objects
	}
	return f.withMessage("%s can %s use %s.", formatRoleList(change.roles), verb, objects)
}

// changesGrant reports whether a role gains or loses the right to use an object. It returns true if the object is unknown.
func (r *review) changesGrant(key, role string, isGain bool) bool {
	before, existed := r.before.Find(key)
	after, exists := r.after.Find(key)
	grant := schema.Grant{Role: role, Right: "USAGE"}
	if strings.HasPrefix(key, "function ") {
		grant.Right = "EXECUTE"
	}

	switch {
	case !existed && !exists:
		return !r.State.IsCreated(key)
	case isGain:
		return !r.before.HasGrant(role, grant.Right, before) && slices.Contains(after.Grants, grant)
	}
	return exists && slices.Contains(before.Grants, grant) && !slices.Contains(after.Grants, grant)
}

func objectTypeWord(kind pg.ObjectType) string {
	return strings.ToLower(strings.TrimPrefix(kind.String(), "OBJECT_"))
}

// checkMissingGrants finds grants and options that an object had before the plan recreated it, or that all similar objects
// have, but a new one lacks.
func (r *review) checkMissingGrants() {
	for _, o := range r.changed {
		add := func(f Finding, format string, args ...any) {
			if kind, _, _ := schema.SplitObjectKey(o.Key); kind == "" {
				f.Table = o.Key
			}
			r.addFinding(f.withMessage(format, args...), r.findDefinition(o.Key))
		}
		name := schema.DisplayObject(o.Key)

		commonGrants, others := r.findCommonGrants(o)
		commonGrants = ops.Filter(commonGrants, func(g schema.Grant) bool {
			return !ownership.IsServiceRole(g.Role) && !r.isOfAPI(g.Role) // checkGrantsOfAPI judges these
		})
		if roles, sql := r.findMissingGrants(o, commonGrants); roles != "" {
			f := Finding{Severity: ops.Warning, Why: "Code that connects with this role cannot use it.", SaferSQL: sql}
			add(f, "%s has no rights on %s, but on all %s.", roles, name, others)
		}

		const why = "Its readers may then see hidden rows."
		for _, option := range o.Before.Options {
			isReported := option == "security_invoker" && slices.ContainsFunc(r.findings, func(f Finding) bool {
				return f.Rule == "no-row-security" && f.Table == o.Key && f.Severity == ops.Critical
			})
			if !slices.Contains(o.After.Options, option) && r.findDefinition(o.Key).Tag != "ALTER VIEW" && !isReported {
				sql := "ALTER VIEW " + safersql.Relation(o.Key) + " SET (" + option + " = true);"
				add(Finding{Why: why, SaferSQL: sql}, "%s is recreated without %s.", name, ops.PrintableName(option))
			}
		}
		if !o.IsRecreated {
			continue
		}

		if roles, _ := r.findMissingGrants(o, o.Before.Grants); roles != "" {
			sql := r.adviseFormerGrants(o)
			add(Finding{Effect: LostPrivileges, SaferSQL: sql}, "%s is recreated without the privileges of %s.", name, roles)
		}
		if o.Before.HasRowSecurity && !o.After.HasRowSecurity {
			sql := safersql.AlterTable(o.Key, "ENABLE ROW LEVEL SECURITY") + " -- and its policies"
			add(Finding{Why: why, SaferSQL: sql}, "%s is recreated without row security.", name)
		}
		if forAll := (schema.Grant{Right: "EXECUTE"}); slices.Contains(o.After.Grants, forAll) && !slices.Contains(o.Before.Grants, forAll) {
			sql := "REVOKE EXECUTE ON " + safersql.Object(o.Key) + " FROM PUBLIC;"
			add(Finding{Why: "Only some roles could call it before.", SaferSQL: sql}, "Everyone can call %s: it is recreated.", name)
		}
	}
}

// findCommonGrants returns the grants that a new table, function or schema should have, and which objects all have them.
func (r *review) findCommonGrants(o changedObject) (_ []schema.Grant, others string) {
	kind, name, _ := schema.SplitObjectKey(o.Key)
	schemaName, _ := schema.SplitKey(name)
	switch {
	case !o.IsNew:
	case o.After.StoresRows && !o.After.IsPartition:
		return r.State.CommonGrants[schemaName], "other tables"
	case kind == "function" && r.State.ExposesNewTables && r.isGrantedTo("service_role", o.Key): // the file says who may call it
	case kind == "function" && !o.After.IsTriggerFunction && !r.isOutsideAPI(o.Key):
		return r.State.CommonGrants["function "+schemaName], "other functions"
	case kind == "schema":
		return r.State.CommonGrants["schema "], "tables of the other schemas"
	}
	return nil, ""
}

// listRevokedGrants returns what the plan revokes on an object.
func (r *review) listRevokedGrants(key string) (revoked []schema.Grant) {
	for _, change := range r.State.AccessChanges(key) {
		if s := r.Statements[change.Statement]; s.Tag == "REVOKE" {
			revoked = append(revoked, r.State.ParseGrants(s.Node.GetGrantStmt())...)
		}
	}
	return revoked
}

// findMissingGrants omits the grants that the plan revokes on purpose, and MAINTAIN, which applications do not need.
func (r *review) findMissingGrants(o changedObject, expected []schema.Grant) (roles, grantSQL string) {
	revoked := r.listRevokedGrants(o.Key)
	rights := map[string][]string{}
	for _, g := range expected {
		if g.Role == schema.OtherRoles || g.Right == "MAINTAIN" || slices.Contains(revoked, g) || r.after.HasRight(g.Role, g.Right, o.After) {
			continue
		}
		role := "PUBLIC"
		if g.Role != "" {
			role = sqltree.QuoteIdentifier(g.Role)
		}
		rights[role] = append(rights[role], g.Right)
	}

	names := slices.Sorted(maps.Keys(rights))
	grants := ops.Map(names, func(role string) string {
		return fmt.Sprintf("GRANT %s ON %s TO %s;", strings.Join(rights[role], ", "), safersql.Object(o.Key), role)
	})
	return ops.Printable(strings.Join(names, ", "), 100), safersql.JoinLines(grants...)
}
