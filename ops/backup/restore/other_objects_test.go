package restore

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/archive"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestObjectsOfProviderAndMonitoringAreOnlyNoted(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	super, own := newDatabaseWithOwner(t, "tenant")
	clustertest.Exec(t, own, "CREATE TABLE orders AS SELECT 1 AS id")
	clustertest.Exec(t, super, "CREATE ROLE azuresu SUPERUSER", "CREATE EXTENSION pg_stat_statements", `SET ROLE azuresu; CREATE SCHEMA service;
		CREATE FUNCTION service.watch() RETURNS event_trigger LANGUAGE plpgsql SET log_min_messages = fatal AS 'BEGIN END';
		CREATE EVENT TRIGGER watch ON sql_drop EXECUTE FUNCTION service.watch()`)
	s := takeBackup(t, super, backupFormat{zstd: true})

	v, err := Verify(t.Context(), s, Target{URL: ops.Secret(own)}, backup.VerifyByRestoring, ignoreProgress)
	if err != nil || v.Method != backup.VerifyByRestoring || len(v.Problems)+len(v.IncompleteObjects) > 0 || len(v.Notes) != 1 {
		t.Fatalf("verification = %+v, %v; want a restore with one note", v, err)
	}
	for _, want := range []string{"pg_stat_statements is left out", "service.watch() is left out", "Event trigger watch is left out"} {
		if !strings.Contains(v.Notes[0], want) {
			t.Errorf("note = %q, want %q", v.Notes[0], want)
		}
	}

	s.Backup.Contents.Tables[0].Rows++
	v, err = Verify(t.Context(), s, Target{URL: ops.Secret(own)}, backup.VerifyByRestoring, ignoreProgress)
	if err != nil || v.Method != backup.VerifyByRestoring || len(v.Problems) != 1 {
		t.Errorf("verification with a missing row = %+v, %v; want a restore with one problem", v, err)
	}
}

// The archive has the rows of an extension's table without the table itself, as it has those of Supabase's vault.secrets.
func TestRefusedRowsOfExtensionAreMissingOnlyInRealRestore(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE secrets AS SELECT 1 AS id", "CREATE TABLE empty (id int)",
		"ALTER EXTENSION plpgsql ADD TABLE secrets", "ALTER EXTENSION plpgsql ADD TABLE empty",
		"UPDATE pg_extension SET extconfig = ARRAY['secrets'::regclass, 'empty'::regclass]::oid[], extcondition = '{\"\", \"\"}'",
		"CREATE TABLE orders AS SELECT 1 AS id")
	s := takeBackup(t, url, backupFormat{zstd: true})

	v, err := Verify(t.Context(), s, Target{URL: ops.Secret(url)}, backup.VerifyByRestoring, ignoreProgress)
	if notes := strings.Join(v.Notes, " "); err != nil || len(v.Problems) > 0 || !strings.Contains(notes, "Table public.secrets is not filled") {
		t.Errorf("verification = %+v, %v; want only a note about the table", v, err)
	}

	r, err := restoreInto(t.Context(), s, newTarget(url, "with_secrets"), ignoreProgress)
	if err != nil || len(r.IncompleteTables) != 1 || !strings.HasPrefix(r.IncompleteTables[0], "The rows of table public.secrets are missing") {
		t.Errorf("restore = %+v, %v; want only the rows of secrets missing", r, err)
	}

	if r.checkMayReplace(s.Backup) == nil {
		t.Error("the live database may be replaced without a verification, want a refusal")
	}
	s.Backup.LastVerification = &v
	if err := r.checkMayReplace(s.Backup); err != nil || len(v.IncompleteOtherTables) != 1 {
		t.Errorf("after the verification: error = %v, tables = %q; want no error and one table", err, v.IncompleteOtherTables)
	}
}

func TestTriggersOnTablesOfProviderBelongToApplication(t *testing.T) {
	run := &restoreRun{archive: &archiveInput{Reader: &archive.Reader{}}}
	for kind, want := range map[string]bool{"TRIGGER": true, "POLICY": true, "INDEX": false} {
		entry := &archive.Entry{Kind: kind, Schema: "auth", Owner: "supabase_auth_admin"}
		if got := run.belongsToApplication(entry); got != want {
			t.Errorf("%s belongs to the application = %t, want %t", kind, got, want)
		}
	}
}

func TestVerificationOnlyReadsWithoutRoom(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE orders AS SELECT 1 AS id")
	s := takeBackup(t, url, backupFormat{zstd: true})
	withRoom := func(free int64) SpaceReader {
		return func(context.Context) (usedBytes, limitBytes int64) { return 1 << 30, 1<<30 + free }
	}

	for name, tt := range map[string]struct {
		neonLimit string
		provider  SpaceReader
		want      backup.VerifyMethod
	}{
		"Neon is full":           {neonLimit: "1MB", want: backup.VerifyByReading},
		"Neon has room":          {neonLimit: "1TB", want: backup.VerifyByRestoring},
		"Neon without a limit":   {neonLimit: "-1", want: backup.VerifyByRestoring},
		"the provider is full":   {provider: withRoom(s.Backup.Server.Bytes), want: backup.VerifyByReading},
		"the provider has room":  {provider: withRoom(2 * s.Backup.Server.Bytes), want: backup.VerifyByRestoring},
		"the provider is beyond": {provider: withRoom(-1), want: backup.VerifyByReading},
	} {
		clustertest.Exec(t, url, "ALTER DATABASE postgres SET neon.max_cluster_size = '"+tt.neonLimit+"'")
		v, err := Verify(t.Context(), s, Target{URL: ops.Secret(url), ReadLiveSpace: tt.provider}, backup.VerifyByRestoring, ignoreProgress)
		hasReason := strings.HasPrefix(v.NotRestoredReason, "A test restore needs about ")
		if err != nil || len(v.Problems) > 0 || v.Method != tt.want || hasReason != (tt.want == backup.VerifyByReading) {
			t.Errorf("%s: verification = %+v, %v; want the method %s", name, v, err, tt.want)
		}
	}
	clustertest.Exec(t, url, "ALTER DATABASE postgres RESET neon.max_cluster_size")
}
