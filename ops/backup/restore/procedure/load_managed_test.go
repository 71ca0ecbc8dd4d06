package procedure_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// On a managed service without superusers, the application still finds and can use its tables.
func TestManagedServiceRestoreKeepsApplicationAsTableOwner(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	admin, app := clustertest.CreateManagedRoles(t, url)
	clustertest.Exec(t, app, "CREATE TABLE orders (id int PRIMARY KEY)", "INSERT INTO orders SELECT generate_series(1, 50)")
	s := TakeBackup(t, admin, BackupFormat{HasZstd: true})
	clustertest.Exec(t, app, "DELETE FROM orders")
	target := NewTarget(admin, DatabaseName(t, url))
	if preview, err := previewRestoreOver(t.Context(), s, target); err != nil || len(preview.Faults) > 0 {
		t.Fatalf("faults = %q, %v; want none", preview.Faults, err)
	}
	r, err := restoreOver(t.Context(), s, target, IgnoreProgress)
	if err != nil || len(r.IncompleteTables)+len(r.IncompleteObjects) > 0 {
		t.Fatalf("restore = %+v, %v; want it complete", r, err)
	}
	clustertest.Exec(t, app, "INSERT INTO orders VALUES (51)", "ALTER TABLE orders ADD note text")
	n := QueryText(t, app,
		"SELECT concat(count(*), tableowner = current_user) FROM orders, pg_tables WHERE tablename = 'orders' "+
			"GROUP BY tableowner")
	if !strings.HasPrefix(n, "51t") {
		t.Errorf("rows and ownership = %s, want 51t", n)
	}
	_, err = dbserver.DropRetainedDatabase(t.Context(), target, r.RetainedName)
	Must(t, err)
}
