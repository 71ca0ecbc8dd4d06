package relation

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

func (t TriggerEffect) MayChange(table string) bool {
	return t.IsIncomplete || slices.Contains(t.Saved, table) || slices.Contains(t.Unsaved, table)
}

// TableEvent is a kind of change to a table.
type TableEvent struct {
	Table   *Table
	Kinds   WriteKinds
	Columns []string // that an UPDATE sets; nil if they are unknown
}

func (t Trigger) RunsFor(event TableEvent) bool {
	kinds := t.Events & event.Kinds
	watchesOtherColumns := t.Columns != nil && event.Columns != nil && !ops.ContainsAny(event.Columns, t.Columns)
	if watchesOtherColumns {
		kinds &^= Updates
	}
	return kinds != 0
}

// TriggerSearch reads the functions that a change starts, to find the tables that they write. It runs none of them,
// because nobody has approved anything yet.
type TriggerSearch struct {
	catalog          *Catalog
	Names            []string              // of the triggers and rules that run
	Written          map[*Table]WriteKinds // by functions, or by foreign keys after them
	visitedFunctions map[int64]bool
	isIncomplete     bool

	FollowsReads bool    // also read the functions that cannot write, and fill Read
	Read         []int64 // the tables and views that functions read
}

func NewTriggerSearch(c *Catalog) *TriggerSearch {
	return &TriggerSearch{catalog: c, Written: map[*Table]WriteKinds{}, visitedFunctions: map[int64]bool{}}
}

// SearchTriggers follows the triggers of the events, and the functions that a statement calls. sql may be empty.
func SearchTriggers(ctx context.Context, c *Catalog, events []TableEvent, sql string) (*TriggerSearch, error) {
	search := NewTriggerSearch(c)
	for _, event := range events {
		if err := search.visitEvent(ctx, event); err != nil {
			return nil, err
		}
	}
	return search, search.VisitStatement(ctx, sql)
}

func (t *TriggerSearch) VisitStatement(ctx context.Context, sql string) error {
	return t.visitCalls(ctx, effects.NewReader(nil).ReadFile("", script.Parse([]byte(sql))), "")
}

