package inplace

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/backup/restore/load"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// savedApplication describes the database that keeps what a restore in place has replaced. That database has a table for each saved
// one, with the same name. All their columns have the type text, so they need no type, extension or function of the live database.
// Version 1 has only rows, and lacks the table dbbot.saved_schema.
type savedApplication struct {
	tables       []savedTable
	schema       *fetch.Archive // nil in version 1
	sequencesSQL string         // sets the sequences
}

const savedApplicationVersion = 2

// savedTable is stored as JSON, so the keys must stay.
type savedTable struct {
	Schema        string            `json:"schema"`
	Name          string            `json:"name"`
	QuotedName    string            `json:"quoted"`      // with the schema
	ColumnTypes   map[string]string `json:"types"`       // by quoted name, without generated columns
	IsPartitioned bool              `json:"partitioned"` // only version 1 saves the rows of partitions under their root
	RootName      string            `json:"-"`           // QuotedName of the root of a partition, or of the table itself
}

func (s savedTable) isSame(other savedTable) bool { return s.QuotedName == other.QuotedName }

func (s savedTable) listColumns() []string { return slices.Sorted(maps.Keys(s.ColumnTypes)) }

func (s savedApplication) hasTable(t savedTable) bool { return slices.ContainsFunc(s.tables, t.isSame) }

// addPartitions names the saved tables that have the rows of a partitioned table.
func (s savedApplication) addPartitions(table restore.UnsavedTable) restore.UnsavedTable {
	root, _ := ops.Find(s.tables, func(t savedTable) bool { return t.Schema+"."+t.Name == table.Name })
	for _, part := range s.tables {
		if root.IsPartitioned && !part.IsPartitioned && part.RootName == root.QuotedName {
			table.Partitions = append(table.Partitions, part.QuotedName)
		}
	}
	return table
}

// readTables lists the tables that meet a condition, oldest first.
func readTables(ctx context.Context, conn *pgx.Conn, conditionSQL string) ([]savedTable, error) {
	const tablesSQL = `SELECT nspname::text, relname::text, c.oid::regclass::text,
			(SELECT coalesce(jsonb_object_agg(quote_ident(attname), format_type(atttypid, atttypmod)), '{}') FROM pg_attribute
				WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = ''),
			relkind = 'p', coalesce(pg_partition_root(c.oid), c.oid::regclass)::text
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE %s ORDER BY c.oid`
	rows, _ := conn.Query(ctx, fmt.Sprintf(tablesSQL, conditionSQL), pgx.QueryExecModeExec) // CollectRows has the error
	return pgx.CollectRows(rows, pgx.RowToStructByPos[savedTable])
}

// dumpCurrentSchema asks for two sections, because a dump of only the schema would not fill materialized views.
func (r *replacementRun) dumpCurrentSchema(ctx context.Context) error {
	programs, err := clients.FindProgramsOrNewer(r.Major)
	if err != nil {
		return err
	}

	var out bytes.Buffer
	err = clients.Run(ctx, clients.Command{
		Path: programs.DumpPath, URL: r.Target.URL, Database: r.Target.Name, ApplicationName: r.Options.Application,
		Stdout:       &out,
		OmitSettings: !connect.AcceptsStartupSettings(r.live),
		Args: []string{
			"--format=custom", "--compress=0", "--encoding=UTF8", "--section=pre-data", "--section=post-data", "--no-blobs",
			"--no-subscriptions", "--exclude-table=" + ownership.UndoTablesPattern, "--lock-wait-timeout=10000",
		},
	})
	if failed, isFailure := errors.AsType[*clients.Failure](err); isFailure {
		return &ops.Error{
			Message: "dbbot could not save the current schema. pg_dump says: " + ops.RedactedExcerpt(failed.FirstErrorOrLastLine()),
			Hint:    "Nothing was changed.", Cause: err,
		}
	}
	if err != nil {
		return err
	}

	var manifest backup.Manifest
	manifest.Contents.ObjectAccess, manifest.DatabaseProperties, err = inventory.ReadAccessAndProperties(ctx, r.live)
	if err != nil {
		return err
	}
	r.currentDump = out.Bytes()
	r.current, err = openSchemaDump(r.currentDump, manifest)
	return err
}

func openSchemaDump(dump []byte, manifest backup.Manifest) (*fetch.Archive, error) {
	reader, err := archive.Open(bytes.NewReader(dump))
	if err != nil || !reader.IsKnownFormat {
		return nil, &ops.Error{Message: "This version of dbbot cannot read the saved schema.", Hint: "Update dbbot.", Cause: err}
	}
	return &fetch.Archive{Reader: reader, Source: restore.Source{Backup: backup.Backup{Manifest: manifest}}}, nil
}

func (r *replacementRun) saveSchema(ctx context.Context) error {
	err := connect.ExecScript(ctx, r.savedConn, inPlaceSessionSQL, "CREATE SCHEMA dbbot",
		"CREATE TABLE dbbot.saved_schema (version int, dump bytea, manifest json, sequences text)")
	if err == nil {
		manifest, _ := json.Marshal(r.current.Source.Backup.Manifest) // plain data cannot fail
		const insertSQL = "INSERT INTO dbbot.saved_schema VALUES ($1, $2, $3)"
		_, err = r.savedConn.Exec(ctx, insertSQL, savedApplicationVersion, r.currentDump, string(manifest))
	}
	return err
}

