package history

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// AllTools reads the histories of all known tools. It looks in all schemas of the application, because a migration in
// any of them explains a change. The zero value is for frequent reads of a database without a configured tool.
type AllTools struct {
	Tool  planner.Tool         // the configured one; may be empty
	Table planner.HistoryTable // of that tool; an empty name means its usual table

	// ProviderSchemas are for a restored copy, in which the owners no longer show which schemas are the provider's.
	ProviderSchemas []string

	ReadsNames       bool // of all entries; otherwise only the versions of the tools that store nothing else
	ReadsEarlierSums bool // see toolhistory.Rows
}

// Statements is like Source.Statements.
func (a AllTools) Statements() []string {
	// `format` calls only output functions, whereas a cast can be a user's code.
	const isLockedSQL = `(SELECT to_json(bool_or(format('%s', {column}) IN ('1', 't'))) FROM {table})`
	const accessSQL = `format('%I.%I', nspname, c.relname) AS name,
		CASE WHEN NOT (has_schema_privilege(c.relnamespace, 'USAGE') AND has_table_privilege(c.oid, 'SELECT'))
			OR row_security_active(c.oid) THEN 'denied' END AS obstacle`

	tools := toolhistory.ListTools(string(a.Tool), a.Table)
	providerSchemas := strings.Join(ops.Map(a.ProviderSchemas, ops.QuoteLiteral), ", ")
	return []string{safeSettingsSQL, `WITH found AS MATERIALIZED (
		SELECT DISTINCT ON (c.oid) c.oid, relnamespace, nspname, tool, lock_table, lock_column, ` + accessSQL + `,
			` + a.entrySQL(tools) + ` AS entry, ` + a.isConfiguredSQL(tools) + ` AS is_configured
		FROM ` + toolhistory.FindSQL(tools) + `
			AND (nspname = own_schema OR NOT is_only_in_own_schema AND n.oid IN (` + ownership.SchemasSQL + `))
			AND nspname <> ALL (ARRAY[` + providerSchemas + `]::name[])
		ORDER BY c.oid, place LIMIT ` + strconv.Itoa(toolhistory.MaxTables+1) + `
	), locks AS MATERIALIZED (
		SELECT found.oid, lock_column, ` + accessSQL + `
		FROM found JOIN pg_class c ON c.relname = lock_table::name AND c.relnamespace = found.relnamespace
			JOIN pg_attribute ON attrelid = c.oid AND attname = lock_column::name
		WHERE relkind = 'r'
	)
	SELECT json_strip_nulls(json_build_object('Tables', json_agg(json_build_object(
		'Tool', tool, 'Name', name, 'OID', oid::bigint, 'Rows', ` + readSQL(a.rowsSQL(), "NULL") + `,
		'Entries', CASE WHEN entry IS NOT NULL THEN ` + readSQL(entriesSQL, "entry") + ` END,
		'IsConfigured', is_configured,
		'HasLockTable', oid IN (SELECT oid FROM locks WHERE obstacle IS NULL),
		'IsLocked', (SELECT ` + readSQL(isLockedSQL, "lock_column") + ` FROM locks WHERE locks.oid = found.oid)
	) ORDER BY name)))::text FROM found`}
}

// rowsSQL gives a toolhistory.Rows. A frozen row may be from before a wraparound, and then has a negative age.
func (a AllTools) rowsSQL() string {
	const sumSQL = "sum(hashtextextended(xmin::text, 0))"
	earlierSumsSQL := "NULL"
	if a.ReadsEarlierSums {
		earlierSumsSQL = fmt.Sprintf(`CASE WHEN count(*) <= %d THEN (SELECT json_agg(total) FROM (
			SELECT (%s OVER (ORDER BY age(xmin) >= 0, age(xmin) DESC ROWS UNBOUNDED PRECEDING))::text AS total
			FROM {table}) totals) END`, toolhistory.MaxEntries, sumSQL)
	}
	return `(SELECT json_build_object('Count', count(*), 'Sum', ` + sumSQL + `::text,
		'EarlierSums', ` + earlierSumsSQL + `) FROM {table})`
}

// entriesSQL is NULL if a history has too many rows, or one with a name that no file can have.
var entriesSQL = fmt.Sprintf(`(SELECT CASE WHEN count(*) <= %[1]d AND coalesce(max(length(entry)), 0) <= 1000
		THEN coalesce(json_agg(entry) FILTER (WHERE entry IS NOT NULL), '[]') END
	FROM (SELECT {expression} AS entry FROM (SELECT * FROM {table} LIMIT %[1]d + 1) t) entries)`,
	toolhistory.MaxEntries)

// entrySQL returns an expression with the text of the SQL that names an entry. It is NULL if no names are read.
func (a AllTools) entrySQL(tools []toolhistory.Tool) string {
	var rows []string
	for place, tool := range tools {
		if a.ReadsNames || tool.StoresOnlyVersion {
			columns := ops.QuoteLiteral(tool.EntryColumns)
			rows = append(rows, fmt.Sprintf("(%d, %s, %s)", place, columns, ops.QuoteLiteral(tool.FormatEntrySQL())))
		}
	}

	return `(SELECT sql FROM (VALUES ` + strings.Join(rows, ", ") + `) entry (tool_place, entry_columns, sql)
			WHERE tool_place = place AND ` + toolhistory.HasColumnsSQL("entry_columns") + `)`
}

// isConfiguredSQL returns an expression that is true for a table of the configured tool, and otherwise NULL.
func (a AllTools) isConfiguredSQL(tools []toolhistory.Tool) string {
	hasOtherTable := len(tools) > len(toolhistory.Tools)
	places := []string{"-1"}
	for place, tool := range tools {
		isOfOtherFolder := hasOtherTable && place > 0 && a.Tool != planner.Prisma // Prisma 8 has a second table
		if a.Tool != "" && tool.Setting == string(a.Tool) && !isOfOtherFolder {
			places = append(places, strconv.Itoa(place))
		}
	}
	return "nullif(place IN (" + strings.Join(places, ", ") + "), false)"
}

// Read needs one round trip.
func (a AllTools) Read(ctx context.Context, session Session) (toolhistory.State, error) {
	var answer []byte
	var batch pgx.Batch
	queueValue(&batch, a.Statements(), &answer)
	if err := session.SendBatch(ctx, &batch).Close(); err != nil {
		return toolhistory.State{}, err
	}
	return decodeState(answer)
}

// IsOwnerBetter reports whether the role may not read a history.
func (AllTools) IsOwnerBetter(answer []byte) bool {
	history, err := decodeState(answer)
	return err == nil && slices.ContainsFunc(history.Tables, toolhistory.Table.IsUnread)
}

// DecodeForStatus returns a toolhistory.State.
func (AllTools) DecodeForStatus(answer []byte, _ func(schema, table string) ops.Text) (any, error) {
	return decodeState(answer)
}

func decodeState(answer []byte) (history toolhistory.State, _ error) {
	if err := json.Unmarshal(answer, &history); err != nil {
		return history, fmt.Errorf("the migration histories: %w", err)
	}
	history.OmitExcessNames()
	return history, nil
}
