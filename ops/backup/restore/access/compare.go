// Package access gives a restored database its privileges and settings, and compares them with the backup.
// Read compare.go first, then properties.go.
package access

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// stateDifferent is the state of an object that a comparison has found.
const stateDifferent = "not as in the backup"

// Compare is the last step of every restore. It compares privileges, row security and settings in the
// database of conn with the backup, in one round trip, and adds the differences that the report lacks. It compares only the
// application's objects that both sides have, and the policies of all tables. conn may have an open transaction.
func Compare(ctx context.Context, s *dbserver.Server, conn *pgx.Conn, a *fetch.Archive, report *restore.Report) error {
	restored, properties, err := inventory.ReadAccessAndProperties(ctx, conn)
	if err != nil {
		return dbserver.ExplainServerError(err)
	}

	b := a.Source.Backup
	c := accessComparison{
		archive: a, report: report, isSameMajor: s.Major == b.Server.Major,
		isCopy: s.Target.IsCopy(), hasPrivileges: b.Contents.ObjectAccess != nil,
	}
	saved := b.Contents.ObjectAccess
	if !c.hasPrivileges {
		saved = listRowSecurity(a)
		report.Notes = append(report.Notes, "This backup has no list of privileges, so dbbot restored them without a comparison.")
	}

	c.compareObjects(saved, restored)
	c.compareProperties(s.Target.Name, b.DatabaseProperties, properties)
	return nil
}

type accessComparison struct {
	archive       *fetch.Archive
	report        *restore.Report
	isSameMajor   bool // otherwise, PostgreSQL may write the same policy differently
	isCopy        bool
	hasPrivileges bool // the manifest lists them
}

// addDifference adds nothing if the report has the object already, with the reason why PostgreSQL refused it.
func (ac accessComparison) addDifference(object, why, repairSQL string) {
	object = ops.Printable(object, restore.MaxMessageLength)
	if slices.ContainsFunc(ac.report.IncompleteObjects, func(o backup.IncompleteObject) bool { return o.Object == object }) {
		return
	}
	ac.report.IncompleteObjects = append(ac.report.IncompleteObjects, backup.IncompleteObject{
		Object: object, State: stateDifferent, Why: ops.Printable(why, restore.MaxMessageLength), RepairSQL: repairSQL,
	})
}

func (ac accessComparison) compareObjects(saved, restored []backup.ObjectAccess) {
	want, got := indexAccess(saved), indexAccess(restored)
	applicationSchemas := map[string]bool{"": true}
	for _, object := range saved {
		applicationSchemas[object.Schema] = applicationSchemas[object.Schema] || !object.IsOutsideApplication
	}

	for _, key := range ListKeysOfBoth(want, got) {
		w, isSaved := want[key]
		g, isRestored := got[key]
		switch {
		case w.DefaultsOf != "" || g.DefaultsOf != "": // PostgreSQL has no row for unchanged default privileges
			if !isSaved {
				w = backup.ObjectAccess{Name: g.Name, DefaultsOf: g.DefaultsOf, Schema: g.Schema, Owner: g.Owner}
			}
			g.Owner = w.Owner
			if applicationSchemas[w.Schema] && !ac.isCopy { // nobody creates objects in a copy
				ac.comparePrivileges(w, g)
			}
		case isSaved && isRestored:
			if !w.IsOutsideApplication && !g.IsOutsideApplication {
				ac.comparePrivileges(w, g)
				ac.compareRowSecurity(w, g)
			}
			ac.comparePolicies(w, g)
		}
	}
}

func indexAccess(objects []backup.ObjectAccess) map[string]backup.ObjectAccess {
	return ops.IndexBy(objects, func(o backup.ObjectAccess) string { return o.Name + " " + o.DefaultsOf })
}

func ListKeysOfBoth[V any](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	return ops.SortedUnique(keys)
}

