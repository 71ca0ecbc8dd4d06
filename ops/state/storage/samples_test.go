package storage

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/status/trend"
	"github.com/dbbot/dbbot/ops/testkit"
)

// newReading returns a reading with the values that a test needs.
func newReading(database string, running, connections, transactions int64) trend.Reading {
	l := trend.Reading{Database: database, UptimeSeconds: &running}
	l.Connections, l.Transactions = &connections, &transactions
	return l
}

// backdateSamples moves all samples into the past, as if the given time had gone by.
func backdateSamples(tb testing.TB, s *Store, by time.Duration) {
	tb.Helper()
	const away = "interval '1000 years'" // moves the rows away and back, so that none conflicts with another on the way
	for _, sql := range []string{
		"UPDATE dbbot.looks SET at = at - $1::interval",
		"UPDATE dbbot.samples SET at = at - $1::interval - " + away, "UPDATE dbbot.samples SET at = at + " + away + " WHERE $1::interval IS NOT NULL",
	} {
		if _, err := s.pool.Exec(tb.Context(), sql, by); err != nil {
			tb.Fatal(err)
		}
	}
}

func addSamples(tb testing.TB, s *Store, readings ...trend.Reading) {
	tb.Helper()
	if err := s.AddSamples(tb.Context(), readings); err != nil {
		tb.Fatal(err, causeOf(err))
	}
}

func formatHistory(tb testing.TB, s *Store, database string, back time.Duration) string {
	tb.Helper()
	h, err := s.ReadHistory(tb.Context(), database, back)
	if err != nil {
		tb.Fatal(err, causeOf(err))
	}
	var out []string
	for _, p := range h.Points {
		out = append(out, fmt.Sprintf("%s/%s in %s", formatOptionalInt(p.Connections), formatOptionalInt(p.Transactions), formatOptionalInt(p.Seconds)))
	}
	return strings.Join(out, ", ")
}

func formatOptionalInt(n *int64) string {
	if n == nil {
		return "?"
	}
	return fmt.Sprint(*n)
}

func TestSamplesStoreIncreaseSincePreviousReading(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	minute := int64(60)
	for i, l := range []trend.Reading{
		newReading("orders", 1000, 5, 700),               // the first reading has no previous one
		newReading("orders", 1000+minute, 6, 760),        // a minute later
		{Database: "orders"},                             // unavailable
		newReading("orders", 1000+3*minute, 7, 880),      // available again without a restart, so the increase is known
		newReading("orders", 10, 8, 900),                 // after a restart
		newReading("orders", 10+minute, 9, 3),            // after a reset of the counters
		newReading("orders", 10+2*minute, 9, 33),         // the counters continue
		newReading("orders", 99_999+3*minute, 9, 99_999), // another server
	} {
		if i > 0 {
			backdateSamples(t, s, time.Minute)
		}
		addSamples(t, s, l)
	}
	want := "5/? in ?, 6/60 in 60, ?/? in ?, 7/120 in 120, 8/? in ?, 9/? in ?, 9/30 in 60, 9/? in ?"
	late := strings.NewReplacer("in 61", "in 60", "in 62", "in 60", "in 121", "in 120", "in 122", "in 120") // the test itself takes a moment
	if got := late.Replace(formatHistory(t, s, "orders", time.Hour)); got != want {
		t.Errorf("\n got %s\nwant %s", got, want)
	}
}

func TestHistoryHasServerTotalsFromFirstReading(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	addSamples(t, s, newReading("orders", 1000, 5, 700))

	for database, want := range map[string]string{"orders": "700", "unread": "?"} {
		history, err := s.ReadHistory(t.Context(), database, time.Hour)
		testkit.FailOnError(t, err)

		if got := formatOptionalInt(history.Totals.Transactions); got != want {
			t.Errorf("transactions of %s = %s, want %s", database, got, want)
		}
	}
}

