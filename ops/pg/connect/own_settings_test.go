package connect

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestTimesAreReadWithAnyDateStyle(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	database := QuoteIdent(clustertest.QueryText(t, url, "SELECT current_database()::text"))

	for _, style := range []string{"SQL, DMY", "German", "Postgres, DMY"} {
		clustertest.Exec(t, url, "ALTER DATABASE "+database+" SET DateStyle = '"+style+"'",
			"ALTER DATABASE "+database+" SET IntervalStyle = iso_8601")

		for _, isForReader := range []bool{false, true} {
			conn, err := Open(t.Context(), Options{URL: ops.Secret(url), IsForReader: isForReader})
			testkit.FailOnError(t, err)
			var querier RowQuerier = conn
			if isForReader {
				querier = Reader{Conn: conn}
			}

			var at time.Time
			var pause time.Duration
			const timesSQL = "SELECT '02/03/2026 12:00Z'::timestamptz, '1 h'::interval"
			err = querier.QueryRow(t.Context(), timesSQL).Scan(&at, &pause)
			if err != nil || at.Month() != time.March || pause != time.Hour {
				t.Errorf("%s, for a reader: %t: got %v, %v, %v, want March and an hour",
					style, isForReader, at, pause, err)
			}
			Close(conn)
		}
	}
}

func TestOnlyEndedSessionIsLostConnection(t *testing.T) {
	t.Parallel()
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))
	for _, test := range []struct {
		sql  string
		want bool
	}{
		{"SELECT 1 / 0", false},
		{"SELECT 'no number'::text", false},
		{"SELECT pg_terminate_backend(pg_backend_pid())::int", true},
		{"SELECT 1", true},
	} {
		var number int
		err := conn.QueryRow(t.Context(), test.sql).Scan(&number)
		if err == nil || IsLostConnection(err) != test.want {
			t.Errorf("%s: got %v, want a lost connection: %t", test.sql, err, test.want)
		}
	}
}
