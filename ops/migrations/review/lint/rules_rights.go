package lint

import (
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/text/secrets"
)

// requiredRights are the rights that statements need on a relation, by command tag. Statements that are not listed need its
// ownership.
var requiredRights = map[string]string{
	"INSERT": "INSERT", "UPDATE": "UPDATE", "DELETE": "DELETE", "TRUNCATE TABLE": "TRUNCATE",
	"CREATE TRIGGER": "TRIGGER", "DROP TRIGGER": "DROP TRIGGER", "CREATE POLICY": "POLICY", "ALTER POLICY": "POLICY", "DROP POLICY": "POLICY",
	"REFRESH MATERIALIZED VIEW": "MAINTAIN", "REINDEX": "MAINTAIN", "CLUSTER": "MAINTAIN",
	"DROP TABLE": "DROP", "DROP VIEW": "DROP", "DROP MATERIALIZED VIEW": "DROP", "DROP INDEX": "DROP",
}

// requiredRight returns the right that a statement needs on a relation that it locks. The right is empty for ownership.
// isNeeded is false if the statement needs none.
func (j *judgedStatement) requiredRight(l locking.Lock) (right string, isNeeded bool) {
	isOtherTable := j.Node.GetCreateStmt() != nil
	if altered := j.alteredTable(); altered != "" {
		isOtherTable = l.Relation != altered && !j.schema.IsPartition(altered, l.Relation) && !j.isAttachedOrDetached(l.Relation)
	}
	switch {
	case l.Mode == locking.ShareRowExclusive && isOtherTable: // a new foreign key refers to it
		return "REFERENCES", true
	case j.Node.GetAlterTableStmt() != nil && isOtherTable, j.Tag == "DROP TABLE" && !j.isTableDropped(l.Relation):
		return "", false
	case j.Node.GetLockStmt() != nil, j.Node.GetVacuumStmt() != nil, j.Node.GetCopyStmt() != nil:
		return "", false
	}
	return requiredRights[j.Tag], true
}

// ungrantableRights are rights that only the owner can have.
var ungrantableRights = []string{"DROP", "DROP TRIGGER", "POLICY", "MAINTAIN"}

// objectRight is a right on an object or a relation. An empty right means ownership.
type objectRight struct{ key, right string }

// requiredObjectRights returns the rights that a statement needs besides its rights on relations.
func (j *judgedStatement) requiredObjectRights() (rights []objectRight) {
	created, mayReplace := j.schema.CreatedObject(j.Node)
	if mayReplace && j.Node.GetCreateSchemaStmt() == nil { // IF NOT EXISTS leaves the schema of another role alone
		rights = append(rights, objectRight{created, ""})
	}
	if r := sqltree.CreatedRelation(j.Node); r != nil && r.GetRelpersistence() != "t" {
		created = "table " + j.schema.KeyOfRelation(r)
	}
	if _, name, _ := strings.Cut(created, " "); strings.Contains(name, ".") {
		schemaName, _ := schema.SplitKey(name)
		rights = append(rights, objectRight{"schema " + schemaName, "CREATE"})
	}
	var kind pg.ObjectType
	var objects []*pg.Node
	right := ""
	switch n := j.Node.GetNode().(type) {
	case *pg.Node_DropStmt:
		kind, objects, right = n.DropStmt.GetRemoveType(), n.DropStmt.GetObjects(), "DROP"
	case *pg.Node_RenameStmt:
		kind, objects = n.RenameStmt.GetRenameType(), []*pg.Node{sqltree.RenamedObject(n.RenameStmt)}
	case *pg.Node_AlterOwnerStmt:
		kind, objects = n.AlterOwnerStmt.GetObjectType(), []*pg.Node{n.AlterOwnerStmt.GetObject()}
	case *pg.Node_AlterFunctionStmt:
		f := &pg.Node{Node: &pg.Node_ObjectWithArgs{ObjectWithArgs: n.AlterFunctionStmt.GetFunc()}}
		kind, objects = pg.ObjectType_OBJECT_FUNCTION, []*pg.Node{f}
	case *pg.Node_AlterEnumStmt:
		return []objectRight{{j.schema.KeyOfNamedObject("type", sqltree.StringValues(n.AlterEnumStmt.GetTypeName()), ""), ""}}
	}
	for _, o := range objects {
		if key := j.schema.KeyOfObject(kind, o); key != "" {
			rights = append(rights, objectRight{key, right})
		}
	}
	return rights
}

