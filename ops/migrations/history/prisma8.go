package history

import (
	"encoding/json"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// The configuration does not say which version of Prisma a team uses. So dbbot reads the tables of Prisma 8 together
// with the older one, and the folder decides which of them count.

var prisma8MarkerFormat = format{
	Columns: []string{"space", "core_hash"},
	RowsSQL: `(SELECT json_agg(json_build_object('Space', space, 'Contract', core_hash)) FROM {table})`,
}

var prisma8PoliciesFormat = format{Columns: []string{"policies"}, RowsSQL: `(SELECT json_agg(policies) FROM {table})`}

var candidatePoliciesFormat = format{
	Columns: []string{"space", "meta"},
	RowsSQL: `(SELECT json_agg(meta::jsonb -> 'policies') FROM {table} WHERE space = 'app')`,
}

var prisma8LedgerFormat = format{
	Columns: []string{
		"id", "created_at", "space", "migration_name", "migration_hash", "origin_core_hash", "destination_core_hash",
	},
	RowsSQL: `(SELECT json_agg(json_build_object('Name', migration_name, 'Hash', migration_hash,
		'From', origin_core_hash,
		'To', destination_core_hash, 'At', created_at,
		'IsBeforeUpgrade', id < (SELECT min(id) FROM {table} WHERE space = '_prisma')) ORDER BY id) FROM {table} WHERE space = 'app')`,
}

// prisma8AnswerSQL returns an expression with the JSON of the type prisma8Answer.
func (s Source) prisma8AnswerSQL() string {
	if s.Tool != planner.Prisma {
		return "NULL"
	}

	const isOfPrisma8SQL = "c.oid IN (SELECT oid FROM prisma8)"
	markers := search{"markers", "signatures", prisma8MarkerFormat, isOfPrisma8SQL}
	candidateMarkers := search{"candidate's markers", "marker", prisma8MarkerFormat, isOfPrisma8SQL}
	policies := search{"policies", "config", prisma8PoliciesFormat, isOfPrisma8SQL}
	candidatePolicies := search{"candidate's policies", "marker", candidatePoliciesFormat, isOfPrisma8SQL}
	ledgers := search{"ledgers", "ledger", prisma8LedgerFormat, isOfPrisma8SQL}

	read := func(s search) string {
		return readTablesSQL(s.format, "SELECT * FROM prisma8_located WHERE label = "+ops.QuoteLiteral(s.label), "NULL")
	}
	return `(WITH prisma8 AS MATERIALIZED (` + toolhistory.Prisma8TablesSQL + `),
	prisma8_located AS MATERIALIZED (` + findSQL(markers, candidateMarkers, policies, candidatePolicies, ledgers) + `)
	SELECT json_build_object(
		'Tables', (SELECT json_object_agg(nspname || '.' || relname, ARRAY(
			SELECT attname FROM pg_attribute WHERE attrelid = prisma8.oid AND attnum > 0 AND NOT attisdropped ORDER BY attname)) FROM prisma8),
		'Markers', coalesce(` + read(markers) + `, ` + read(candidateMarkers) + `),
		'Policies', coalesce(` + read(policies) + `, ` + read(candidatePolicies) + `),
		'Ledgers', ` + read(ledgers) + `))`
}

type prisma8Answer struct {
	Tables   map[string][]string
	Markers  []foundTable[planner.Prisma8Marker]
	Policies []foundTable[json.RawMessage]
	Ledgers  []foundTable[planner.Prisma8LedgerRow]
}

func (p prisma8Answer) toHistory() planner.Prisma8History {
	h := planner.Prisma8History{Tables: p.Tables, Markers: joinRows(p.Markers), Ledger: joinRows(p.Ledgers)}
	if policies := joinRows(p.Policies); len(policies) > 0 {
		h.Policies = policies[0]
	}

	recordUnreadTables(&h, p.Markers)
	recordUnreadTables(&h, p.Policies)
	recordUnreadTables(&h, p.Ledgers)
	return h
}

func recordUnreadTables[Row any](h *planner.Prisma8History, tables []foundTable[Row]) {
	for _, table := range ops.Filter(tables, foundTable[Row].isUnread) {
		h.IsUnreadable = true
		if table.Obstacle != Foreign {
			h.DeniedSchema = table.Schema
		}
	}
}
