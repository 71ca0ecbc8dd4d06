package services

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

func TestOnlyRestoreURLOnAnotherServerMakesRestoresUseMigrateURL(t *testing.T) {
	const pooler = "@aws-0-eu-west-1.pooler.supabase.com/postgres"
	for _, tt := range []struct {
		migrate, restore ops.Secret
		isUsed           bool
	}{
		{"postgres://owner@db/shop", "", false},
		{"postgres://owner@db/shop", "postgres://restorer@db:5432/postgres", false},
		{"postgres://owner@db/shop", "postgres://restorer@spare/postgres", true},
		{"postgres://postgres.live" + pooler, "postgres://postgres.spare" + pooler, true},
	} {
		got := BackupDatabase(config.Database{MigrateURL: tt.migrate, RestoreURL: tt.restore}).ReplaceURL
		if (got == tt.migrate) != tt.isUsed {
			t.Errorf("restore_url %s: migrate_url is used = %t, want %t", tt.restore.Reveal(), !tt.isUsed, tt.isUsed)
		}
	}
}

func TestLiveDatabaseIsReplacedAlthoughCopiesGoToAnotherServer(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	live, spare := clustertest.Start(t, nil), clustertest.Start(t, nil)
	url := live.URL("shop")
	clustertest.Exec(t, live.URL("postgres"), "CREATE DATABASE shop")
	clustertest.Exec(t, url, "CREATE TABLE orders AS SELECT 1 AS id")
	cfg := config.Config{Databases: []config.Database{{
		Name: "shop", URL: ops.Secret(url), MigrateURL: ops.Secret(url), RestoreURL: ops.Secret(spare.URL("postgres")),
		Backup: &config.Backup{Store: "file://" + t.TempDir()},
	}}}
	cfg.State.URL = ops.Secret(live.URL("postgres"))
	b := NewBackups(cfg)
	defer b.Close()
	manifest, origin := takeBackup(t, b, 1)
	clustertest.Exec(t, url, "DELETE FROM orders")

	named, err := b.PreviewRestore(t.Context(), "shop", manifest.ID, service.Destination{Name: "shop", ReplacesLive: true})
	if err != nil || len(named.Faults) > 0 || named.SystemID != manifest.Server.SystemID {
		t.Errorf("preview with the name, as at a terminal = %+v, %v; want the live server", named, err)
	}

	report, err := b.Restore(t.Context(), "shop", manifest.ID, service.Destination{ReplacesLive: true}, origin, ignoreProgress)
	if err != nil || clustertest.QueryText(t, url, "SELECT count(*)::text FROM orders") != "1" {
		t.Fatalf("restore = %+v, %v; want the row back", report, err)
	}
	if outcome, err := b.CleanUpAndFindRestoreOutcome(t.Context(), "shop", origin); err != nil || outcome.RetainedName != report.RetainedName {
		t.Errorf("outcome after a crash = %+v, %v; want the finished restore", outcome, err)
	}

	toCopy := service.Destination{Name: "glance", DropAt: time.Now().Add(time.Hour)}
	if _, err := b.Restore(t.Context(), "shop", manifest.ID, toCopy, service.Origin{}, ignoreProgress); err != nil {
		t.Fatal(err)
	}
	clustertest.Exec(t, spare.URL("glance"), "SELECT FROM orders")
	for _, name := range []string{"glance", report.RetainedName} {
		if err := b.DropRetainedDatabase(t.Context(), "shop", name); err != nil {
			t.Errorf("dropping %s = %v, want no error", name, err)
		}
	}

	clustertest.Exec(t, url, "CREATE ROLE weak LOGIN PASSWORD 'weak'")
	preview, err := b.Preflight(t.Context(), "shop")
	if err != nil {
		t.Fatal(err)
	}
	cfg.Databases[0].MigrateURL = ops.Secret(clustertest.URLForRole(t, url, "weak", "weak"))
	findings, err := NewBackups(cfg).CheckRestorability(t.Context(), "shop", preview)
	_, warns := ops.Find(findings, func(f ops.Finding) bool {
		return f.Severity == ops.Warning && strings.Contains(f.Summary, "weak CREATEDB")
	})
	if err != nil || !warns {
		t.Errorf("findings = %+v, %v; want a warning about the role of migrate_url", findings, err)
	}
}

// A branch has the system identifier and the databases of its parent.
func TestBranchOfRestoreURLIsNeverReplacedInPlaceOfLiveDatabase(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	live := hosted.StartNeon(t)
	url := live.OwnerURL()
	clustertest.Exec(t, url, "CREATE TABLE orders AS SELECT 1 AS id")
	branchURL := live.StartNeonBranch(t, "spare").OwnerURL()
	cfg := config.Config{Databases: []config.Database{{
		Name: "shop", URL: ops.Secret(url), MigrateURL: ops.Secret(url), RestoreURL: ops.Secret(branchURL),
		Backup: &config.Backup{Store: "file://" + t.TempDir()},
	}}}
	cfg.State.URL = ops.Secret(clustertest.NewDatabase(t))
	b := NewBackups(cfg)
	defer b.Close()
	manifest, origin := takeBackup(t, b, 1)
	clustertest.Exec(t, url, "DELETE FROM orders")
	clustertest.Exec(t, branchURL, "UPDATE orders SET id = 7")

	_, err := b.Restore(t.Context(), "shop", manifest.ID, service.Destination{ReplacesLive: true}, origin, ignoreProgress)
	testkit.FailOnError(t, err)
	const sql = "SELECT coalesce(sum(id), 0)::text FROM orders"
	if inLive, inBranch := clustertest.QueryText(t, url, sql), clustertest.QueryText(t, branchURL, sql); inLive != "1" || inBranch != "7" {
		t.Errorf("ids = %s in the live database and %s in the branch, want 1 and 7", inLive, inBranch)
	}

	cfg.Databases[0].MigrateURL = ""
	withoutOwner := NewBackups(cfg)
	defer withoutOwner.Close()
	if err := withoutOwner.CheckLiveReplaceable(t.Context(), "shop"); err == nil || !strings.Contains(err.Error(), "another server") {
		t.Errorf("without migrate_url: error = %v, want a refusal", err)
	}
}
