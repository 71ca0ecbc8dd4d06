package reverse_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// rowValues has the values of each row, such as "items 7", by their columns. It omits NULL.
type rowValues map[string]map[string]string

func readRowValues(t testing.TB, url string) (rows rowValues) {
	t.Helper()
	const rowsSQL = `SELECT coalesce(jsonb_object_agg(relname || ' ' || (r ->> 'id'),
			(SELECT jsonb_object_agg(key, value) FROM jsonb_each_text(r) WHERE value IS NOT NULL)), '{}')
		FROM pg_class c, LATERAL (
			SELECT unnested::text::jsonb AS r FROM unnest(xpath('//r/text()', query_to_xml(
				format('SELECT to_jsonb(t) AS r FROM %s t', c.oid::regclass), false, false, ''))) unnested) found
		WHERE relkind = 'r' AND relname IN ('lists', 'items', 'entries', 'extras')`

	conn, err := pgx.Connect(t.Context(), url)
	testkit.FailOnError(t, err)
	defer func() { testkit.FailOnError(t, conn.Close(t.Context())) }()
	testkit.FailOnError(t, conn.QueryRow(t.Context(), rowsSQL).Scan(&rows))
	return rows
}

// write is what the application has committed to one row.
type write struct {
	row    string
	values map[string]string // nil for a deletion
	isNew  bool

	movedFrom string // the row that has got this key
}

var itemDefaults = map[string]string{"price": "10", "min_price": "0", "max_price": "1000000", "tier": "trial"}

// apply returns the rows that the writes would have left without the change, and without its new column or table.
func (r rowValues) apply(writes []write) rowValues {
	result := rowValues{}
	for row, values := range r {
		result[row] = maps.Clone(values)
	}

	for _, w := range writes {
		if w.movedFrom != "" && result[w.movedFrom] != nil {
			result[w.row] = result[w.movedFrom]
		}
		if w.isNew && strings.HasPrefix(w.row, "items ") {
			result[w.row] = maps.Clone(itemDefaults)
		} else if w.isNew && !strings.HasPrefix(w.row, "extras ") {
			result[w.row] = map[string]string{}
		}

		if w.values == nil {
			maps.DeleteFunc(result, func(row string, values map[string]string) bool {
				return row == w.row || "lists "+values["list_id"] == w.row
			})
		} else if result[w.row] != nil {
			maps.Copy(result[w.row], w.values)
			delete(result[w.row], "extra")
		}
	}
	return result
}

func (r rowValues) listDifferences(other rowValues) []string {
	rows := ops.SortedUnique(slices.AppendSeq(slices.Collect(maps.Keys(r)), maps.Keys(other)))
	return ops.Filter(rows, func(row string) bool { return !maps.Equal(r[row], other[row]) })
}

// selectVisible returns what these rows still have of the writes. The change may have overwritten the rest.
func (r rowValues) selectVisible(writes []write) (visible []write) {
	for _, w := range writes {
		if w.values == nil && r[w.row] != nil {
			continue
		}
		w.values = maps.Clone(w.values)
		maps.DeleteFunc(w.values, func(column, value string) bool { return r[w.row][column] != value })
		visible = append(visible, w)
	}
	return visible
}

// application writes with several sessions, and records what it commits.
type application struct {
	tb      testing.TB
	choices *rand.Rand
	holders []*pgx.Conn // their transactions stay open until dbbot waits
	writer  *pgx.Conn
	watcher *pgx.Conn

	values        int
	waitsForTable atomic.Bool

	lock   sync.Mutex
	writes []write
}

func newApplication(t testing.TB, url string, random *rand.Rand) *application {
	url += "&application_name=application&default_query_exec_mode=simple_protocol"
	a := &application{tb: t, choices: random, writer: clustertest.Connect(t, url), watcher: clustertest.Connect(t, url)}
	for range 3 {
		a.holders = append(a.holders, clustertest.Connect(t, url+"&lock_timeout=20"))
	}
	return a
}

func (a *application) record(writes ...write) {
	a.lock.Lock()
	defer a.lock.Unlock()
	a.writes = append(a.writes, writes...)
}

func (a *application) forgetWrites() (earlier []write) {
	earlier = a.writes
	a.writes = nil
	return earlier
}

func (a *application) notePhase(phase string) {
	if strings.Contains(phase, "waiting for") {
		a.waitsForTable.Store(true)
	}
}

func (a *application) drawValue() string {
	a.values++
	return fmt.Sprint(100 + a.values)
}

