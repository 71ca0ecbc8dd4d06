package storage

import (
	"reflect"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/status/trend"
)

// Another process, and one of the next version, reads what was stored, and each reading is deleted after a day.
func TestOneStatementReadingOfEachDayIsKeptForTwoWeeks(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	_, err := s.pool.Exec(t.Context(), `INSERT INTO dbbot.statement_readings
		SELECT 'orders', date_trunc('day', now(), 'UTC') - ago::interval, $1, '{}'
		FROM unnest(ARRAY['400 hours', '100 hours', '99 hours', '98 hours', '60 hours']) ago`, statementReadingFormat)
	if err == nil {
		err = s.AddStatementReading(t.Context(), "orders", trend.StatementReading{})
	}
	if err != nil {
		t.Fatal(err, causeOf(err))
	}

	if all, err := s.ListAllStatementReadings(t.Context(), "orders"); err != nil || len(all) != 3 {
		t.Errorf("all readings = %+v, %v, want those of 3 days", all, err)
	}
	if recent, err := s.ListStatementReadings(t.Context(), "orders"); err != nil || len(recent) != 1 {
		t.Errorf("recent readings = %+v, %v, want 1", recent, err)
	}

	if _, age, err := s.FindStatementReading(t.Context(), "orders", time.Hour); err != nil || age < 60*time.Hour || age > 90*time.Hour {
		t.Errorf("age = %s, %v, want the newest reading that is old enough", age, err)
	}
}

func TestStatementReadingsRoundTripAndExpireAfterOneDay(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	started := time.Date(2026, 11, 22, 12, 0, 0, 123456000, time.UTC)
	reading := trend.StatementReading{
		ServerStartedAt: started, CountedSince: started.Add(time.Hour), CountedSeconds: 61.5, EvictionCount: 3,
		Statements: map[int64]trend.StatementCost{-9007199254740993: {Calls: 7, Milliseconds: 1.25, Rows: 8, Blocks: 9}},
		Indexes:    []trend.UsedIndex{{Name: "by customer", Table: "public.orders", FirstColumn: "customer_id", Definition: "CREATE INDEX …"}},
	}
	add := func(database string, r trend.StatementReading) {
		t.Helper()
		if err := s.AddStatementReading(t.Context(), database, r); err != nil {
			t.Fatal(err, causeOf(err))
		}
	}
	age := func(by time.Duration) {
		t.Helper()
		if _, err := s.pool.Exec(t.Context(), "UPDATE dbbot.statement_readings SET at = at - $1::interval", by); err != nil {
			t.Fatal(err)
		}
	}
	add("reporting", trend.StatementReading{})
	age(24 * time.Hour)
	add("orders", trend.StatementReading{})
	age(2 * time.Hour)
	add("orders", reading)
	if _, err := s.pool.Exec(t.Context(), "INSERT INTO dbbot.statement_readings VALUES ('orders', now() + interval '1 hour', $1, 'other')", statementReadingFormat+1); err != nil {
		t.Fatal(err)
	}
	other := openStore(t, databaseURL)
	found, err := other.ListStatementReadings(t.Context(), "orders")
	if err != nil || len(found) != 2 {
		t.Fatalf("readings = %+v, %v; want 2", found, err)
	}
	last, err := other.FindLastStatementReadings(t.Context())
	if err != nil || len(last) != 1 || !last["orders"].Equal(found[1].At) {
		t.Errorf("last readings = %v, %v; want only the newest of orders", last, err)
	}
	if found[1].At = (time.Time{}); !reflect.DeepEqual(found[1], reading) {
		t.Errorf("read %+v\nwant %+v", found[1], reading)
	}
}
