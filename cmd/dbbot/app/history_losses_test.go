package app

import (
	"testing"

	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestDroppedTablesAreJudgedByTheDirectionOfTheWatchedHistory(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const (
		undoSQL    = "DELETE FROM django_migrations WHERE name = '0002'"
		alembicSQL = "DROP TABLE schema_migrations; CREATE TABLE alembic_version AS SELECT 'f7' AS version_num"

		notice   = "A migration by Django dropped 2 tables"
		critical = "🔴 shop has lost data"
		warning  = "🟠 Data of shop may be lost"
	)
	django := djangoHistorySQL + recordDjango("0001") + recordDjango("0002")

	for name, tt := range map[string]struct {
		history   string
		migration string
		want      string
	}{
		"two forwards":          {django, recordDjango("0003") + recordDjango("0004"), notice},
		"back":                  {django, undoSQL, critical},
		"back and one forwards": {django, undoSQL + recordDjango("0003"), critical},
		"back and two forwards": {django, undoSQL + recordDjango("0003") + recordDjango("0004"), critical},
		"back and again":        {django, undoSQL + recordDjango("0002"), critical},
		"unknown direction":     {alembicSQL, "UPDATE alembic_version SET version_num = '0c'", warning},
		"back to no version":    {alembicSQL, "DELETE FROM alembic_version", critical},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, problem.DataWiped, problemRow{prepare: inOrder(asOwner(tt.history), createLargeTables)})
			w.start()

			w.exec("VACUUM (FULL, FREEZE)", "DROP TABLE stock, prices;"+tt.migration)
			w.runChecks()
			w.runChecks()

			expectText(t, w.readChannel(), tt.want)
			if got := w.hasAlarm(); got != (tt.want != notice) {
				t.Errorf("the alarm is open: %t", got)
			}
		})
	}
}
