package planner

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// This file has the two layouts of Prisma 8's history that dbbot writes: those of 8.0.1 and of the release candidate
// 8.0.0-rc.36. Tests compare each with that version's runner. Add another layout only together with such tests.

// Prisma8Layout says where a version of Prisma 8 keeps its history.
type Prisma8Layout struct {
	Schema             string
	IsCandidate        bool // only then does dbbot create missing tables
	marker, timeColumn string
}

const (
	candidateSchema = toolhistory.Prisma8CandidateSchema
	// Prisma migrates its own tables in prisma8OwnSpace. They have the layout of 8.0.1 while it is at prisma8OwnContract.
	prisma8OwnSpace    = "_prisma"
	prisma8OwnContract = "a09d73074364119375be59dce815cc2d47ce9c1789ea2fd977d20c6f51735307"
	prisma8FileFormat  = 1.0
)

var (
	finalLayout     = Prisma8Layout{Schema: "prisma", marker: "prisma.signatures", timeColumn: "signed_at"}
	candidateLayout = Prisma8Layout{Schema: candidateSchema, IsCandidate: true, marker: candidateSchema + ".marker", timeColumn: "updated_at"}
)

// Prisma8Layout follows from the files. Status.checkPrisma8Layout ensures that the database has the same.
func (m Migration) Prisma8Layout() Prisma8Layout {
	if m.prisma8.FormatVersion == nil {
		return candidateLayout
	}
	return finalLayout
}

// WrittenTables returns qualified names.
func (p Prisma8Layout) WrittenTables() []string {
	return []string{p.Schema + ".contract", p.Schema + ".ledger", p.marker}
}

// candidateColumns has the columns of each table, because the release candidate does not sign its tables.
var candidateColumns = map[string][]string{
	candidateSchema + ".marker": {
		"space text NOT NULL PRIMARY KEY DEFAULT 'app'", "core_hash text NOT NULL", "profile_hash text NOT NULL", "contract_json jsonb",
		"canonical_version integer", "updated_at timestamptz NOT NULL DEFAULT pg_catalog.now()", "app_tag text",
		"meta jsonb NOT NULL DEFAULT '{}'", "invariants text[] NOT NULL DEFAULT '{}'",
	},
	candidateSchema + ".ledger": {
		"id bigserial PRIMARY KEY", "created_at timestamptz NOT NULL DEFAULT pg_catalog.now()", "space text NOT NULL",
		"migration_name text NOT NULL", "migration_hash text NOT NULL", "origin_core_hash text", "origin_profile_hash text",
		"destination_core_hash text NOT NULL", "destination_profile_hash text", "operations jsonb NOT NULL",
	},
	candidateSchema + ".contract": {
		"core_hash text PRIMARY KEY", "created_at timestamptz NOT NULL DEFAULT pg_catalog.now()", "contract_json jsonb NOT NULL",
	},
}

// hasFinalLayout is false if a release candidate has begun a second history.
func (p Prisma8History) hasFinalLayout() bool {
	tables := []string{"prisma.config", "prisma.contract", "prisma.ledger", finalLayout.marker}
	return p.findMarker(prisma8OwnSpace).Contract == prisma8OwnContract && slices.Equal(slices.Sorted(maps.Keys(p.Tables)), tables)
}

// findTableOfOtherLayout returns "" if dbbot knows the layout of all tables.
func (p Prisma8History) findTableOfOtherLayout() string {
	if p.hasFinalLayout() {
		return ""
	}

	for _, table := range slices.Backward(slices.Sorted(maps.Keys(p.Tables))) {
		columns := ops.Map(candidateColumns[table], func(definition string) string { return strings.Fields(definition)[0] })
		slices.Sort(columns)
		if !slices.Equal(columns, p.Tables[table]) {
			return table
		}
	}
	return ""
}

// hasUnknownTable reports whether a table might be a ledger under another name.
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

// CreateTableSQL creates only missing tables of the candidate, because IF NOT EXISTS needs the privilege to create in any case.
func (prisma8) CreateTableSQL(_, _ string) string {
	sql := "IF pg_catalog.to_regnamespace('" + candidateSchema + "') IS NULL THEN CREATE SCHEMA " + candidateSchema + "; END IF;\n"
	for _, table := range candidateLayout.WrittenTables() {
		sql += "IF pg_catalog.to_regclass('" + table + "') IS NULL THEN CREATE TABLE " + table +
			" (" + strings.Join(candidateColumns[table], ", ") + "); END IF;\n"
	}
	return "DO $$ BEGIN\n" + sql + "END $$;\n"
}

func (prisma8) StartCheck(s HistoryStep) HistoryStatement {
	markerSQL := "SELECT FROM " + s.Migration.Prisma8Layout().marker + " WHERE space = 'app'"
	from := s.Migration.prisma8.From
	if s.Down {
		from = s.Migration.prisma8.To
	}
	if from != emptyContract {
		return HistoryStatement{SQL: markerSQL + " AND core_hash = $1 FOR UPDATE", Args: []any{from}, Rows: OneRow}
	}
	return HistoryStatement{SQL: markerSQL + " AND core_hash <> $1", Args: []any{emptyContract}, Rows: NoRow}
}

// Prisma8SettingsSQL sets the locale for which Prisma writes literals of the type money.
const Prisma8SettingsSQL = "SET LOCAL lc_monetary = 'C'"

func (prisma8) Start(HistoryStep) []HistoryStatement {
	return []HistoryStatement{{SQL: prisma8LockSQL}, {SQL: Prisma8SettingsSQL}}
}

// End stores no contract if earlier migrations have stored none, because the project then has
// `ledgerContracts: false`. If no file gives the profile, it stays.
func (prisma8) End(s HistoryStep) []HistoryStatement {
	if s.Down {
		return buildPrisma8UndoEnd(s.Migration)
	}

	m, layout := s.Migration.prisma8, s.Migration.Prisma8Layout()
	const profileSQL = "nullif($2, ''), nullif($3, '')::jsonb ->> 'profileHash'"
	return []HistoryStatement{
		{
			SQL: "INSERT INTO " + layout.Schema + `.contract (core_hash, contract_json) SELECT $1, nullif($2, '')::jsonb
				WHERE $2 <> '' AND ($3 OR EXISTS (SELECT FROM ` + layout.Schema + `.contract)
					OR NOT EXISTS (SELECT FROM ` + layout.Schema + `.ledger WHERE space = 'app'))
				ON CONFLICT DO NOTHING`,
			Args: []any{m.To, string(m.contractJSON), layout.IsCandidate},
		},
		{
			SQL: "INSERT INTO " + layout.marker + ` AS old (space, core_hash, profile_hash, invariants)
				VALUES ('app', $1, coalesce(` + profileSQL + `, $1), coalesce($4::text[], '{}'))
				ON CONFLICT (space) DO UPDATE SET core_hash = $1, ` + layout.timeColumn + ` = pg_catalog.now(),
					profile_hash = coalesce(` + profileSQL + `, old.profile_hash),
					invariants = ARRAY(SELECT DISTINCT name COLLATE "C" FROM pg_catalog.unnest(old.invariants || excluded.invariants) name ORDER BY 1)
				WHERE old.core_hash = $5`,
			Args: []any{m.To, m.profileHash, string(m.contractJSON), slices.Sorted(slices.Values(m.ProvidedInvariants)), m.From},
			Rows: OneRow,
		},
		{
			SQL: "INSERT INTO " + layout.Schema + `.ledger (space, migration_name, migration_hash, origin_core_hash, destination_core_hash, operations)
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
