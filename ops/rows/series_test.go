package rows_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestSeriesIsUndoneAsWholeAndRefusesUnsavedChanges(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newOwnedDatabase(t, paymentsSchemaSQL, createTriggerSQL("TRIGGER react AFTER INSERT OR UPDATE OR DELETE ON payments",
		`UPDATE accounts SET balance = balance + coalesce(new.amount, 0) - coalesce(old.amount, 0) WHERE id = 1;
		IF new.note = 'log' THEN PERFORM write_log(''); END IF; IF new.note = 'clear' THEN DELETE FROM receipts; END IF`))
	series := saved.UndoTable{Request: 100, RequestedAt: time.Now()}
	limits := fix.SeriesLimits{Tables: []string{"public.payments", "public.accounts"}, Rows: 20}
	before := d.readState()

	for _, tt := range []struct{ sql, wantError string }{
		{"INSERT INTO payments VALUES (1, 1, 7), (3, 1, 8) ON CONFLICT (id) DO UPDATE SET amount = excluded.amount", ""},
		{"UPDATE payments SET note = 'log' WHERE id = 1", `"Audit Log", which dbbot could not restore`},
		{"UPDATE payments SET note = 'clear' WHERE id = 1", "receipts, which is not in the series"},
		{"DELETE FROM payments WHERE id <> 2", ""},
	} {
		effect, err := d.preview(tt.sql)
		d.failOnError(tt.sql, err)

		statement := fix.Statement{Node: parseStatement(t, tt.sql), SQL: tt.sql, ApprovedTriggers: effect.TriggerEffect}
		err = d.change(func(u saved.UndoTable) relation.TxFunc {
			var done saved.ChangeResult
			return fix.RunInSeries(u, series, limits, fix.Statements{statement}, effect.TotalRows(), &done)
		})
		if (err == nil) != (tt.wantError == "") || !strings.Contains(ops.ErrorMessage(err, ""), tt.wantError) {
			t.Errorf("%s: got %v, want error %q", tt.sql, err, tt.wantError)
		}
	}

	d.last = series
	d.undoLast()
	d.expectState("after the undo of the series", before)
}