// saveRows saves the rows and sequences that the run replaces. Their tables must be locked.
func (r *replacementRun) saveRows(ctx context.Context) (err error) {
	tableIDs := ops.Map(r.changedServiceTables, func(t savedTable) string { return ops.QuoteLiteral(t.QuotedName) + "::regclass" })
	sequences := []string{"''"}
	for _, e := range r.plan.dropped {
		switch name := quoteEntryName(e); e.Kind {
		case "TABLE":
			tableIDs = append(tableIDs, strconv.Itoa(int(e.OID)))
		case "SEQUENCE":
			const readSQL = "(SELECT format('SELECT setval(%%L, %%s, %%L);', %s, last_value, is_called) FROM %s)"
			sequences = append(sequences, fmt.Sprintf(readSQL, ops.QuoteLiteral(name), name))
		}
	}

	r.saved.tables, err = readTables(ctx, r.live, "c.oid = ANY (ARRAY["+joinSQL(tableIDs)+"]::oid[])")
	if err != nil {
		return err
	}
	sequencesSQL := "SELECT array_to_string(ARRAY[" + joinSQL(sequences) + "], '')"
	if err := r.live.QueryRow(ctx, sequencesSQL, pgx.QueryExecModeExec).Scan(&r.saved.sequencesSQL); err != nil {
		return err
	}

	tables := ops.Filter(r.saved.tables, func(t savedTable) bool { return !t.IsPartitioned })
	description, _ := json.Marshal(tables) // plain data cannot fail
	statements := []string{
		"CREATE TABLE dbbot.saved_tables AS SELECT " + ops.QuoteLiteral(string(description)) + "::json AS tables",
		"UPDATE dbbot.saved_schema SET sequences = " + ops.QuoteLiteral(r.saved.sequencesSQL),
	}
	for _, t := range tables {
		columns := ops.Map(t.listColumns(), func(name string) string { return name + " text" })
		statements = append(statements,
			"CREATE SCHEMA IF NOT EXISTS "+connect.QuoteIdent(t.Schema), "CREATE TABLE "+t.QuotedName+" ("+joinSQL(columns)+")")
	}
	if err := connect.ExecScript(ctx, r.savedConn, statements...); err != nil {
		return err
	}
	return pipeTables(ctx, r.live, r.savedConn, tables)
}

func readSavedApplication(ctx context.Context, conn *pgx.Conn) (saved savedApplication, err error) {
	if err := connect.ExecScript(ctx, conn, inPlaceSessionSQL); err != nil {
		return saved, err
	}
	if err := conn.QueryRow(ctx, "SELECT tables FROM dbbot.saved_tables").Scan(&saved.tables); err != nil {
		return saved, err
	}

	var dump []byte // stays empty for a later version, which openSchemaDump then refuses
	var manifest backup.Manifest
	const schemaSQL = "SELECT CASE WHEN version = $1 THEN dump END, manifest, sequences FROM dbbot.saved_schema"
	err = conn.QueryRow(ctx, schemaSQL, savedApplicationVersion).Scan(&dump, &manifest, &saved.sequencesSQL)
	if connect.SQLState(err) == pgerrcode.UndefinedTable {
		return saved, nil
	}
	if err == nil {
		saved.schema, err = openSchemaDump(dump, manifest)
	}
	return saved, err
}

// loadSavedRows fills the tables from a retained database.
func (r *replacementRun) loadSavedRows(ctx context.Context, source *pgx.Conn, saved savedApplication) error {
	if saved.schema == nil {
		saved.sequencesSQL = r.saved.sequencesSQL
		if err := r.reloadTablesMissingIn(ctx, saved); err != nil {
			return err
		}
	}

	statements := []string{saved.sequencesSQL}
	for _, t := range slices.Backward(r.changedServiceTables) {
		statements = append(statements, "DELETE FROM "+t.QuotedName)
	}
	if err := connect.ExecScript(ctx, r.live, statements...); err != nil {
		return err
	}
	return pipeTables(ctx, source, r.live, saved.tables)
}

// reloadTablesMissingIn completes a source of version 1. The schema stays as it is, and so do the rows of all tables that the source
// lacks, such as the migration history.
func (r *replacementRun) reloadTablesMissingIn(ctx context.Context, source savedApplication) error {
	var changed []string
	for _, t := range source.tables {
		if current, exists := ops.Find(r.saved.tables, t.isSame); !exists || !maps.Equal(current.ColumnTypes, t.ColumnTypes) {
			changed = append(changed, t.QuotedName)
		}
	}
	if len(changed) > 0 {
		return &ops.Error{
			Message: "An earlier version of dbbot kept only the rows, and the columns of " + ops.JoinNames(changed, len(changed)) + " have changed since.",
			Hint:    "Nothing was changed. Bring the earlier columns back with a migration first.",
		}
	}

	isMissing := func(t savedTable) bool {
		return !t.IsPartitioned && !source.hasTable(savedTable{QuotedName: t.RootName})
	}
	return pipeTables(ctx, r.savedConn, r.live, ops.Filter(r.saved.tables, isMissing))
}

// pipeTables copies the rows of tables from one database into the tables with the same names in another.
func pipeTables(ctx context.Context, from, to *pgx.Conn, tables []savedTable) error {
	var reads, writes []string
	for _, t := range tables {
		columns := joinSQL(t.listColumns())
		reads = append(reads, "COPY (SELECT "+columns+" FROM ONLY "+t.QuotedName+") TO STDOUT;")
		if columns != "" {
			columns = " (" + columns + ")"
		}
		writes = append(writes, "COPY "+t.QuotedName+columns+" FROM STDIN;")
	}
	return load.ExplainRefusedRows(connect.PipeCopies(ctx, from, reads, to, writes))
}
