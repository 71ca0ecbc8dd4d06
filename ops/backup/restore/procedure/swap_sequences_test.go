package procedure_test

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

func TestRestoreAndUndoRepeatNoIssuedNumber(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, `CREATE TABLE "Order" (id serial); CREATE TABLE gone (); CREATE SEQUENCE down INCREMENT -1;
		CREATE SEQUENCE restarted; CREATE SEQUENCE once; CREATE SEQUENCE unused; SELECT setval('restarted', 40)`)
	source, target := TakeBackup(t, url, BackupFormat{HasZstd: true}), NewTarget(url, DatabaseName(t, url))
	clustertest.Exec(t, url, `DROP TABLE gone; SELECT setval('"Order_id_seq"', 6), setval('down', -9), setval('restarted', 2), nextval('once')`)
	const nextSQL = `SELECT concat_ws(' ', nextval('"Order_id_seq"'), nextval('down'), nextval('restarted'), nextval('once'), nextval('unused'))`

	preview, err := previewRestoreOver(t.Context(), source, target)
	Must(t, err)
	if got := preview.Current.DataLoss.DroppedTables; !slices.Equal(got, []string{"public.gone"}) {
		t.Errorf("dropped tables = %q, want public.gone", got)
	}

	report, err := restoreOver(t.Context(), source, target, IgnoreProgress)
	Must(t, err)
	if got, want := QueryText(t, url, nextSQL), "7 -10 41 2 1"; got != want {
		t.Errorf("next numbers after the restore = %s, want %s", got, want)
	}

	_, err = procedure.UndoReplacement(t.Context(), target, report.RetainedName, IgnoreProgress)
	Must(t, err)
	if got, want := QueryText(t, url, nextSQL), "8 -11 42 3 2"; got != want {
		t.Errorf("next numbers after the undo = %s, want %s", got, want)
	}
}