func (t *TriggerSearch) visitEvent(ctx context.Context, event TableEvent) error {
	for _, trigger := range event.Table.Triggers {
		if !trigger.RunsFor(event) {
			continue
		}

		t.Names = append(t.Names, trigger.Name)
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

	if event.Kinds&Inserts == 0 {
		return nil
	}
	return t.VisitFunctions(ctx, event.Table.DefaultFunctions)
}

// functionSQL returns the language of a function, its definition, and its own search path if it has one.
const functionSQL = `SELECT lanname::text, pg_catalog.pg_get_functiondef(p.oid),
		coalesce((SELECT substr(setting, length('search_path=') + 1) FROM unnest(proconfig) setting WHERE setting LIKE 'search\_path=%'), '')
	FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_language l ON l.oid = prolang WHERE p.oid = $1::bigint::oid`

func (t *TriggerSearch) visitFunction(ctx context.Context, oid int64) (isCompiled bool, err error) {
	var language, definition, searchPath string
	if err := t.catalog.Conn.QueryRow(ctx, functionSQL, oid).Scan(&language, &definition, &searchPath); err != nil {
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
	reads := ops.Filter(found, func(e effects.Effect) bool { return t.FollowsReads && e.Is(effects.Read) })
	read, err := t.resolveNames(ctx, resolveTablesSQL, reads, searchPath)
	if err != nil {
		return false, err
	}
	t.Read = append(t.Read, read...)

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

var kindsOfActions = map[effects.Action]WriteKinds{
	effects.Insert:   Inserts,
	effects.Update:   Updates,
	effects.Delete:   Deletes,
	effects.Truncate: Deletes,
}

func (t *TriggerSearch) visitCalls(ctx context.Context, found []effects.Effect, searchPath string) error {
	calls := ops.Filter(found, func(e effects.Effect) bool { return e.Is(effects.Call) })
	sql := resolveFunctionsSQL
	if !t.FollowsReads {
		sql += " AND p.provolatile = 'v'" // only a volatile function can write
	}
	oids, err := t.resolveNames(ctx, sql, calls, searchPath)
	if err != nil {
		return err
	}
	return t.VisitFunctions(ctx, oids)
}

func (t *TriggerSearch) VisitFunctions(ctx context.Context, oids []int64) error {
	for _, oid := range oids {
		if _, err := t.visitFunction(ctx, oid); err != nil {
			return err
		}
	}
	return nil
}

// visitWrite follows a statement of a function to the triggers and foreign keys of its table.
func (t *TriggerSearch) visitWrite(ctx context.Context, oid int64, kinds WriteKinds) error {
	written, err := t.catalog.ReadTable(ctx, oid)
	if err != nil || kinds&^t.Written[written] == 0 {
		return err
	}
	if written.RootOID != oid { // dbbot counts writes by partitioned table
		return t.visitWrite(ctx, written.RootOID, kinds)
	}

	t.Written[written] |= kinds
	t.isIncomplete = t.isIncomplete || written.Kind == "v" // the view's own tables change

	for _, f := range written.ReferredBy {
		switch {
		case kinds&Deletes == 0:
		case f.OnDelete.Cascades():
			err = t.visitWrite(ctx, f.Child, Deletes)
		case f.OnDelete.Clears():
			err = t.visitWrite(ctx, f.Child, Updates)
		}
		if err != nil {
			return err
		}
	}
	return t.visitEvent(ctx, TableEvent{Table: written, Kinds: kinds})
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
func (t *TriggerSearch) resolveNames(
	ctx context.Context, sql string, named []effects.Effect, searchPath string,
) ([]int64, error) {
	if len(named) == 0 {
		return nil, nil
	}
	schemas := ops.Map(named, func(e effects.Effect) string { return cmp.Or(e.Table.GetSchemaname(), e.Schema) })
	names := ops.Map(named, func(e effects.Effect) string { return cmp.Or(e.Table.GetRelname(), e.Name) })
	found, _ := t.catalog.Conn.Query(ctx, sql, schemas, names, searchPath)
	return pgx.CollectRows(found, pgx.RowTo[int64])
}

// maxWatchedBytes limits the size of a table whose changes by triggers dbbot saves. Writers wait while dbbot copies it.
const maxWatchedBytes = 32 << 20

// BytesSQL selects the size of a table with its partitions, without indexes.
func (t *Table) BytesSQL() string {
	const sizeSQL = `SELECT sum(pg_catalog.pg_table_size(relid))::bigint
		FROM (SELECT %[1]d::oid UNION SELECT relid::oid FROM pg_catalog.pg_partition_tree(%[1]d::oid)) parts(relid)`
	return fmt.Sprintf(sizeSQL, t.OID)
}

// PreviewTriggers returns the triggers that a statement starts, and decides for each table that they write whether
// dbbot saves its changes. Tables that only get new rows are logs, which an undo should keep. The exception is rows
// that refer to the new rows of an INSERT into inserted, which may be nil.
func PreviewTriggers(
	ctx context.Context, c *Catalog, sql string, events []TableEvent, inserted *Table,
) ([]string, TriggerEffect, error) {
	search, err := SearchTriggers(ctx, c, events, sql)
	if err != nil {
		return nil, TriggerEffect{}, err
	}

	effect := search.UnsavedEffect()
	for written, kinds := range search.Written {
		refersToInserted := inserted != nil &&
			slices.ContainsFunc(written.References, func(f ForeignKey) bool { return f.Parent == inserted.OID })
		isLog := kinds == Inserts && !refersToInserted
		if isLog || !written.CanRead || !written.CanWrite || written.UnrestorableReason() != "" {
			continue
		}

		var bytes int64
		if err := c.Conn.QueryRow(ctx, written.BytesSQL()).Scan(&bytes); err != nil {
			return nil, effect, err
		}
		if bytes <= maxWatchedBytes {
			effect.Saved = append(effect.Saved, written.Name)
		}
	}

	effect.Saved = ops.SortedUnique(effect.Saved)
	effect.Unsaved = ops.Subtract(effect.Unsaved, effect.Saved)
	return ops.SortedUnique(search.Names), effect, nil
}

// UnsavedEffect returns the effect if dbbot saves none of the tables.
func (t *TriggerSearch) UnsavedEffect() TriggerEffect {
	names := ops.Map(slices.Collect(maps.Keys(t.Written)), func(written *Table) string { return written.Name })
	return TriggerEffect{Unsaved: ops.SortedUnique(names), IsIncomplete: t.isIncomplete}
}
