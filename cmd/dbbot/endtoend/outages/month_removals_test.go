package outages

import (
	"slices"
	"strings"

	"pgregory.net/rapid"
)

// removal is a change that keeps all names of tables and their columns, and still breaks older code. In its SQL, {name}
// stands for a spare relation.
type removal struct{ createSQL, removeSQL, useSQL string }

var removals = []removal{
	{
		createSQL: "CREATE TABLE {name} (id serial PRIMARY KEY, code int CONSTRAINT {name}_key UNIQUE);",
		removeSQL: "ALTER TABLE {name} DROP CONSTRAINT {name}_key;",
		useSQL:    "INSERT INTO {name} (code) VALUES (1) ON CONFLICT (code) DO NOTHING;",
	},
	{
		createSQL: "CREATE TABLE {name} (id serial PRIMARY KEY, code int NOT NULL DEFAULT 1);",
		removeSQL: "ALTER TABLE {name} ALTER code DROP DEFAULT;",
		useSQL:    "INSERT INTO {name} DEFAULT VALUES;",
	},
	{
		createSQL: "CREATE VIEW {name} AS SELECT 1 AS id, 2 AS code;",
		removeSQL: "DROP VIEW {name};\nCREATE VIEW {name} AS SELECT 1 AS id;",
		useSQL:    "SELECT code FROM {name};",
	},
}

// spareRelationCount allows each removal twice. The numbers of these relations follow those of the spare columns.
const spareRelationCount = 6

// findRemoval returns the SQL for a spare relation.
func findRemoval(spare int) removal {
	fillIn := strings.NewReplacer("{name}", formatSpareName(spare)).Replace
	r := removals[(spare-spareColumnCount)%len(removals)]
	return removal{createSQL: fillIn(r.createSQL), removeSQL: fillIn(r.removeSQL), useSQL: fillIn(r.useSQL)}
}

func listSpareRelations(omitted []int) (spares []int) {
	for spare := spareColumnCount; spare < spareColumnCount+spareRelationCount; spare++ {
		if !slices.Contains(omitted, spare) {
			spares = append(spares, spare)
		}
	}
	return spares
}

// listRemovals returns the spare relations that files change.
func listRemovals(files []monthFile) (spares []int) {
	for _, file := range files {
		if file.kind == removingFile {
			spares = append(spares, file.spare)
		}
	}
	return spares
}

func (m monthModel) canMergeRemoval() bool {
	return m.canMerge() && m.removalCount < spareRelationCount
}

func (m *monthModel) mergeRemoval(t *rapid.T) {
	mergeFile(removingFile)(m, t)
	m.pending[len(m.pending)-1].spare = spareColumnCount + m.removalCount
	m.removalCount++
}
