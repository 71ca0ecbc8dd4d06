package script

import (
	"slices"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// StatementKind is a kind of SQL statement. The policy allows or forbids whole kinds, and uses these names.
type StatementKind string

const (
	KindReads  StatementKind = "reads"
	KindRows   StatementKind = "rows"   // INSERT, UPDATE and DELETE: dbbot can undo them
	KindUpkeep StatementKind = "upkeep" // changes neither rows nor anything that the application's code uses
	KindRights StatementKind = "rights"
	KindSchema StatementKind = "schema"
	KindOthers StatementKind = "others" // all the rest, which nobody can undo
)

// kindTags are the command tags of the kinds that the tag alone decides.
var kindTags = map[StatementKind][]string{
	KindReads:  {"SELECT", "SHOW", "EXPLAIN", "VALUES"},
	KindRows:   {"INSERT", "UPDATE", "DELETE"},
	KindUpkeep: {"REINDEX", "VACUUM", "ANALYZE", "ALTER SEQUENCE", "REFRESH MATERIALIZED VIEW"},
	KindRights: {"GRANT", "REVOKE", "GRANT ROLE", "REVOKE ROLE", "ALTER ROLE", "ALTER DEFAULT PRIVILEGES", "CREATE ROLE", "DROP ROLE"},
}

// upkeepCommands are the commands of ALTER TABLE that change nothing for the application.
var upkeepCommands = []pg_query.AlterTableType{
	pg_query.AlterTableType_AT_SetRelOptions, pg_query.AlterTableType_AT_ResetRelOptions,
	pg_query.AlterTableType_AT_SetStatistics, pg_query.AlterTableType_AT_ValidateConstraint,
}

var upkeepFunctions = []string{"setval", "pg_stat_statements_reset", "pg_stat_reset"}

func isUpkeepCommand(c *pg_query.Node) bool {
	return slices.Contains(upkeepCommands, c.GetAlterTableCmd().GetSubtype())
}

func (s Statement) Kind() StatementKind {
	switch n := s.Node.GetNode().(type) {
	case *pg_query.Node_SelectStmt:
		if call := onlySelectedCall(n.SelectStmt); call != nil {
			kind := KindOthers // most functions that people call this way change something on the server
			if slices.Contains(upkeepFunctions, sqltree.UnqualifiedName(call.GetFuncname())) {
				kind = KindUpkeep
			}
			if len(n.SelectStmt.GetFromClause()) == 0 || kind == KindUpkeep { // SELECT setval('…', max(id)) FROM …
				return kind
			}
		}
	case *pg_query.Node_IndexStmt, *pg_query.Node_DropStmt:
		if isConcurrent(s.Node) {
			return KindUpkeep
		}
	case *pg_query.Node_AlterRoleSetStmt, *pg_query.Node_AlterDatabaseSetStmt, *pg_query.Node_AlterExtensionStmt:
		return KindUpkeep
	case *pg_query.Node_AlterTableStmt:
		hasOtherCommand := slices.ContainsFunc(n.AlterTableStmt.GetCmds(), func(c *pg_query.Node) bool { return !isUpkeepCommand(c) })
		if !hasOtherCommand {
			return KindUpkeep
		}
	}
	for kind, tags := range kindTags {
		if slices.Contains(tags, s.Tag) {
			return kind
		}
	}
	verb, object, _ := strings.Cut(s.Tag, " ")
	changesObject := slices.Contains([]string{"CREATE", "ALTER", "DROP", "COMMENT"}, verb)
	if changesObject && !slices.Contains([]string{"DATABASE", "TABLESPACE", "SYSTEM"}, object) {
		return KindSchema
	}
	return KindOthers
}

// onlySelectedCall returns the function call if a SELECT selects nothing else, or nil.
func onlySelectedCall(s *pg_query.SelectStmt) *pg_query.FuncCall {
	targets := s.GetTargetList()
	if len(targets) != 1 {
		return nil
	}
	return targets[0].GetResTarget().GetVal().GetFuncCall()
}

// forbidsTransaction reports whether PostgreSQL refuses the statement inside a transaction (PreventInTransactionBlock), as far
// as the statement itself shows this.
func forbidsTransaction(n *pg_query.Node) bool {
	switch s := n.GetNode().(type) {
	case *pg_query.Node_IndexStmt, *pg_query.Node_DropStmt, *pg_query.Node_AlterTableStmt:
		return isConcurrent(n)
	case *pg_query.Node_ReindexStmt:
		kind := s.ReindexStmt.GetKind()
		return isConcurrent(n) || kind == pg_query.ReindexObjectType_REINDEX_OBJECT_SCHEMA ||
			kind == pg_query.ReindexObjectType_REINDEX_OBJECT_SYSTEM || kind == pg_query.ReindexObjectType_REINDEX_OBJECT_DATABASE
	case *pg_query.Node_VacuumStmt:
		return s.VacuumStmt.GetIsVacuumcmd()
	case *pg_query.Node_ClusterStmt:
		return s.ClusterStmt.GetRelation() == nil
	case *pg_query.Node_AlterDatabaseStmt:
		return HasOption(s.AlterDatabaseStmt.GetOptions(), "tablespace")
	case *pg_query.Node_CreateSubscriptionStmt:
		options := s.CreateSubscriptionStmt.GetOptions()
		connects := IsOptionOn(options, "connect", OnByDefault)
		return IsOptionOn(options, "create_slot", connects)
	case *pg_query.Node_AlterSubscriptionStmt:
		return refreshesSubscription(s.AlterSubscriptionStmt)
	case *pg_query.Node_DoStmt:
		// A block that commits cannot run in a transaction. A match in a string or a comment does no harm: the block then runs
		// on its own.
		body := FindOption(s.DoStmt.GetArgs(), "as").GetArg().GetString_().GetSval()
		return transactionEnd.MatchString(body)
	case *pg_query.Node_DiscardStmt:
		return s.DiscardStmt.GetTarget() == pg_query.DiscardMode_DISCARD_ALL
	case *pg_query.Node_CreatedbStmt, *pg_query.Node_DropdbStmt, *pg_query.Node_AlterSystemStmt,
		*pg_query.Node_CreateTableSpaceStmt, *pg_query.Node_DropTableSpaceStmt, *pg_query.Node_DropSubscriptionStmt:
		return true
	}
	return false
}

// MayCommitInside reports whether the statement is a DO block or a CALL that runs outside a transaction. If it fails,
// the work before its last COMMIT remains.
func (s Statement) MayCommitInside() bool {
	return s.ForbidsTransaction && (s.Node.GetDoStmt() != nil || s.Node.GetCallStmt() != nil)
}

// IsConcurrent reports whether the statement runs CONCURRENTLY. Such a statement waits for every older transaction. If it
// fails, it leaves a part of its work behind.
func (s Statement) IsConcurrent() bool { return isConcurrent(s.Node) }

func isConcurrent(n *pg_query.Node) bool {
	switch s := n.GetNode().(type) {
	case *pg_query.Node_IndexStmt:
		return s.IndexStmt.GetConcurrent()
	case *pg_query.Node_DropStmt:
		return s.DropStmt.GetConcurrent()
	case *pg_query.Node_ReindexStmt:
		return IsOptionOn(s.ReindexStmt.GetParams(), "concurrently", OffByDefault)
	case *pg_query.Node_AlterTableStmt:
		return slices.ContainsFunc(s.AlterTableStmt.GetCmds(), func(c *pg_query.Node) bool {
			isFinalize := c.GetAlterTableCmd().GetSubtype() == pg_query.AlterTableType_AT_DetachPartitionFinalize
			return !isFinalize && c.GetAlterTableCmd().GetDef().GetPartitionCmd().GetConcurrent()
		})
	}
	return false
}

// refreshesSubscription reports whether a change of a subscription fetches its tables. A change of its publications does so by default.
func refreshesSubscription(s *pg_query.AlterSubscriptionStmt) bool {
	switch s.GetKind() {
	case pg_query.AlterSubscriptionType_ALTER_SUBSCRIPTION_REFRESH:
		return true
	case pg_query.AlterSubscriptionType_ALTER_SUBSCRIPTION_SET_PUBLICATION,
		pg_query.AlterSubscriptionType_ALTER_SUBSCRIPTION_ADD_PUBLICATION,
		pg_query.AlterSubscriptionType_ALTER_SUBSCRIPTION_DROP_PUBLICATION:
		return IsOptionOn(s.GetOptions(), "refresh", OnByDefault)
	case pg_query.AlterSubscriptionType_ALTER_SUBSCRIPTION_OPTIONS:
		return HasOption(s.GetOptions(), "failover") || HasOption(s.GetOptions(), "two_phase")
	}
	return false
}

// FindOption returns the option with the name, or nil.
func FindOption(options []*pg_query.Node, name string) *pg_query.DefElem {
	for _, o := range options {
		if d := o.GetDefElem(); strings.EqualFold(d.GetDefname(), name) {
			return d
		}
	}
	return nil
}

func HasOption(options []*pg_query.Node, name string) bool { return FindOption(options, name) != nil }

// Values for the parameter defaultValue of IsOptionOn.
const (
	OnByDefault  = true
	OffByDefault = false
)

// IsOptionOn returns the value of a Boolean option. An option without a value is on. defaultValue applies if the option is missing.
func IsOptionOn(options []*pg_query.Node, name string, defaultValue bool) bool {
	d := FindOption(options, name)
	switch {
	case d == nil:
		return defaultValue
	case d.GetArg() == nil:
		return true
	}
	return isTrue(d.GetArg())
}

// isTrue reports whether PostgreSQL would read the value as true.
func isTrue(n *pg_query.Node) bool {
	word := strings.ToLower(n.GetString_().GetSval())
	if c := n.GetAConst(); c.GetSval() != nil {
		word = strings.ToLower(c.GetSval().GetSval())
	} else if c.GetIval().GetIval() != 0 || c.GetBoolval().GetBoolval() {
		return true
	}
	if n.GetInteger().GetIval() != 0 || n.GetBoolean().GetBoolval() {
		return true
	}
	return word != "" && (strings.HasPrefix("true", word) || strings.HasPrefix("yes", word) || word == "on")
}

var transactionEnd = lazyregexp.New(`(?i)(?:^|[;\s])(?:commit|rollback)(?:\s+and\s+(?:no\s+)?chain)?\s*;`)

// SetsTransactionMode reports whether the statement is SET TRANSACTION or an equal setting. PostgreSQL refuses it after the
// first query of a transaction.
func (s Statement) SetsTransactionMode() bool {
	name := strings.ToLower(s.Node.GetVariableSetStmt().GetName())
	return name == "transaction" || name == "transaction_isolation" || name == "transaction_deferrable"
}

// EndsTransaction reports whether the statement ends a transaction that the file may have begun.
func (s Statement) EndsTransaction() bool {
	return sqltree.IsTransactionBoundary(s.Node) && !sqltree.BeginsTransaction(s.Node)
}

// LeakedSettings returns the settings that the statements leave changed for the rest of the session: those changed by SET
// without LOCAL and not RESET later.
func LeakedSettings(statements []Statement) []string {
	var leaked []string
	for _, s := range statements {
		name, isSet := changedSetting(s.Node)
		if name == "" {
			continue
		}
		leaked = slices.DeleteFunc(leaked, func(l string) bool { return l == name || !isSet && name == allSettings })
		if isSet {
			leaked = append(leaked, name)
		}
	}
	return leaked
}

const allSettings = "all"

// changedSetting returns the setting that a statement changes for the session. isSet is false if the statement resets the
// setting to its default.
func changedSetting(n *pg_query.Node) (name string, isSet bool) {
	if n.GetDiscardStmt().GetTarget() == pg_query.DiscardMode_DISCARD_ALL {
		return allSettings, false
	}
	for _, c := range SetConfigCalls(n) {
		if !c.Local {
			return c.Name, true
		}
	}
	v := n.GetVariableSetStmt()
	name = strings.ToLower(v.GetName())
	switch {
	case v.GetIsLocal(), name == "transaction": // SET TRANSACTION applies only to the current transaction
		return "", false
	case v.GetKind() == pg_query.VariableSetKind_VAR_RESET_ALL:
		return allSettings, false
	}
	return name, v.GetKind() != pg_query.VariableSetKind_VAR_RESET && v.GetKind() != pg_query.VariableSetKind_VAR_SET_DEFAULT
}

// SettingChange is a call of set_config.
type SettingChange struct {
	Name, Value string
	Local       bool // only until the end of the transaction
}

// SetConfigCalls returns the calls in a statement such as SELECT set_config('search_path', 'app', false). pg_dump writes such
// statements.
func SetConfigCalls(n *pg_query.Node) (changes []SettingChange) {
	for _, target := range n.GetSelectStmt().GetTargetList() {
		call := target.GetResTarget().GetVal().GetFuncCall()
		args := call.GetArgs()
		if sqltree.UnqualifiedName(call.GetFuncname()) != "set_config" || len(args) != 3 {
			continue
		}
		changes = append(changes, SettingChange{
			Name:  strings.ToLower(args[0].GetAConst().GetSval().GetSval()),
			Value: args[1].GetAConst().GetSval().GetSval(),
			Local: isTrue(args[2]),
		})
	}
	return changes
}

// OnlyChangesSettings reports whether the statement changes settings of the session and nothing else. When dbbot resumes a file
// in the middle, it runs these statements of the beginning again, since the rest of the file needs the settings.
func (s Statement) OnlyChangesSettings() bool {
	name, _ := changedSetting(s.Node)
	return name != "" && s.Node.GetDiscardStmt() == nil
}
