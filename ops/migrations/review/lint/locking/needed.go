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
