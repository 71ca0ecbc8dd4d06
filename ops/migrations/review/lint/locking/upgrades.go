package locking

import (
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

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
	upgrades, modes := map[int][]string{}, map[string]string{}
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