// drawWrite returns a write that may fail, for example without its table.
func (a *application) drawWrite() write {
	value := a.drawValue()
	id := fmt.Sprint(1 + a.choices.IntN(4))
	list := []string{"1", "2", "8", "8", "9"}[a.choices.IntN(5)]
	update := func(table, column, value string) write {
		return write{row: table + " " + id, values: map[string]string{column: value}}
	}
	insert := func(table string, values map[string]string) write {
		values["id"] = value
		return write{row: table + " " + value, values: values, isNew: true}
	}

	writes := []write{
		insert("items", map[string]string{"list_id": list}),
		insert("items", map[string]string{"list_id": list}),
		insert("lists", map[string]string{"name": "list " + id}),
		insert("entries", map[string]string{"wallet_id": "1", "cents": value, "code": "new " + value}),
		insert("entries", map[string]string{"cents": value, "code": "code " + id}),
		insert("extras", map[string]string{"extra": "extra " + value}),
		update("items", "extra", "extra "+value),
		update("items", "price", value),
		update("items", "max_price", "7"),
		update("items", "title", value),
		update("items", "closed_at", "2"+value+"-01-01T00:00:00"),
		update("lists", "name", value),
		update("entries", "cents", value),
		{row: "items " + value, values: map[string]string{"id": value}, movedFrom: "items " + id},
		{row: "items " + id},
		{row: "lists " + list},
	}
	return writes[a.choices.IntN(len(writes))]
}

// tryWrite returns what it has written in an open transaction, or nothing after a rollback.
func tryWrite(ctx context.Context, conn *pgx.Conn, w write) []write {
	table, id, _ := strings.Cut(w.row, " ")
	if w.movedFrom != "" {
		id = strings.TrimPrefix(w.movedFrom, table+" ")
	}
	columns := slices.Sorted(maps.Keys(w.values))
	names := strings.Join(columns, ", ")
	values := strings.Join(ops.Map(columns, func(column string) string { return "'" + w.values[column] + "'" }), ", ")

	sql := fmt.Sprintf("UPDATE %s SET %s = %s WHERE id = %s RETURNING '{}'::int[]", table, names, values, id)
	switch {
	case w.isNew:
		sql = fmt.Sprintf("INSERT INTO %s (%s) VALUES (%s) RETURNING '{}'::int[]", table, names, values)
	case w.values == nil && table == "lists": // the lock lets the deletion see all items
		_, _ = conn.Exec(ctx, "BEGIN; SELECT FROM lists WHERE id = "+id+" FOR UPDATE")
		const deleteSQL = "DELETE FROM lists WHERE id = %s RETURNING ARRAY(SELECT id FROM items WHERE list_id = %[1]s)"
		sql = fmt.Sprintf(deleteSQL, id)
	case w.values == nil:
		sql = fmt.Sprintf("DELETE FROM %s WHERE id = %s RETURNING '{}'::int[]", table, id)
	}

	var cascaded []int
	_, _ = conn.Exec(ctx, "BEGIN") // the next statement has its error
	if conn.QueryRow(ctx, sql).Scan(&cascaded) != nil {
		_, _ = conn.Exec(ctx, "ROLLBACK")
		return nil
	}
	if w.movedFrom != "" {
		return []write{w, {row: w.movedFrom}}
	}
	return append(ops.Map(cascaded, func(item int) write { return write{row: fmt.Sprint("items ", item)} }), w)
}

// commit records the writes while they still have their locks, so that the record has their order.
func (a *application) commit(conn *pgx.Conn, writes []write) {
	if writes == nil {
		return
	}
	a.record(writes...)
	if _, err := conn.Exec(a.tb.Context(), "COMMIT"); err != nil {
		a.tb.Error(err)
	}
}

// writeDuring runs a step of dbbot beside a writer, and beside open transactions that commit while the step waits.
func (a *application) writeDuring(step func()) {
	ctx := a.tb.Context()
	held := ops.Map(a.holders, func(conn *pgx.Conn) []write { return tryWrite(ctx, conn, a.drawWrite()) })
	free := a.drawWrite()
	a.waitsForTable.Store(false)

	var isDone atomic.Bool
	var others sync.WaitGroup
	others.Go(func() { a.commit(a.writer, tryWrite(ctx, a.writer, free)) })
	others.Go(func() {
		clustertest.Poll(ctx, 3*time.Minute, func() bool { return isDone.Load() || a.isStepWaiting() })
		for i, conn := range a.holders {
			a.commit(conn, held[i])
		}
	})

	defer others.Wait()
	defer isDone.Store(true)
	step()
}

func (a *application) isStepWaiting() (isWaiting bool) {
	const waitsSQL = `SELECT EXISTS (SELECT FROM pg_stat_activity
		WHERE datname = current_database() AND application_name <> 'application' AND wait_event_type = 'Lock')`
	err := a.watcher.QueryRow(a.tb.Context(), waitsSQL).Scan(&isWaiting)
	return err != nil || isWaiting || a.waitsForTable.Load()
}
