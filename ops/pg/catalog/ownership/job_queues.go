package ownership

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// queueSchema is the default schema of a queue of jobs, messages or requests.
type queueSchema struct {
	name string
	// versionTable is where a library records the upgrades of its schema. It is empty for an extension, whose
	// objects RelationsSQL omits. An application's schema with such a name keeps its checks for drift and losses.
	versionTable string
}

var queueSchemas = []queueSchema{
	{name: "pgboss", versionTable: "version"},
	{name: "graphile_worker", versionTable: "migrations"},
	{name: QueueSchema},
	{name: CronSchema},
	{name: "net"},
}

func (q queueSchema) isOfLibrary() bool { return q.versionTable != "" }

// JobQueueSchemaNamesSQL lists the schemas that the libraries of job queues create, upgrade and empty by themselves.
func JobQueueSchemaNamesSQL() string {
	libraries := ops.Filter(queueSchemas, queueSchema.isOfLibrary)
	names := ops.Map(libraries, func(q queueSchema) string { return ops.QuoteLiteral(q.name) })
	return strings.Join(names, ", ")
}

// IsQueueStatementSQL is the condition that the column query has a statement of a queue. Queues in other schemas are
// known by SKIP LOCKED, with which their workers fetch jobs.
func IsQueueStatementSQL() string {
	names := ops.Map(queueSchemas, func(q queueSchema) string { return q.name })
	return `query ~* '\m(` + strings.Join(names, "|") + `)"?[.]|\mskip\s+locked\M'`
}

// FindJobQueueVersionTable takes a schema of JobQueueSchemaNamesSQL, and returns the table that all versions of its
// library have, with the schema. It returns false for another schema.
func FindJobQueueVersionTable(schema string) (table string, isFound bool) {
	queue, isFound := ops.Find(queueSchemas, func(q queueSchema) bool { return q.name == schema && q.isOfLibrary() })
	if !isFound {
		return "", false
	}
	return queue.name + "." + queue.versionTable, true
}

func isNamedLikeQueueSchema(schema string) bool {
	return slices.ContainsFunc(queueSchemas, func(q queueSchema) bool { return strings.EqualFold(q.name, schema) })
}
