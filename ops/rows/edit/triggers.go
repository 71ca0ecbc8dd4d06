package edit

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// TriggerEffect names the tables that triggers, rules and functions may change during a statement. It is stored in plans.
type TriggerEffect struct {
	Saved        []string `json:"saved,omitempty"`      // dbbot saves the changed rows of these tables, so an undo restores them
	Unsaved      []string `json:"unsaved,omitempty"`    // an undo does not restore these tables
	IsIncomplete bool     `json:"incomplete,omitempty"` // a function may change more tables, which its text does not show
}

func (t TriggerEffect) mayChange(table string) bool {
	return t.IsIncomplete || slices.Contains(t.Saved, table) || slices.Contains(t.Unsaved, table)
}

// tableEvent is a kind of change to a table.
type tableEvent struct {
	table   *table
	kinds   writeKinds
	columns []string // that an UPDATE sets; nil if they are unknown
}

func (t trigger) runsFor(event tableEvent) bool {
	kinds := t.Events & event.kinds
	watchesOtherColumns := t.Columns != nil && event.columns != nil && !ops.ContainsAny(event.columns, t.Columns)
	if watchesOtherColumns {
		kinds &^= updates
	}
	return kinds != 0
}

// triggerSearch reads the functions that a change starts, to find the tables that they write. It runs none of them, because
// nobody has approved anything yet.
type triggerSearch struct {
	catalog          *catalog
	names            []string              // of the triggers and rules that run
	written          map[*table]writeKinds // by functions, or by foreign keys after them
	visitedFunctions map[int64]bool
	isIncomplete     bool

	followsReads bool    // also read the functions that cannot write, and fill read
	read         []int64 // the tables and views that functions read
}

func newTriggerSearch(c *catalog) *triggerSearch {
	return &triggerSearch{catalog: c, written: map[*table]writeKinds{}, visitedFunctions: map[int64]bool{}}
}

// searchTriggers follows the triggers of the events, and the functions that a statement calls. sql may be empty.
func searchTriggers(ctx context.Context, c *catalog, events []tableEvent, sql string) (*triggerSearch, error) {
	search := newTriggerSearch(c)
	for _, event := range events {
		if err := search.visitEvent(ctx, event); err != nil {
			return nil, err
		}
	}
	return search, search.visitStatement(ctx, sql)
}

func (t *triggerSearch) visitStatement(ctx context.Context, sql string) error {
	return t.visitCalls(ctx, effects.NewReader(nil).ReadFile("", script.Parse([]byte(sql))), "")
}

func (t *triggerSearch) visitEvent(ctx context.Context, event tableEvent) error {
	for _, trigger := range event.table.Triggers {
		if !trigger.runsFor(event) {
			continue
		}

		t.names = append(t.names, trigger.Name)
		if trigger.Function == 0 {
			t.isIncomplete = true
			continue
		}
		isCompiled, err := t.visitFunction(ctx, trigger.Function)
		if err != nil {
			return err
		}
		// Before a change, a function in C sets columns of the row, as moddatetime does. Afterwards it can only write elsewhere.
		t.isIncomplete = t.isIncomplete || isCompiled && !trigger.RunsBefore
	}

	if event.kinds&inserts == 0 {
		return nil
	}
	return t.visitFunctions(ctx, event.table.DefaultFunctions)
}

// functionSQL returns the language of a function, its definition, and its own search path if it has one.
const functionSQL = `SELECT lanname::text, pg_catalog.pg_get_functiondef(p.oid),
		coalesce((SELECT substr(setting, length('search_path=') + 1) FROM unnest(proconfig) setting WHERE setting LIKE 'search\_path=%'), '')
	FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_language l ON l.oid = prolang WHERE p.oid = $1::bigint::oid`

func (t *triggerSearch) visitFunction(ctx context.Context, oid int64) (isCompiled bool, err error) {
	var language, definition, searchPath string
	if err := t.catalog.conn.QueryRow(ctx, functionSQL, oid).Scan(&language, &definition, &searchPath); err != nil {
		return false, err
	}
	isCompiled = language == "c" || language == "internal"
	if isCompiled || t.visitedFunctions[oid] {
		return isCompiled, nil
	}
	t.visitedFunctions[oid] = true

	found := effects.OfFunction(definition)
	unknown, hasUnknown := ops.Find(found, func(e effects.Effect) bool { return e.Is(effects.Unknown) })
	if hasUnknown && unknown.Code != "" && (language == "sql" || language == "plpgsql") {
		found = effects.ScanCode(unknown.Code)
	}
	reads := ops.Filter(found, func(e effects.Effect) bool { return t.followsReads && e.Is(effects.Read) })
	read, err := t.resolveNames(ctx, resolveTablesSQL, reads, searchPath)
	if err != nil {
		return false, err
	}
	t.read = append(t.read, read...)

	for _, e := range found {
		t.isIncomplete = t.isIncomplete || e.Is(effects.Unknown)
		if !e.WritesRows() {
			continue
		}

		oids, err := t.resolveNames(ctx, resolveTablesSQL, []effects.Effect{e}, searchPath)
		if err != nil {
			return false, err
		}
		for _, oid := range oids {
			if err := t.visitWrite(ctx, oid, kindsOfActions[e.Action]); err != nil {
				return false, err
			}
		}
	}
	return false, t.visitCalls(ctx, found, searchPath)
}

var kindsOfActions = map[effects.Action]writeKinds{
	effects.Insert:   inserts,
	effects.Update:   updates,
	effects.Delete:   deletes,
	effects.Truncate: deletes,
}