// The points of a history are aligned with its start, whatever their width is.
func TestHistoryPointsAreAlignedToTheirWidth(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	addSamples(t, s, newReading("orders", 1, 1, 1))
	if _, err := s.pool.Exec(t.Context(), `INSERT INTO dbbot.samples (database, step, at, looks, up)
		SELECT 'orders', 60, at, 60, 60 FROM generate_series(date_trunc('hour', now()) - interval '390 days', now() - interval '15 days', '6 hours') at`); err != nil {
		t.Fatal(err)
	}
	for _, days := range []int{1, 7, 30, 90, 180, 380} {
		h, err := s.ReadHistory(t.Context(), "orders", time.Duration(days)*24*time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range h.Points {
			if off := p.At.Sub(h.FirstPointAt) % h.PointWidth; off != 0 {
				t.Errorf("%d days, in steps of %s: a point is off by %s, want 0", days, h.PointWidth, off)
				break
			}
		}
	}
}

// readTotals returns the merged values of all samples of a database until a time: the maximum of gauges and the sum of
// counters.
func readTotals(tb testing.TB, s *Store, database string, until time.Time) (out string) {
	tb.Helper()
	sql := "SELECT concat_ws(' ', " + expandColumns(gaugeColumns, "max($)") + ", " + expandColumns(summedColumns,
		"sum($)") + ") FROM dbbot.samples WHERE database = $1 AND at <= $2"
	if err := s.pool.QueryRow(tb.Context(), sql, database, until).Scan(&out); err != nil {
		tb.Fatal(err)
	}
	return out
}

func countSamples(tb testing.TB, s *Store, step int) (n int) {
	tb.Helper()
	if err := s.pool.QueryRow(tb.Context(), "SELECT count(*) FROM dbbot.samples WHERE step = $1", step).Scan(&n); err != nil {
		tb.Fatal(err)
	}
	return n
}

// randomSamplesSQL creates samples of past minutes, all different and with all kinds of gaps. There may be a real sample among
// them, because a minute can end at any time.
const randomSamplesSQL = `INSERT INTO dbbot.samples (database, step, at, looks, up, connections, size, lag, seconds, transactions, hit, read, spent)
	SELECT 'orders', 1, at, 1, (random() < 0.9)::int, nullif(round(random() * 40), 7), random() * 1e12, nullif(round(random() * 9), 3), 60,
		nullif(round(random() * 1e6), 0), random() * 1e9, CASE WHEN random() < 0.5 THEN random() * 1e9 END, random() * 6e4
	FROM generate_series(date_trunc('minute', now()) - $1::interval, now() - interval '1 minute', '1 minute') at WHERE random() < 0.97 ON CONFLICT DO NOTHING`

// However often samples are merged, and by how many instances at the same time, nothing is lost or counted twice.
func TestConcurrentSampleMergingPreservesTotals(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	at := newStateDatabase(t)
	instances := []*Store{openStore(t, at), openStore(t, at)}
	s := instances[0]
	addSamples(t, s, newReading("orders", 1, 1, 1))
	if _, err := s.pool.Exec(t.Context(), randomSamplesSQL, 20*24*time.Hour); err != nil {
		t.Fatal(err)
	}
	begun := time.Now().Truncate(time.Minute).Add(-time.Second) // the readings of this test may belong to one minute or to two
	want := readTotals(t, s, "orders", begun)
	var all sync.WaitGroup
	for n := range 8 {
		all.Go(func() {
			for range 4 {
				if err := instances[n%2].AddSamples(t.Context(), []trend.Reading{newReading("orders", 1, 1, 1)}); err != nil {
					t.Error(err, causeOf(err))
				}
			}
		})
	}
	all.Wait()
	for range 6 { // concurrent merges find much the same rows
		addSamples(t, s, newReading("orders", 1, 1, 1))
	}
	if got := readTotals(t, s, "orders", begun); got != want {
		t.Errorf("\n got %s\nwant %s", got, want)
	}
	if minutes, tens, hours := countSamples(t, s, 1), countSamples(t, s, 10), countSamples(t, s, 60); minutes > 24*60+11 || tens > 13*24*6+7 || hours < 6*24-1 || hours > 6*24+1 {
		t.Errorf("%d minutes, %d steps of ten, %d hours; want about 1, 13 and 6 days of them", minutes, tens, hours)
	}
	backdateSamples(t, s, 400*24*time.Hour+time.Hour)
	for range 8 {
		addSamples(t, s, newReading("orders", 1, 1, 1))
	}
	if left := readTotals(t, s, "orders", time.Now()); countSamples(t, s, 1) > 2 || countSamples(t, s, 10)+countSamples(t, s, 60) > 1 {
		t.Errorf("totals after 400 days = %s, want the old samples deleted", left)
	}
}

// Instances that read the databases in the same minute store one sample, and count each increase once.
func TestConcurrentCounterReadingsStoreIncreaseOnce(t *testing.T) {
	t.Parallel()
	at := newStateDatabase(t)
	instances := []*Store{openStore(t, at), openStore(t, at)}
	addSamples(t, instances[0], newReading("orders", 100, 1, 1000), newReading("reporting", 100, 1, 1000))
	backdateSamples(t, instances[0], 5*time.Minute)
	var all sync.WaitGroup
	for n := range 10 {
		all.Go(func() {
			readings := []trend.Reading{newReading("orders", 400, 2, 1500), newReading("reporting", 400, 2, 1500)}
			if n%2 == 0 {
				readings[0], readings[1] = readings[1], readings[0]
			}
			if err := instances[n%2].AddSamples(t.Context(), readings); err != nil {
				t.Error(err, causeOf(err))
			}
		})
	}
	all.Wait()
	for _, database := range []string{"orders", "reporting"} {
		h, err := instances[1].ReadHistory(t.Context(), database, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		var counted int64
		for _, p := range h.Points[1:] {
			if p.Transactions != nil {
				counted += *p.Transactions
			}
		}
		if counted != 500 {
			t.Errorf("%s: %d transactions, want 500", database, counted)
		}
	}
}

// BenchmarkSample measures what one minute of 20 databases costs the state database, including the merging of older
// samples. It also reports how much disk space a year of one database needs.
//
//	go test -run - -bench BenchmarkSample ./ops/state/storage
func BenchmarkSample(b *testing.B) {
	s := openStore(b, newStateDatabase(b))
	readings := make([]trend.Reading, 20)
	for i := range readings {
		readings[i] = newReading(fmt.Sprint("database-", i), 1000, 20, 1e6)
	}
	addSamples(b, s, readings...)
	year := `INSERT INTO dbbot.samples SELECT 'orders', step, at, step, step, 20, 97, 3, 1, 0, 3e10 + extract(epoch FROM at), 12, 1e5, 60 * step, 1e5, 10, 1e7, 1e4, 6e4, 0, 0 FROM (
		SELECT 1 AS step, at FROM generate_series(now() - interval '1 day', now(), '1 minute') at
		UNION ALL SELECT 10, at FROM generate_series(now() - interval '14 days', now() - interval '1 day', '10 minutes') at
		UNION ALL SELECT 60, at FROM generate_series(now() - interval '365 days', now() - interval '14 days', '1 hour') at) x`
	if _, err := s.pool.Exec(b.Context(), year); err != nil {
		b.Fatal(err)
	}
	var bytes int64
	if err := s.pool.QueryRow(b.Context(), "SELECT pg_total_relation_size('dbbot.samples')").Scan(&bytes); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		b.StopTimer()
		if _, err := s.pool.Exec(b.Context(), "DELETE FROM dbbot.samples WHERE database <> 'orders'"); err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
		addSamples(b, s, readings...)
	}
	b.ReportMetric(float64(bytes), "bytes/database-year")
}
