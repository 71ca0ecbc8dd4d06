package migrations

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres"
)

// A failed migration of Supabase or Drizzle is only in dbbot's own record. If that was not read, the migration may not seem pending.
func TestUnreadableFailureRecordMakesMigrationStateUnknown(t *testing.T) {
	files := FolderReading{Set: migrate.MigrationSet{Tool: migrate.Supabase}}
	status := postgres.Status{}
	if got := CompareMigrationsWithFolder(status, files).Finding().Severity; got != ops.OK {
		t.Errorf("severity with a readable record = %v, want OK", got)
	}
	status.UnfinishedMigrations.Fault = &ops.Error{Message: "The server did not answer in time."}
	if got := CompareMigrationsWithFolder(status, files).Finding().Severity; got != ops.Unknown {
		t.Errorf("severity = %v, want unknown", got)
	}
}
