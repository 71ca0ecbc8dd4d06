package compare

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// PostgREST, Supabase's API, joins two tables by their foreign key. If there are several, it refuses a request that
// names none of them. Its SQL does not show whether a request has named one, so this is only a note.
// Source: https://docs.postgrest.org/en/latest/references/api/resource_embedding.html

// tableLink has the OIDs of two tables, the lower one first.
type tableLink [2]int64

// groupForeignKeys omits those of a table to itself, which are always ambiguous.
func groupForeignKeys(tables []table) map[tableLink][]catalog.Constraint {
	groups := map[tableLink][]catalog.Constraint{}
	for _, t := range tables {
		for _, key := range t.ListConstraints(catalog.ForeignKey) {
			if key.ReferencedOID != t.OID && !key.IsInherited {
				link := newTableLink(t, key)
				groups[link] = append(groups[link], key)
			}
		}
	}
	return groups
}

func newTableLink(child table, key catalog.Constraint) tableLink {
	return tableLink{min(child.OID, key.ReferencedOID), max(child.OID, key.ReferencedOID)}
}

// findAmbiguousEmbeddings finds a second foreign key, in either direction, between tables that the API has joined.
func findAmbiguousEmbeddings(before, after []table, workload Workload) (findings []lint.Finding) {
	oldKeys, newKeys := groupForeignKeys(before), groupForeignKeys(after)
	for _, child := range before {
		for _, key := range child.ListConstraints(catalog.ForeignKey) {
			link := newTableLink(child, key)
			if len(oldKeys[link]) != 1 || len(newKeys[link]) < 2 {
				continue
			}

			parent, isListed := ops.Find(before, func(t table) bool { return t.OID == key.ReferencedOID })
			joinsThem := func(s RecordedStatement) bool { return isEmbedding(s.Text, child, parent, key) }
			if isListed && slices.ContainsFunc(workload.Statements, joinsThem) {
				findings = append(findings, describeAmbiguity(child, parent, key))
			}
		}
	}
	return findings
}

// isEmbedding relies on PostgREST's way to write names: quoted, and after their schema or table.
func isEmbedding(statement string, child, parent table, key catalog.Constraint) bool {
	namesTable := func(t table) bool {
		return strings.Contains(statement, connect.QuoteIdent(t.Schema)+"."+connect.QuoteIdent(t.Name))
	}
	usesKey := strings.Contains(statement, "."+connect.QuoteIdent(key.Columns[0]))
	return strings.Contains(statement, "pgrst_source") && namesTable(child) && namesTable(parent) && usesKey
}

func describeAmbiguity(child, parent table, key catalog.Constraint) lint.Finding {
	const format = "API requests that join %s and %s may fail with PGRST201: the tables get a second foreign key."
	example := ops.PrintableName(parent.Name) + "!" + ops.PrintableName(key.Name) + "(*)"
	return lint.Finding{
		Rule: lint.AmbiguousEmbeddingRule, Level: lint.Note, Table: string(child.Key),
		Message: fmt.Sprintf(format, child.Key, parent.Key),
		Why:     "First release code that names the key, as in " + example + ".",
	}
}
