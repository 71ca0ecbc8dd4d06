package restores_test

import (
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/backup"
)

// The card of a restore repeats what the last verification could not restore.
func TestRestorePlanListsIncompleteObjects(t *testing.T) {
	left := backup.IncompleteObject{
		Object:   "foreign key has_parent of public.child",
		State:    "not validated",
		Why:      "it is violated",
		SQLState: "23503",
	}
	store := NightlyBackups()
	store.Backups[0].LastVerification.IncompleteObjects = []backup.IncompleteObject{left}
	_, tools := restoreTools(store)
	output := PlanAsText(t, tools, "restore latest over orders")
	if !strings.Contains(output, "has_parent of public.child is not validated") {
		t.Errorf("plan = %s\nwant the foreign key that is not validated", output)
	}
}
