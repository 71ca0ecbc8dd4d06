package history

import (
	"fmt"

	"github.com/dbbot/dbbot/ops"
)

// A crash empties dbbot's record if that is unlogged. So its comment then has a copy of the steps whose loss would let
// something run again. A comment is logged, but not published.

// RecordCopyPrefix begins that comment, and has the version of its format. A JSON array of rows follows.
const RecordCopyPrefix = "dbbot's copy of steps, version 1: "

// LostStepsSQL returns a query for the copied steps. It has rows only if the record has lost its own. It takes the
// table as a FROM item, and its OID.
func LostStepsSQL(tableSQL, oidSQL string) string {
	const lostSQL = `SELECT copied.* FROM pg_catalog.pg_description,
		pg_catalog.jsonb_to_recordset(CASE WHEN pg_catalog.starts_with(description, %[3]s)
			THEN pg_catalog.substr(description, pg_catalog.length(%[3]s) + 1)::pg_catalog.jsonb END)
		copied (request bigint, asked timestamptz, step integer, name text, sum text, down boolean, from_version text,
			to_version text, statements integer, done integer, whole boolean, started timestamptz, finished timestamptz,
			mark bigint, objects jsonb, alias text, history text)
		WHERE objoid = %[2]s AND classoid = 'pg_catalog.pg_class'::pg_catalog.regclass AND objsubid = 0
			AND NOT EXISTS (SELECT FROM %[1]s WHERE request <> 0)`
	return fmt.Sprintf(lostSQL, tableSQL, oidSQL, ops.QuoteLiteral(RecordCopyPrefix))
}
