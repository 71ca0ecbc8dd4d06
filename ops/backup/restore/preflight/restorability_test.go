package preflight

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// CheckRestorability predicts what a restore would omit or refuse, before there is a backup.
func TestRestorabilityCheckPredictsMissingRightsAndExtensions(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	super, own := NewDatabaseWithOwner(t, "prophet")
	db := DatabaseName(t, super)
	clustertest.Exec(t, own, "CREATE TABLE orders (id int PRIMARY KEY)", "CREATE EXTENSION pgcrypto")
	checkRestorability := func(url string) string {
		t.Helper()
		conn := clustertest.Connect(t, super)
		tx, err := conn.Begin(t.Context())
		Must(t, err)
		properties, err := inventory.ReadDatabaseProperties(t.Context(), tx)
		Must(t, err)
		contents, err := inventory.Read(t.Context(), tx)
		Must(t, err)
		_ = conn.Close(t.Context())
		found, err := CheckRestorability(t.Context(),
			backup.Manifest{DatabaseProperties: properties, Contents: contents}, restore.Target{URL: ops.Secret(url)})
		Must(t, err)
		var all strings.Builder
		for _, f := range found {
			all.WriteString(f.Severity.String() + ": " + f.Summary + "\n")
		}
		return all.String()
	}
	if got := checkRestorability(super); !strings.Contains(got, "can be restored on ") || strings.Count(got, "\n") != 1 {
		t.Errorf("findings for a superuser = %s, want only that it can be restored", got)
	}
	if got := checkRestorability(own); !strings.Contains(got, "can be restored on ") || !strings.Contains(got, "cannot replace the live database: The role prophet cannot terminate sessions of others") {
		t.Errorf("findings without pg_signal_backend = %s, want that it cannot replace the live database", got)
	}
	clustertest.Exec(t, super, "GRANT pg_signal_backend TO prophet", "CREATE EXTENSION dblink", "CREATE EXTENSION pg_stat_statements", "CREATE ROLE foreigner",
		"CREATE TABLE theirs (id int)", "ALTER TABLE theirs OWNER TO foreigner")
	got := checkRestorability(own)
	for _, want := range []string{
		"the role prophet cannot create the extension dblink (42501)",
		"a restore skips the extension pg_stat_statements,",
		"GRANT foreigner TO prophet",
		"cannot replace the live database: dbbot could not restore the tables' owner foreigner",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("findings = %s\nwant %q", got, want)
		}
	}
	clustertest.Exec(t, super, "ALTER ROLE prophet NOCREATEDB")
	if got := checkRestorability(own); !strings.Contains(got, "cannot create databases") || strings.Contains(got, "can be restored") {
		t.Errorf("findings for %s without CREATEDB = %s, want that it cannot create databases", db, got)
	}
	if got := FindLeftovers(t, super); got != "" {
		t.Errorf("leftovers = %s, want none", got)
	}
}
