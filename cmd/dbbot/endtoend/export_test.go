package endtoend

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestAskPrintsCompleteCSVOrNothing(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	databases := programtest.TakeDatabases(t)
	w := worldtest.NewWorld(t, databases, 1, func(w *worldtest.World) { w.AddQueryShop(t, databases) })

	for _, tt := range []struct {
		words                  []string
		wantOutput, wantStderr string
	}{
		{[]string{"query", `SELECT -5 AS "=n", '@a' AS t`, "shop"}, "'=n,t\n-5,'@a\n", "1 row"},
		{[]string{"query", "SELECT generate_series(0, 100000)", "shop"}, "", "more than 100,000 rows"},
		{[]string{"query", "SELECT 1", "trial"}, "", "CSV files are off for trial."},
		{[]string{"status", "shop"}, "", "only for the rows of a query"},
		{[]string{"--json", "query", "SELECT 1", "shop"}, "", "cannot be combined"},
	} {
		var output, stderr programtest.LockedBuffer
		args := append([]string{"ask", "--config", w.File, "--csv"}, tt.words...)
		code := programtest.Program.Run(t.Context(), args, w.LookupEnv, &output, &stderr)

		wantCode := 0
		if tt.wantOutput == "" {
			wantCode = 2
		}
		if code != wantCode || output.String() != tt.wantOutput || !strings.Contains(stderr.String(), tt.wantStderr) {
			t.Errorf("%q: exit %d, output %q, errors %q; want %d, %q and %q",
				tt.words, code, output.String(), stderr.String(), wantCode, tt.wantOutput, tt.wantStderr)
		}
	}
}
