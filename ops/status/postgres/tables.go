package postgres

import (
	"cmp"
	"context"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

type TableListReport struct {
	ReportHeader
	Tables Reading[ListedTables]
}

// ListedTables has the largest tables and the first views, 20,000 of each at most, and the number of all tables.
type ListedTables struct {
	Count  int           `json:"count"`
	Tables []ListedTable `json:"tables"`
	Views  []string      `json:"views"` // without those of extensions
}

// ListedTable is one table with its partitions. Its size is as of the last VACUUM or ANALYZE.
type ListedTable struct {
	Name        string       `json:"name"`
	Bytes       ops.Bytes    `json:"bytes"` // with its indexes and TOAST
	Rows        int64        `json:"rows"`
	DeadRows    int64        `json:"dead"`
	SinceVacuum ops.Duration `json:"vacuumed"` // since the last VACUUM or autovacuum; 0 if there was none
}

// TableList lists the tables of a database. It also works while some are locked.
func (r *Reader) TableList(ctx context.Context, name string) (l TableListReport) {
	l.ReportHeader = r.RunQueries(ctx, name, QueryInto("table_list", &l.Tables))
	return l
}

type TableReport struct {
	ReportHeader
	Lookup Reading[TableLookup]
	// Definition has the statements that define the table, its types and what belongs to it. It is empty while the table is locked.
	Definition Reading[[]RedactedSchemaSQL]
}

// TableLookup is what dbbot found for a typed name. Table is nil if no table, or more than one, matches.
type TableLookup struct {
	MatchingNames []string         `json:"names"` // the matching tables; the described one comes first
	SimilarNames  []string         `json:"near"`  // tables with names of about the same length, if none matches
	Table         *TableProperties `json:"table"`
	Activity      TableActivity    `json:"activity"`

	Columns                []Column              `json:"columns"`
	Indexes                []TableIndex          `json:"indexes"`
	RefersTo               []ForeignKeyReference `json:"refers_to"`
	ReferredBy             []ForeignKeyReference `json:"referred_by"` // a hundred at most
	ReferrerCount          int                   `json:"referrers"`   // number of all tables that refer to this one
	UnvalidatedConstraints []string              `json:"unvalidated"` // constraints that were never checked for the existing rows
	Triggers               []Trigger             `json:"triggers"`
	Writers                []TableWriter         `json:"writers"` // besides the owner and superusers
}

// TableProperties are the properties of a table. Names are quoted for SQL.
type TableProperties struct {
	OID               string    `json:"oid"`
	Name              string    `json:"name"`
	Kind              TableKind `json:"kind"`
	Unlogged          bool      `json:"unlogged"`
	Owner             string    `json:"owner"`
	StorageParameters []string  `json:"settings"` // for example "autovacuum_enabled=false"
	RowSecurity       bool      `json:"row_security"`
	Policies          int       `json:"policies"`
	PartitionOf       string    `json:"partition_of"`
	IsDetaching       bool      `json:"detaching"` // a DETACH PARTITION CONCURRENTLY has not finished
	Partitions        int       `json:"partitions"`
	Rows              int64     `json:"rows"` // estimate of the statistics
	Size              TableSize `json:"bytes"`
	Locked            bool      `json:"locked"` // a lock prevents all others even from reading it
}

// TableKind is the letter in pg_class.relkind.
type TableKind string

// The kinds of relations with columns, except ordinary tables.
const (
	PartitionedTable TableKind = "p"
	MaterializedView TableKind = "m"
	ForeignTable     TableKind = "f"
	PlainView        TableKind = "v"
)

// TableActivity has the counters of a table since the statistics were reset, and the time since its last maintenance, which is
// 0 if there was none.
type TableActivity struct {
	LiveRows            int64        `json:"live"`
	DeadRows            int64        `json:"dead"`
	SequentialScans     int64        `json:"whole_reads"`
	IndexScans          int64        `json:"index_reads"`
	Inserts             int64        `json:"inserts"`
	Updates             int64        `json:"updates"`
	Deletes             int64        `json:"deletes"`
	ChangedSinceAnalyze int64        `json:"changed"` // rows that have changed since the last ANALYZE
	SinceVacuum         ops.Duration `json:"vacuum"`
	SinceAutovacuum     ops.Duration `json:"autovacuum"`
	SinceAnalyze        ops.Duration `json:"analyze"`
	SinceAutoanalyze    ops.Duration `json:"autoanalyze"`
	SinceReset          ops.Duration `json:"since"`
}

type Column struct {
	Name      string            `json:"name"`
	Type      string            `json:"type"`
	NotNull   bool              `json:"not_null"`
	Identity  bool              `json:"identity"`
	Generated bool              `json:"generated"`
	Default   RedactedSchemaSQL `json:"default"`
}

// RedactedSchemaSQL is SQL from the definition of a table. It contains no row values, so it is shown in full, except for secrets.
type RedactedSchemaSQL string

// UnmarshalText redacts secrets in the text that the server sent.
func (r *RedactedSchemaSQL) UnmarshalText(text []byte) error {
	*r = RedactedSchemaSQL(redactStringConstants(string(text)))
	return nil
}

// redactStringConstants keeps conditions such as ticket_id = 42, because only a string constant can be a secret.
func redactStringConstants(sql string) string {
	const maxContextBytes = 100 // enough for the name before a constant
	var redacted strings.Builder
	for start := 0; start < len(sql); {
		kind, length := ops.NextSQLToken(sql[start:])
		token, withContext := sql[start:start+length], sql[max(0, start-maxContextBytes):start+length]
		start += length

		switch {
		case kind != ops.SQLString:
		case ops.Redact(token) != token:
			token = ops.Redact(token)
		case !strings.HasSuffix(ops.Redact(withContext), token):
			token = "'***'"
		}
		redacted.WriteString(token)
	}
	return redacted.String()
}

type TableIndex struct {
	Name     string    `json:"name"` // quoted for SQL
	Columns  string    `json:"columns"`
	Primary  bool      `json:"primary"`
	Unique   bool      `json:"unique"`
	Valid    bool      `json:"valid"`
	Building bool      `json:"building"` // CREATE INDEX still runs, so that Valid is false
	Partial  bool      `json:"partial"`
	Method   string    `json:"method"`
	Bytes    ops.Bytes `json:"bytes"`
	Scans    int64     `json:"scans"`
}

// ForeignKeyReference is a foreign key. Columns belong to the referring table, and Table is the table at the other end.
type ForeignKeyReference struct {
	Columns  string `json:"columns"`
	Table    string `json:"table"`
	OnDelete string `json:"on_delete"` // the letter in pg_constraint.confdeltype
}

// Trigger is a trigger that was created by a user, and not by PostgreSQL itself.
type Trigger struct {
	Name     string `json:"name"`
	Function string `json:"function"`
	Disabled bool   `json:"off"`
}

// TableWriter is a role with a privilege to write.
type TableWriter struct {
	Role       string `json:"role"`
	Privileges string `json:"may"` // "delete, insert, update"
}

// Table describes the table with a typed name, which may have a schema and quotes.
func (r *Reader) Table(ctx context.Context, database, table string) (t TableReport) {
	read := func() { t.ReportHeader = r.RunQueries(ctx, database, QueryInto("table", &t.Lookup).WithArgs(table)) }
	read()
	if isLockTimeout(t.Lookup.Fault) {
		read()
	}

	if found := t.Lookup.Value.Table; found != nil && !found.Locked { // PostgreSQL locks a table to print its expressions
		header := r.RunQueries(ctx, database, QueryInto("table_definition", &t.Definition).WithArgs(found.OID))
		t.Definition.Fault = cmp.Or(header.Down, t.Definition.Fault)
	}
	return t
}
