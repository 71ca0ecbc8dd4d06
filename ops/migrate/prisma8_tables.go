package migrate

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// This file has the only layout of Prisma 8's history that dbbot writes: that of the release candidate 8.0.0-rc.36. Tests
// compare it with that version's command line. Add another layout only together with such tests.

const prisma8Schema = "prisma_contract"

// prisma8Layout has the columns of each table, as Prisma defines them.
var prisma8Layout = map[string][]string{
	prisma8Schema + ".marker": {
		"space text NOT NULL PRIMARY KEY DEFAULT 'app'", "core_hash text NOT NULL", "profile_hash text NOT NULL", "contract_json jsonb",
		"canonical_version integer", "updated_at timestamptz NOT NULL DEFAULT pg_catalog.now()", "app_tag text",
		"meta jsonb NOT NULL DEFAULT '{}'", "invariants text[] NOT NULL DEFAULT '{}'",
	},
	prisma8Schema + ".ledger": {
		"id bigserial PRIMARY KEY", "created_at timestamptz NOT NULL DEFAULT pg_catalog.now()", "space text NOT NULL",
		"migration_name text NOT NULL", "migration_hash text NOT NULL", "origin_core_hash text", "origin_profile_hash text",
		"destination_core_hash text NOT NULL", "destination_profile_hash text", "operations jsonb NOT NULL",
	},
	prisma8Schema + ".contract": {
		"core_hash text PRIMARY KEY", "created_at timestamptz NOT NULL DEFAULT pg_catalog.now()", "contract_json jsonb NOT NULL",
	},
}

// Prisma8Tables returns the tables that a migration of Prisma 8 writes, or creates if they are missing.
func Prisma8Tables() (schema string, qualifiedNames []string) {
	return prisma8Schema, slices.Sorted(maps.Keys(prisma8Layout))
}

// findTableOfOtherLayout returns "" if all tables are those of prisma8Layout.
func (p Prisma8History) findTableOfOtherLayout() string {
	for _, table := range slices.Sorted(maps.Keys(p.Tables)) {
		columns := ops.Map(prisma8Layout[table], func(definition string) string { return strings.Fields(definition)[0] })
		slices.Sort(columns)
		if !slices.Equal(columns, p.Tables[table]) {
			return table
		}
	}
	return ""
}

// hasUnknownTable reports whether a table might be a ledger under another name. Prisma's notes on 8.0.1 name signatures and config.
func (p Prisma8History) hasUnknownTable() bool {
	for table := range p.Tables {
		name := table[strings.LastIndexByte(table, '.')+1:]
		if !slices.Contains([]string{"marker", "ledger", "contract", "signatures", "config"}, name) {
			return true
		}
	}
	return false
}

// prisma8LockKey is the value of prisma8LockSQL's hashtext.
const prisma8LockKey int64 = -1828346238

const prisma8LockSQL = "SELECT pg_catalog.pg_advisory_xact_lock(pg_catalog.hashtext('prisma_8.contract.marker'))"

// CreateTableSQL creates only what is missing, because IF NOT EXISTS needs the privilege to create in any case.
func (prisma8) CreateTableSQL(_, _ string) string {
	sql := "IF pg_catalog.to_regnamespace('" + prisma8Schema + "') IS NULL THEN CREATE SCHEMA " + prisma8Schema + "; END IF;\n"
	_, tables := Prisma8Tables()
	for _, table := range tables {
		sql += "IF pg_catalog.to_regclass('" + table + "') IS NULL THEN CREATE TABLE " + table +
			" (" + strings.Join(prisma8Layout[table], ", ") + "); END IF;\n"
	}
	return "DO $$ BEGIN\n" + sql + "END $$;\n"
}

func (prisma8) StartCheck(s HistoryStep) HistoryStatement {
	const markerSQL = "SELECT FROM " + prisma8Schema + ".marker WHERE space = 'app'"
	if from := s.Migration.prisma8.From; from != emptyContract {
		return HistoryStatement{SQL: markerSQL + " AND core_hash = $1 FOR UPDATE", Args: []any{from}, Rows: OneRow}
	}
	return HistoryStatement{SQL: markerSQL + " AND core_hash <> $1", Args: []any{emptyContract}, Rows: NoRow}
}

// Start sets `lc_monetary`, because Prisma writes literals of the type money for that locale.
func (prisma8) Start(HistoryStep) []HistoryStatement {
	return []HistoryStatement{{SQL: prisma8LockSQL}, {SQL: "SET LOCAL lc_monetary = 'C'"}}
}

func (prisma8) End(s HistoryStep) []HistoryStatement {
	m := s.Migration.prisma8
	return []HistoryStatement{
		{
			SQL:  "INSERT INTO " + prisma8Schema + ".contract (core_hash, contract_json) VALUES ($1, $2::text::jsonb) ON CONFLICT DO NOTHING",
			Args: []any{m.To, string(m.contractJSON)},
		},
		{
			SQL: "INSERT INTO " + prisma8Schema + `.marker AS old (space, core_hash, profile_hash, invariants)
				VALUES ('app', $1, coalesce(nullif($2, ''), $3::text::jsonb ->> 'profileHash'), coalesce($4::text[], '{}'))
				ON CONFLICT (space) DO UPDATE SET core_hash = $1, profile_hash = excluded.profile_hash, updated_at = pg_catalog.now(),
					invariants = ARRAY(SELECT DISTINCT name COLLATE "C" FROM pg_catalog.unnest(old.invariants || excluded.invariants) name ORDER BY 1)
				WHERE old.core_hash = $5`,
			Args: []any{m.To, m.profileHash, string(m.contractJSON), slices.Sorted(slices.Values(m.ProvidedInvariants)), m.From},
			Rows: OneRow,
		},
		{
			SQL: "INSERT INTO " + prisma8Schema + `.ledger (space, migration_name, migration_hash, origin_core_hash, destination_core_hash, operations)
				VALUES ('app', $1, $2, $3, $4, $5::text::jsonb)`,
			Args: []any{s.Migration.Name, m.MigrationHash, m.From, m.To, formatLedgerOperations(s)},
		},
	}
}

func formatLedgerOperations(s HistoryStep) string {
	var records []string
	for i, o := range s.File().Operations {
		record := o.source
		if slices.Contains(s.SkippedOperations, i) {
			record = formatSkippedOperation(o)
		}
		records = append(records, string(record))
	}
	return "[" + strings.Join(records, ",") + "]"
}

// formatSkippedOperation returns what Prisma records of an operation whose postchecks held before it ran.
func formatSkippedOperation(o Operation) []byte {
	var source map[string]any
	_ = json.Unmarshal(o.source, &source) // it was decoded before

	meta := map[string]any{}
	if ownMeta, hasMeta := source["meta"].(map[string]any); hasMeta {
		meta = ownMeta
	}
	meta["runner"] = map[string]any{"skipped": true, "reason": "postcheck_pre_satisfied"}

	record := map[string]any{"precheck": []any{}, "execute": []any{}, "meta": meta}
	for _, key := range []string{"id", "label", "summary", "operationClass", "target", "postcheck"} {
		if value, exists := source[key]; exists {
			record[key] = value
		}
	}
	return []byte(formatCanonicalJSON(record))
}
