package locking

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/lockwait"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// ListLocks returns the locks that a file certainly needs, by the names in its text. A missing lock only costs a short
// attempt, but a wrong one would make the file wait without a reason.
func ListLocks(s script.Script) (locks []lockwait.Lock) {
	facts := schema.Facts{SearchPath: []string{unnamedSchema}}
	hasOwnSearchPath := false
	listed := map[lockwait.Lock]bool{}
	for n, statement := range s.Statements {
		hasOwnSearchPath = hasOwnSearchPath || changesSearchPath(statement)
		if statement.IsConcurrent() || mayTakeNoLock(statement.Node) { // nobody queues behind CONCURRENTLY
			continue
		}
		if s.Mode != script.InTransaction {
			clear(listed)
		}

		for _, predicted := range Predict(statement, facts) {
			schemaName, name := splitWrittenName(predicted.Relation)
			lock := lockwait.Lock{Relation: sqltree.TableSQL(schemaName, name), Mode: predicted.Mode}
			if listed[lock] || (schemaName == "" && hasOwnSearchPath) {
				continue
			}
			listed[lock] = true
			lock.Statement = n
			locks = append(locks, lock)
		}
	}
	return locks
}

func changesSearchPath(s script.Statement) bool {
	isSearchPath := func(change script.SettingChange) bool { return change.Name == "search_path" }
	isSet := s.Node.GetVariableSetStmt().GetName() == "search_path"
	return isSet || slices.ContainsFunc(script.SetConfigCalls(s.Node), isSearchPath)
}

// mayTakeNoLock reports whether a statement locks its table only if another object exists, or does not exist.
func mayTakeNoLock(statement *pg.Node) bool {
	partsOfTable := []pg.ObjectType{
		pg.ObjectType_OBJECT_TRIGGER, pg.ObjectType_OBJECT_RULE, pg.ObjectType_OBJECT_POLICY,
	}
	drop := statement.GetDropStmt()
	dropsPartIfExists := drop.GetMissingOk() && slices.Contains(partsOfTable, drop.GetRemoveType())
	return dropsPartIfExists || statement.GetCreateStmt().GetIfNotExists()
}

// unnamedSchema stands for the schema of a name that has none, which only the server can resolve.
const unnamedSchema = "\x00"

// splitWrittenName returns an empty schema for a name that has none.
func splitWrittenName(key string) (schemaName, name string) {
	schemaName, name = schema.SplitKey(key)
	if schemaName == unnamedSchema {
		return "", name
	}
	return schemaName, name
}

// FindUpgrades returns, by the index of a statement, the quoted names of the tables whose lock it strengthens from
// blocking writes to blocking reads.
func FindUpgrades(s script.Script) map[int][]string {
	upgrades := map[int][]string{}
	modes := map[string]string{}
	facts := schema.Facts{SearchPath: []string{unnamedSchema}}
	for n, statement := range s.Statements {
		followsCommit := n > 0 && s.Statements[n-1].IsFollowedByCommit
		if s.Mode == script.OneByOne || followsCommit || statement.EndsTransaction() {
			clear(modes)
		}
		if statement.Node.GetDropStmt().GetMissingOk() { // it may take no lock
			continue
		}

		for _, lock := range Predict(statement, facts) {
			schemaName, name := splitWrittenName(lock.Relation)
			held := Lock{Mode: modes[name]}
			if held.BlocksWrites() && !held.BlocksReads() && lock.BlocksReads() {
				upgrades[n] = append(upgrades[n], sqltree.TableSQL(schemaName, name))
			}
			modes[name] = StrongerMode(held.Mode, lock.Mode)
		}
	}
	return upgrades
}
