package procedure_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

func TestObjectsOfProviderAndMonitoringAreOnlyNoted(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	super, own := NewDatabaseWithOwner(t, "tenant")
	clustertest.Exec(t, own, "CREATE TABLE orders AS SELECT 1 AS id")
	clustertest.Exec(t, super, "CREATE ROLE azuresu SUPERUSER", "CREATE EXTENSION pg_stat_statements",
		`SET ROLE azuresu; CREATE SCHEMA service;
		CREATE FUNCTION service.watch() RETURNS event_trigger LANGUAGE plpgsql SET log_min_messages = fatal
			AS 'BEGIN END';
		CREATE EVENT TRIGGER watch ON sql_drop EXECUTE FUNCTION service.watch()`)
	s := TakeBackup(t, super, BackupFormat{HasZstd: true})

	v, err := verify.Backup(t.Context(), s, newTargetWithRoom(own), backup.VerifyByRestoring, IgnoreProgress)
	if err != nil || v.Method != backup.VerifyByRestoring || len(v.Problems)+len(v.IncompleteObjects) > 0 ||
		len(v.Notes) != 1 {
		t.Fatalf("verification = %+v, %v; want a restore with one note", v, err)
	}
	for _, want := range []string{
		"pg_stat_statements is left out", "service.watch() is left out", "Event trigger watch is left out",
	} {
		if !strings.Contains(v.Notes[0], want) {
			t.Errorf("note = %q, want %q", v.Notes[0], want)
		}
	}

	s.Backup.Contents.Tables[0].Rows++
	v, err = verify.Backup(t.Context(), s, newTargetWithRoom(own), backup.VerifyByRestoring, IgnoreProgress)
	if err != nil || v.Method != backup.VerifyByRestoring || len(v.Problems) != 1 {
		t.Errorf("verification with a missing row = %+v, %v; want a restore with one problem", v, err)
	}
}
