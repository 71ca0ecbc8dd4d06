package edit

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	pgcatalog "github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

//go:embed table.sql
var describeTableSQL string

// describeTablesSQL selects the definitions of the tables whose OIDs are in $1.
var describeTablesSQL = `SELECT described.*
	FROM pg_catalog.unnest($1::bigint[]::oid[]) wanted (oid), LATERAL (` +
	strings.ReplaceAll(describeTableSQL, "{operator schema}", pgcatalog.OperatorSchemaSQL("a.atttypid")) +
	` OFFSET 0) described`

// catalog reads the definition of each table once.
type catalog struct {
	conn    *pgx.Conn
	tables  map[int64]*table
	named   map[string]*table // what readNamedTables has found, with nil for a name without a table
	maxRows int               // that one search may find

	locksRows bool // other sessions cannot change the rows that a search has found, or add rows that refer to them
	// needsExactRows is for a statement that fails unless it changes all rows that a search has found.
	needsExactRows bool

	earlier []*changeSet // in a preview: what the statements before this one will have changed
	plan    *writePlan   // while it searches for the other rows that refer to its own

	progress progress
}

func newCatalog(conn *pgx.Conn, maxRows int) *catalog {
	return &catalog{conn: conn, tables: map[int64]*table{}, named: map[string]*table{}, maxRows: maxRows}
}

// readTables needs at most one round trip. It returns the tables in the order of the OIDs.
func (c *catalog) readTables(ctx context.Context, oids []int64) ([]*table, error) {
	unknown := ops.Filter(oids, func(oid int64) bool { return c.tables[oid] == nil })
	if len(unknown) > 0 {
		if err := c.addTables(ctx, ops.SortedUnique(unknown)); err != nil {
			return nil, err
		}
	}

	tables := make([]*table, len(oids))
	for i, oid := range oids {
		tables[i] = c.tables[oid]
		if tables[i] == nil {
			return nil, fmt.Errorf("read the definition of table %d: %w", oid, pgx.ErrNoRows)
		}
	}
	return tables, nil
}

// These surround describeTablesSQL, which takes longer to compile than to run. A migration keeps its own setting.
const (
	suspendJITSQL = `SELECT pg_catalog.set_config('dbbot.jit', pg_catalog.current_setting('jit'), true),
		pg_catalog.set_config('jit', 'off', true)`
	resumeJITSQL = "SELECT pg_catalog.set_config('jit', pg_catalog.current_setting('dbbot.jit'), true)"
)

func (c *catalog) addTables(ctx context.Context, oids []int64) error {
	var descriptions [][]byte
	var batch pgx.Batch
	batch.Queue(connect.MarkOwnQuery(suspendJITSQL))
	batch.Queue(describeTablesSQL, oids).Query(connect.CollectInto(&descriptions, pgx.RowTo[[]byte]))
	batch.Queue(connect.MarkOwnQuery(resumeJITSQL))
	if err := c.conn.SendBatch(ctx, &batch).Close(); err != nil {
		return err
	}

	for _, description := range descriptions {
		described := &table{}
		if err := json.Unmarshal(description, described); err != nil {
			return fmt.Errorf("decode the definition of a table: %w", err)
		}
		c.tables[described.OID] = described
	}
	return nil
}

func (c *catalog) readTable(ctx context.Context, oid int64) (*table, error) {
	tables, err := c.readTables(ctx, []int64{oid})
	if err != nil {
		return nil, err
	}
	return tables[0], nil
}

const findOIDsSQL = `SELECT name, pg_catalog.to_regclass(name)::oid::bigint FROM pg_catalog.unnest($1::text[]) name
	WHERE pg_catalog.to_regclass(name) IS NOT NULL`

// readNamedTables needs at most two round trips. findTable then needs none for these quoted names.
func (c *catalog) readNamedTables(ctx context.Context, names []string) error {
	names = ops.Filter(names, func(name string) bool {
		_, isKnown := c.named[name]
		return !isKnown
	})
	if len(names) == 0 {
		return nil
	}

	rows, _ := c.conn.Query(ctx, findOIDsSQL, names) // CollectMap has its error
	oids, err := connect.CollectMap[string, int64](rows)
	if err != nil {
		return err
	}
	if _, err := c.readTables(ctx, slices.Collect(maps.Values(oids))); err != nil {
		return err
	}

	for _, name := range names {
		c.named[name] = c.tables[oids[name]]
	}
	return nil
}

// findTable returns nil if there is no table with this quoted name.
func (c *catalog) findTable(ctx context.Context, name string) (*table, error) {
	err := c.readNamedTables(ctx, []string{name})
	return c.named[name], err
}

func listTableNames(tables []*table) []string {
	return ops.Map(tables, func(t *table) string { return t.Name })
}
