package ownership

import (
	"strings"

	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// The objects that dbbot keeps in databases.
const (
	StateSchema     = "dbbot"            // requests, the audit log and the queue
	RecordSchema    = "dbbot_migrations" // what dbbot has run in this database
	LogSchema       = "dbbot_log"        // gives access to the server's log
	UndoTablePrefix = "kept_"            // of the tables in RecordSchema that keep old rows for a week
)

// TemporaryPrefix begins the names of the triggers, columns, indexes and constraints that dbbot adds to the
// application's tables while it saves or returns their values. They are no part of the schema.
const TemporaryPrefix = "dbbot_undo_"

// FallbackTable is dbbot's record if it cannot create its schema.
const FallbackTable = toolhistory.FallbackTable

// UndoTablesPattern is the pattern with which pg_dump omits the tables with old rows.
const UndoTablesPattern = RecordSchema + "." + UndoTablePrefix + "*"

// IsRecordOfDbbot reports whether dbbot records in the table what it has run.
func IsRecordOfDbbot(schema, name string) bool {
	return schema == RecordSchema || name == FallbackTable
}

// IsOnlyInOlderBackups is true for dbbot's tables with old rows, and for those of its former queue.
func IsOnlyInOlderBackups(schema, name string) bool {
	isUndoTable := schema == RecordSchema && strings.HasPrefix(name, UndoTablePrefix)
	isQueueTable := schema == StateSchema && strings.HasPrefix(name, "river_")
	return isUndoTable || isQueueTable
}