func (ac accessComparison) comparePrivileges(want, got backup.ObjectAccess) {
	kind, name, _ := strings.Cut(want.Name, " ")
	object, prefix := "access to "+strings.ToLower(kind)+" "+name, ""
	if want.DefaultsOf != "" {
		object = "access to new " + strings.ToLower(want.Name) + " (" + want.DefaultsOf + ")"
		prefix = "ALTER DEFAULT PRIVILEGES " + want.DefaultsOf + " "
	}

	var reasons, repairs []string
	roles := append(ListKeysOfBoth(want.Privileges, got.Privileges),
		ListKeysOfBoth(want.GrantOptions, got.GrantOptions)...)
	for _, role := range ops.SortedUnique(roles) {
		w, g := ac.findGrant(role, want, got), ac.findGrant(role, got, want)
		ownsOneSide := (role == want.Owner) != (role == got.Owner) // the report names a wrong owner
		if w == g || ownsOneSide {
			continue
		}

		reasons = append(reasons, fmt.Sprintf("%s has %s instead of %s", role, g, w))
		repairs = append(repairs, w.buildRepairSQL(prefix, want.Name, role)...)
	}

	if len(reasons) > 0 && (ac.hasPrivileges || kind == "DATABASE") && !ac.hasRefusedGrant(want) {
		ac.addDifference(object, strings.Join(reasons, ". "), strings.Join(repairs, "\n"))
	}
}

// hasRefusedGrant reports whether the report has a statement for the object's privileges already.
func (ac accessComparison) hasRefusedGrant(object backup.ObjectAccess) bool {
	name, _, isRoutine := strings.Cut(object.Name, "(") // the archive also has the names of the arguments
	return slices.ContainsFunc(ac.report.IncompleteObjects, func(o backup.IncompleteObject) bool {
		namesObject := strings.Contains(o.RepairSQL, " ON "+name+" ") || isRoutine && strings.Contains(o.RepairSQL, " ON "+name+"(")
		return o.SQLState != "" && namesObject && strings.Contains(o.RepairSQL, object.DefaultsOf)
	})
}

// grant has the privileges of one role on one object.
type grant struct{ privileges, grantable string }

// findGrant returns the privileges of a role on one side. By default a role has none or all. Only in the second case can
// the other side list it without privileges.
func (ac accessComparison) findGrant(role string, side, other backup.ObjectAccess) grant {
	privileges, isListed := side.Privileges[role]
	otherPrivileges, isListedByOther := other.Privileges[role]
	if !isListed && (role == side.Owner || isListedByOther && otherPrivileges == "") {
		privileges = "ALL"
	}

	found := grant{privileges, side.GrantOptions[role]}
	if !ac.isSameMajor { // ALL includes this privilege since PostgreSQL 17
		found.privileges = strings.Replace(found.privileges, " MAINTAIN,", "", 1)
		found.grantable = strings.Replace(found.grantable, " MAINTAIN,", "", 1)
	}
	return found
}

func (g grant) String() string {
	if g.grantable != "" {
		return g.privileges + " (may grant " + g.grantable + ")"
	}
	return cmp.Or(g.privileges, "no privileges")
}

// buildRepairSQL returns the statements that give the role exactly these privileges. Each begins with prefix.
func (g grant) buildRepairSQL(prefix, object, role string) []string {
	role = connect.QuoteIdent(role)
	statements := []string{fmt.Sprintf("%sREVOKE ALL ON %s FROM %s;", prefix, object, role)}
	if g.privileges != "" {
		statements = append(statements, fmt.Sprintf("%sGRANT %s ON %s TO %s;", prefix, g.privileges, object, role))
	}
	if g.grantable != "" {
		statements = append(statements, fmt.Sprintf("%sGRANT %s ON %s TO %s WITH GRANT OPTION;", prefix, g.grantable, object, role))
	}
	return statements
}

