package databases

import "github.com/dbbot/dbbot/ops"

// The topics of the sections that package postgres does not judge.
var (
	extensionsTopic     = ops.Topic{ID: "extensions", Title: "Extensions"}
	missingIndexTopic   = ops.Topic{ID: "missing_index", Title: "Missing index"}
	progressTopic       = ops.Topic{ID: "progress", Title: "Progress"}
	sessionsTopic       = ops.Topic{ID: "sessions", Title: "Sessions"}
	statementsTopic     = ops.Topic{ID: "statements", Title: "Statements"}
	tableTopic          = ops.Topic{ID: "table", Title: "Table"}
	tablesTopic         = ops.Topic{ID: "tables", Title: "Tables"}
	TemporaryFilesTopic = ops.Topic{ID: "temporary_files", Title: "Temporary files now"}
	wholeSizeTopic      = ops.Topic{ID: "size", Title: "Whole size"}
)