func (t *triggerSearch) visitCalls(ctx context.Context, found []effects.Effect, searchPath string) error {
	calls := ops.Filter(found, func(e effects.Effect) bool { return e.Is(effects.Call) })
	sql := resolveFunctionsSQL
	if !t.followsReads {
		sql += " AND p.provolatile = 'v'" // only a volatile function can write
	}
	oids, err := t.resolveNames(ctx, sql, calls, searchPath)
	if err != nil {
		return err
	}
	return t.visitFunctions(ctx, oids)
}

func (t *triggerSearch) visitFunctions(ctx context.Context, oids []int64) error {
	for _, oid := range oids {
		if _, err := t.visitFunction(ctx, oid); err != nil {
			return err
		}
	}
	return nil
}

// visitWrite follows a statement of a function to the triggers and foreign keys of its table.
func (t *triggerSearch) visitWrite(ctx context.Context, oid int64, kinds writeKinds) error {
	written, err := t.catalog.readTable(ctx, oid)
	if err != nil || kinds&^t.written[written] == 0 {
		return err
	}
	if written.RootOID != oid { // dbbot counts writes by partitioned table
		return t.visitWrite(ctx, written.RootOID, kinds)
	}

	t.written[written] |= kinds
	t.isIncomplete = t.isIncomplete || written.Kind == "v" // the view's own tables change

	for _, f := range written.ReferredBy {
		switch {
		case kinds&deletes == 0:
		case f.OnDelete.cascades():
			err = t.visitWrite(ctx, f.Child, deletes)
		case f.OnDelete.clears():
			err = t.visitWrite(ctx, f.Child, updates)
		}
		if err != nil {
			return err
		}
	}
	return t.visitEvent(ctx, tableEvent{table: written, kinds: kinds})
}

// hasSchemaSQL is a condition: the schema n is the one that the name gives, or is in the search path $3, or in that of the session.
const hasSchemaSQL = `CASE WHEN given.schema <> '' THEN n.nspname = given.schema
	WHEN $3::text <> '' THEN quote_ident(n.nspname) = ANY (string_to_array($3::text, ', ')) ELSE n.nspname = ANY (current_schemas(false)) END`

const (
	givenNamesSQL = "ROWS FROM (unnest($1::text[]), unnest($2::text[])) given(schema, name)"

	resolveTablesSQL = "SELECT c.oid::bigint FROM " + givenNamesSQL + ` JOIN pg_catalog.pg_class c ON c.relname = given.name
		JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.relkind IN ('r', 'p', 'v', 'f') AND ` + hasSchemaSQL

	resolveFunctionsSQL = "SELECT DISTINCT p.oid::bigint FROM " + givenNamesSQL + ` JOIN pg_catalog.pg_proc p ON p.proname = given.name
		JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace WHERE p.prokind IN ('f', 'p') AND ` + hasSchemaSQL
)

// resolveNames returns the OIDs of the tables or functions of some effects.
func (t *triggerSearch) resolveNames(
	ctx context.Context, sql string, named []effects.Effect, searchPath string,
) ([]int64, error) {
	if len(named) == 0 {
		return nil, nil
	}
	schemas := ops.Map(named, func(e effects.Effect) string { return cmp.Or(e.Table.GetSchemaname(), e.Schema) })
	names := ops.Map(named, func(e effects.Effect) string { return cmp.Or(e.Table.GetRelname(), e.Name) })
	found, _ := t.catalog.conn.Query(ctx, sql, schemas, names, searchPath)
	return pgx.CollectRows(found, pgx.RowTo[int64])
}

// maxWatchedBytes limits the size of a table whose changes by triggers dbbot saves. Writers wait while dbbot copies it.
const maxWatchedBytes = 32 << 20

// bytesSQL selects the size of a table with its partitions, without indexes.
func (t *table) bytesSQL() string {
	const sizeSQL = `SELECT sum(pg_catalog.pg_table_size(relid))::bigint
		FROM (SELECT %[1]d::oid UNION SELECT relid::oid FROM pg_catalog.pg_partition_tree(%[1]d::oid)) parts(relid)`
	return fmt.Sprintf(sizeSQL, t.OID)
}

// previewTriggers returns the triggers that a statement starts, and decides for each table that they write whether dbbot saves its
// changes. Tables that only get new rows are logs, which an undo should keep. The exception is rows that refer to the new rows of an
// INSERT into inserted, which may be nil.
func (s Statement) previewTriggers(ctx context.Context, c *catalog, events []tableEvent, inserted *table) ([]string, TriggerEffect, error) {
	search, err := searchTriggers(ctx, c, events, s.SQL)
	if err != nil {
		return nil, TriggerEffect{}, err
	}

	effect := search.unsavedEffect()
	for written, kinds := range search.written {
		refersToInserted := inserted != nil &&
			slices.ContainsFunc(written.References, func(f foreignKey) bool { return f.Parent == inserted.OID })
		isLog := kinds == inserts && !refersToInserted
		if isLog || !written.CanRead || !written.CanWrite || written.unrestorableReason() != "" {
			continue
		}

		var bytes int64
		if err := c.conn.QueryRow(ctx, written.bytesSQL()).Scan(&bytes); err != nil {
			return nil, effect, err
		}
		if bytes <= maxWatchedBytes {
			effect.Saved = append(effect.Saved, written.Name)
		}
	}

	effect.Saved = ops.SortedUnique(effect.Saved)
	effect.Unsaved = ops.Subtract(effect.Unsaved, effect.Saved)
	return ops.SortedUnique(search.names), effect, nil
}

// unsavedEffect returns the effect if dbbot saves none of the tables.
func (t *triggerSearch) unsavedEffect() TriggerEffect {
	names := ops.Map(slices.Collect(maps.Keys(t.written)), func(written *table) string { return written.Name })
	return TriggerEffect{Unsaved: ops.SortedUnique(names), IsIncomplete: t.isIncomplete}
}