func (ac accessComparison) compareRowSecurity(want, got backup.ObjectAccess) {
	if want.HasRowSecurity == got.HasRowSecurity && want.ForcesRowSecurity == got.ForcesRowSecurity {
		return
	}

	wanted, actions := describeRowSecurity(want)
	found, _ := describeRowSecurity(got)
	ac.addDifference("row level security of "+want.Schema+"."+want.Table, "it is "+found+" instead of "+wanted, "ALTER "+want.Name+" "+actions+";")
}

// describeRowSecurity returns the state for people, and the actions of ALTER TABLE that set it.
func describeRowSecurity(table backup.ObjectAccess) (state, actions string) {
	state, actions = "off", "DISABLE ROW LEVEL SECURITY"
	if table.HasRowSecurity {
		state, actions = "on", "ENABLE ROW LEVEL SECURITY"
	}
	if table.ForcesRowSecurity {
		return state + " and forced", actions + ", FORCE ROW LEVEL SECURITY"
	}
	return state, actions + ", NO FORCE ROW LEVEL SECURITY"
}

func (ac accessComparison) comparePolicies(want, got backup.ObjectAccess) {
	for _, name := range ListKeysOfBoth(want.Policies, got.Policies) {
		object := "policy " + name + " of " + want.Schema + "." + want.Table
		dropSQL := "DROP POLICY " + connect.QuoteIdent(name) + " ON " + strings.TrimPrefix(want.Name, "TABLE ") + ";"

		wantDigest, isSaved := want.Policies[name]
		gotDigest, isRestored := got.Policies[name]
		switch {
		case !isSaved:
			ac.addDifference(object, "the backup has no such policy", dropSQL)
		case !isRestored:
			ac.addDifference(object, "it is missing", findPolicySQL(ac.archive, want, name))
		case ac.isSameMajor && wantDigest != "" && wantDigest != gotDigest:
			ac.addDifference(object, "it has another definition", dropSQL+"\n"+findPolicySQL(ac.archive, want, name))
		}
	}
}

func findPolicySQL(a *fetch.Archive, table backup.ObjectAccess, policy string) string {
	for _, e := range a.Entries {
		if e.Kind == "POLICY" && a.DecodeText(e.Schema) == table.Schema &&
			a.DecodeText(e.Name) == table.Table+" "+policy {
			return a.DecodeText(strings.TrimSpace(e.CreateSQL))
		}
	}
	return ""
}

// listRowSecurity lists the tables of the archive with their row security and the names of their policies, for a manifest
// without Inventory.ObjectAccess.
func listRowSecurity(a *fetch.Archive) (tables []backup.ObjectAccess) {
	dependents := map[int][]*archive.Entry{}
	for _, e := range a.Entries {
		for _, id := range e.Dependencies {
			dependents[id] = append(dependents[id], e)
		}
	}

	for _, e := range ops.Filter(a.Entries, func(e *archive.Entry) bool { return e.Kind == "TABLE" }) {
		table := backup.ObjectAccess{
			Name:   a.DecodeText(strings.TrimSuffix(strings.TrimPrefix(e.DropSQL, "DROP "), ";\n")),
			Schema: a.DecodeText(e.Schema), Table: a.DecodeText(e.Name), Policies: map[string]string{},
			ForcesRowSecurity:    strings.Contains(e.CreateSQL, " FORCE ROW LEVEL SECURITY;\n"),
			IsOutsideApplication: !ownership.IsApplicationObject(e.Schema, "", e.Owner),
		}
		for _, part := range dependents[e.ID] {
			table.HasRowSecurity = table.HasRowSecurity || part.Kind == "ROW SECURITY"
			if policy, isOfTable := strings.CutPrefix(part.Name, e.Name+" "); part.Kind == "POLICY" && part.Schema == e.Schema && isOfTable {
				table.Policies[a.DecodeText(policy)] = ""
			}
		}
		tables = append(tables, table)
	}
	return tables
}