func checkMissingRight(s *judgedStatement) {
	if s.schema.Tables == nil { // the owners are unknown
		return
	}
	rights := s.requiredObjectRights()
	for _, l := range locking.Predict(s.Statement, s.schema.Facts) {
		if right, isNeeded := s.requiredRight(l); isNeeded {
			rights = append(rights, objectRight{l.Relation, right})
		}
	}
	for _, r := range rights {
		access := s.schema.AccessTo(r.key)
		isSettled := s.wasTriedWithRealRights() && !strings.HasPrefix(r.key, "schema ") // the role owns the scratch database itself
		if isSettled || s.schema.HasRight(s.schema.SessionRole(), r.right, access) {
			continue
		}
		object, role, owner := schema.DisplayObject(r.key), truncateName(s.schema.SessionRole()), truncateName(access.Owner)
		f := Finding{}.withMessage("PostgreSQL refuses %s by %s: %s belongs to %s.", s.Tag, role, object, owner)
		if r.right != "" && !slices.Contains(ungrantableRights, r.right) {
			f = f.withMessage("%s lacks the right %s on %s.", role, r.right, object)
			f.SaferSQL = fmt.Sprintf("-- before it, as %s: GRANT %s ON %s TO %s",
				owner, r.right, safersql.Object(r.key), sqltree.QuoteIdentifier(s.schema.SessionRole()))
		}
		if kind, _, _ := schema.SplitObjectKey(r.key); kind == "" {
			f.Table = r.key
		}
		s.addRelevantFinding(f)
	}
}

// checkRowsHiddenByRowSecurity finds tables whose row security applies to the role that migrates. Row security never applies to superusers,
// and applies to owners only if it is forced.
func checkRowsHiddenByRowSecurity(s *judgedStatement) {
	isWrite := slices.Contains(schema.RowPrivileges[1:], s.Tag)
	if !isWrite && s.Node.GetCreateTableAsStmt() == nil {
		return
	}
	writtenTable := ""
	if locks := locking.Predict(s.Statement, s.schema.Facts); isWrite && len(locks) > 0 {
		writtenTable = locks[0].Relation
	}
	for _, key := range ops.AppendNew(nil, ops.Map(schema.ListParts[*pg.RangeVar](s.Node), s.schema.KeyOfRelation)...) {
		privileges := []string{"SELECT"}
		if isWrite && key == writtenTable {
			privileges = []string{s.Tag}
			if s.Tag != "INSERT" { // UPDATE and DELETE must read the rows, too
				privileges = append(privileges, "SELECT")
			}
		}
		if !s.schema.HidesRows(key, privileges...) {
			continue
		}
		f := Finding{Table: key, SaferSQL: "-- let a role with BYPASSRLS run it"}
		if privileges[0] == "INSERT" {
			f.Level = Warning
			f.Why = "PostgreSQL refuses new rows that no policy allows."
		}
		if s.schema.HasRole(s.schema.SessionRole(), s.schema.AccessTo(key).Owner) {
			f.SaferSQL = safersql.JoinLines(
				safersql.AlterTable(key, "NO FORCE ROW LEVEL SECURITY"),
				"-- and after the statement, in the same file:",
				safersql.AlterTable(key, "FORCE ROW LEVEL SECURITY"),
			)
		}
		s.addRelevantFinding(f.withMessage("Row security hides rows of %s from %s.", schema.DisplayName(key), truncateName(s.schema.SessionRole())))
	}
}

func (f Finding) withMessage(format string, args ...any) Finding {
	f.Message = fmt.Sprintf(format, args...)
	return f
}

// trustedExtensions are the extensions that every role with the right CREATE on the database can create, since PostgreSQL 13.
var trustedExtensions = []string{
	"btree_gin", "btree_gist", "citext", "cube", "dict_int", "fuzzystrmatch", "hstore", "intarray", "isn", "lo", "ltree", "pgcrypto", "pg_trgm",
	"plperl", "plpgsql", "pltcl", "seg", "tablefunc", "tcn", "tsm_system_rows", "tsm_system_time", "unaccent", "uuid-ossp",
}

