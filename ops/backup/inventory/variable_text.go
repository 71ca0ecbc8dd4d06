package inventory

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// variableTextSQL lists the output functions that depend on no setting, or only on those that pg_dump sets. All other
// types count as variable, also those of extensions. A domain has the output function of its base type.
const variableTextSQL = `SELECT DISTINCT c.oid
	FROM pg_class c
	JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
	JOIN pg_type t ON t.oid = a.atttypid
	LEFT JOIN pg_type element ON element.oid = t.typelem AND t.typoutput = 'array_out'::regproc
	WHERE c.relkind = 'r' AND c.oid >= 16384 AND coalesce(element.typoutput, t.typoutput) <> ALL ('{
		boolout, int2out, int4out, int8out, numeric_out, float4out, float8out,
		textout, varcharout, bpcharout, enum_out, json_out, jsonb_out, uuid_out, inet_out,
		date_out, time_out, timestamp_out, interval_out}'::regproc[])`

// FindTablesWithVariableText returns the OIDs of tables whose text in an archive can depend on the settings with which
// the session of pg_dump has started, such as the time zone. The search path of tx must be safe.
func FindTablesWithVariableText(ctx context.Context, tx pgx.Tx) (map[uint32]bool, error) {
	rows, err := tx.Query(ctx, variableTextSQL, pgx.QueryExecModeExec)
	if err != nil {
		return nil, err
	}

	tables := map[uint32]bool{}
	var oid uint32
	_, err = pgx.ForEachRow(rows, []any{&oid}, func() error {
		tables[oid] = true
		return nil
	})
	return tables, err
}
