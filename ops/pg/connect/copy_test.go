package connect

import (
	"errors"
	"testing"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestPipeCopiesReportsTheSideThatFailed(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE first (n int)", "CREATE TABLE second (n int CHECK (n > 0))")
	writes := []string{"COPY first FROM STDIN (FORMAT binary)", "COPY second FROM STDIN;"}

	for _, tt := range []struct {
		query, wantCode string
		wantsRefusal    bool
		wantRows        string
	}{
		{"SELECT 1 / 0", pgerrcode.DivisionByZero, false, "0"},
		{"SELECT 0", pgerrcode.CheckViolation, true, "0"},
		{"SELECT generate_series(1, 20000)", "", false, "20001"},
	} {
		from, to := clustertest.Connect(t, url), clustertest.Connect(t, url)
		reads := []string{"COPY (SELECT 1) TO STDOUT (FORMAT binary);", "COPY (" + tt.query + ") TO STDOUT"}

		err := PipeCopies(t.Context(), from, reads, to, writes)

		refused, isRefused := errors.AsType[*RefusedCopyError](err)
		isSecondRefused := isRefused && refused.Statement == writes[1]
		rows := clustertest.QueryText(t, url, "SELECT count(*)::text FROM (TABLE first UNION ALL TABLE second) copied")
		if SQLState(err) != tt.wantCode || isSecondRefused != tt.wantsRefusal || rows != tt.wantRows {
			t.Errorf("%+v: got %s rows and the error %#v", tt, rows, err)
		}
		if !from.IsClosed() && from.Ping(t.Context()) != nil {
			t.Errorf("%s: the source is neither closed nor usable", tt.query)
		}
	}
}