func checkNeedsSuperuser(s *judgedStatement) {
	needsSuperuser := false
	switch n := s.Node.GetNode().(type) {
	case *pg.Node_AlterSystemStmt, *pg.Node_CreateTableSpaceStmt, *pg.Node_CreateEventTrigStmt, *pg.Node_CreateSubscriptionStmt:
		needsSuperuser = true
	case *pg.Node_CreateExtensionStmt:
		e := n.CreateExtensionStmt
		exists := e.GetIfNotExists() && slices.Contains(s.schema.Extensions, e.GetExtname())
		needsSuperuser = !exists && !slices.Contains(trustedExtensions, e.GetExtname()) && !s.isExtensionAllowed(e.GetExtname())
	case *pg.Node_CreateFunctionStmt:
		language := script.FindOption(n.CreateFunctionStmt.GetOptions(), "language").GetArg().GetString_().GetSval()
		needsSuperuser = language == "c" || language == "internal"
	case *pg.Node_CopyStmt:
		needsSuperuser = n.CopyStmt.GetIsProgram() || n.CopyStmt.GetFilename() != ""
	}
	if needsSuperuser && !s.schema.Superuser && s.schema.Tables != nil {
		s.addRelevantFinding(Finding{Message: s.Tag + " needs a superuser."})
	}
}

// isExtensionAllowed asks the server whether its provider lets ordinary roles create an extension. Neon marks such extensions as
// trusted, and Supabase lists them in a setting.
func (j *judgedStatement) isExtensionAllowed(name string) bool {
	isAllowed, _ := j.readOrQueueExistence("SELECT FROM pg_catalog.pg_available_extension_versions WHERE name = " + ops.QuoteLiteral(name) +
		" AND (trusted OR NOT superuser OR name = ANY (pg_catalog.regexp_split_to_array(" +
		"pg_catalog.current_setting('supautils.privileged_extensions', true), '[, ]+')))")
	return isAllowed
}

func checkTriggersOff(s *judgedStatement) {
	v := s.Node.GetVariableSetStmt()
	if strings.EqualFold(v.GetName(), "session_replication_role") && v.GetKind() == pg.VariableSetKind_VAR_SET_VALUE &&
		!strings.EqualFold(v.GetArgs()[0].GetAConst().GetSval().GetSval(), "origin") {
		s.addRelevantFinding(Finding{Message: "session_replication_role disables all triggers."})
	}
	for _, c := range sqltree.AlterCommands(s.Node) {
		table := schema.DisplayName(s.alteredTable())
		switch c.GetSubtype() {
		case pg.AlterTableType_AT_DisableTrigAll:
			s.addRelevantFinding(Finding{Table: s.alteredTable(), Message: "All triggers of " + table + " are disabled."})
		case pg.AlterTableType_AT_DisableTrig, pg.AlterTableType_AT_DisableTrigUser:
			name := "The trigger " + truncateName(c.GetName()) + " of " + table + " is"
			if c.GetName() == "" {
				name = "The triggers of " + table + " are"
			}
			f := Finding{Table: s.alteredTable(), Level: Warning, Why: "Rows that are written meanwhile lack its effects. Foreign keys still apply."}
			if s.enablesTriggerLater(c.GetName()) {
				f.Level = Note
			}
			s.addRelevantFinding(f.withMessage("%s disabled.", name))
		}
	}
}

// enablesTriggerLater reports whether a later statement of the file enables the trigger again.
func (j *judgedStatement) enablesTriggerLater(name string) bool {
	later := listAlterCommands(j.schema, j.file.Script.Statements[j.index:], j.alteredTable())
	return slices.ContainsFunc(later, func(c *pg.AlterTableCmd) bool { // ALL and USER have no name
		return slices.Contains(enablingCommands, c.GetSubtype()) && (c.GetName() == "" || c.GetName() == name)
	})
}

func checkSecretInFile(s *judgedStatement) {
	n := s.Node
	options := slices.Concat(n.GetCreateRoleStmt().GetOptions(), n.GetAlterRoleStmt().GetOptions(), n.GetCreateUserMappingStmt().GetOptions())
	private := script.Statement{Text: secrets.RenameHashColumns(secrets.RemovePublicKeys(s.Text))}
	hasSecret := private.HasSecret()

	var f Finding
	switch {
	case script.FindOption(options, "password").GetArg() != nil:
		f.Message = "The file contains a password."
		f.SaferSQL = "-- remove it, and set it with \\password in psql"
	case hasSecret && !private.HidesOnly(secrets.IsPlaceholder):
		f.Message = "The file contains a secret, such as a key, a token or a password."
		f.SaferSQL = "-- remove it, create a new one where it was used, and store that outside of the repository"
	case hasSecret:
		f.Level = Warning
		f.Message = "The file seems to contain a placeholder for a secret."
		f.Why = "dbbot does not replace it, so the database gets a value that is wrong or easy to guess."
		f.SaferSQL = "-- remove it, and set the real value outside of the migration"
	}
	s.addRelevantFinding(f)
}
