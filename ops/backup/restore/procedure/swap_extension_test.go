package procedure_test

import (
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// Like pgvector, earthdistance has a type, and only a superuser may create it.
func TestRepairSQLBringsBackExtensionAndTypesOfItsColumns(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	super, own := NewDatabaseWithOwner(t, "mapper")
	clustertest.Exec(t, super, "GRANT pg_signal_backend TO mapper", "CREATE EXTENSION earthdistance CASCADE")
	clustertest.Exec(t, own, "CREATE TABLE shops (id serial PRIMARY KEY, place earth NOT NULL)",
		"CREATE INDEX by_place ON shops USING gist (place)", "INSERT INTO shops (place) VALUES (ll_to_earth(50, 8))")
	source := TakeBackup(t, super, BackupFormat{HasZstd: true})

	report, err := restoreOver(t.Context(), source, NewTarget(own, DatabaseName(t, own)), IgnoreProgress)
	Must(t, err)
	clustertest.Exec(t, super, backup.FormatRepairScript(report.IncompleteObjects))

	const searchSQL = `SELECT concat_ws(' ', id, pg_typeof(place), to_regclass('by_place')) FROM shops
		WHERE earth_box(ll_to_earth(50, 8), 1000) @> place`
	if got := QueryText(t, own, searchSQL); got != "1 earth by_place" {
		t.Errorf("search after the repair = %q, want the shop, with its type and its index", got)
	}
}
