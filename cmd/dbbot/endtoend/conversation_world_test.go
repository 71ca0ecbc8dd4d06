package endtoend

import (
	"os"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// prepareWorld adds what a conversation needs: its configuration, and often a shop.
func prepareWorld(t *testing.T, w *worldtest.World, name string, instances int) {
	t.Helper()
	databases := w.Databases

	switch {
	case name == "migrate_undo_schema.txt":
		w.File = "testdata/unusual.yml"
		w.Shop = programtest.NewPrismaShop(t, databases)
		w.Shop.Store = t.TempDir()
		w.Shop.BackupURL = databases.BackupURL(w.Shop.Database)
	case strings.HasPrefix(name, "migrate_undo"):
		w.File = "testdata/migrate_undo.yml"
		w.Shop = programtest.NewPrismaShop(t, databases)
	case name == "migrate_prisma.txt":
		w.File, w.Shop = "testdata/migrate.yml", programtest.NewPrismaShop(t, databases)
	case name == "migrate_drizzle.txt":
		w.File, w.Shop = "testdata/migrate.yml", programtest.NewDrizzleShop(t, databases)
	case name == "migrate_supabase.txt":
		w.File, w.Shop = "testdata/migrate.yml", programtest.NewSupabaseShop(t, databases)
	case name == "backup_quiet.txt":
		w.File, w.Shop = "testdata/backup.yml", programtest.NewShop(t, databases)
		w.Shop.Schedule, w.Shop.Notify = "*/5 * * * *", "failures"
		w.StartWithStoppedClock(t) // otherwise the schedule is due if the test begins just before one of its times
	case strings.HasPrefix(name, "backup_"):
		w.File, w.Shop = "testdata/backup.yml", programtest.NewShop(t, databases)
	case name == "migrate_on_rows.txt", name == "without_rows.txt":
		w.File, w.Shop = "testdata/rehearse.yml", programtest.NewShop(t, databases)
		w.Shop.RehearsalURL = strings.Replace(clustertest.Start(t, nil).URL("postgres"), "sslmode=disable",
			"sslmode=prefer", 1)
	case name == "migrate_drift.txt":
		w.File, w.Shop = "testdata/migrate.yml", programtest.NewShop(t, databases)
		w.StartWithStoppedClock(t)
	case name == "migrate_staging.txt":
		w.File, w.Shop = "testdata/migrate_staging.yml", programtest.NewShop(t, databases)
		w.Shop.RehearsalURL = programtest.NewShop(t, databases).URL
	case name == "migrate_policy.txt":
		w.File, w.Shop = "testdata/migrate_policy.yml", programtest.NewShop(t, databases)
	case name == "rewind_rds.txt": // the provider restores a whole server, so dbbot's own tables must be on another one
		w.File, w.Shop = "testdata/rewind.yml", programtest.NewShop(t, databases)
		// Without the proxy that stands for a managed service.
		w.State = strings.Replace(clustertest.Start(t, nil).URL("postgres"), "sslmode=disable", "sslmode=prefer", 1)
	case strings.HasPrefix(name, "rewind_"):
		w.File, w.Shop = "testdata/rewind.yml", programtest.NewShop(t, databases)
	case name == "merge_release.txt":
		w.FollowReleasesPage(t, databases)
	case strings.HasPrefix(name, "merge_release"):
		w.File, w.Shop = "testdata/merge_release.yml", programtest.NewMergedShop(t, databases)
		w.Vercel.Deploy(w.Shop.NewestBuild(t))
	case name == "merge_changes.txt":
		w.File = "testdata/merge_changes.yml"
		w.Shop = programtest.NewMergedShop(t, databases)
	case name == "merge_slower.txt":
		w.File, w.Shop = "testdata/merge.yml", programtest.NewMergedShop(t, databases)
		w.Shop.CountStatements(t, databases)
	case strings.HasPrefix(name, "merge_"):
		w.File, w.Shop = "testdata/merge.yml", programtest.NewMergedShop(t, databases)
		w.Shop.Quiet = name == "merge_commits.txt"
	case strings.HasPrefix(name, "deploy_"):
		w.File, w.Shop = "testdata/deploy.yml", programtest.NewShop(t, databases)
	case name == "release.txt":
		w.File, w.Shop = "testdata/release.yml", programtest.NewShop(t, databases)
	case name == "slow.txt":
		w.File, w.Shop = "testdata/migrate.yml", programtest.NewShop(t, databases)
		w.Shop.CountStatements(t, databases)
	case name == "query_undo.txt":
		w.AddQueryShop(t, databases)
		w.File = "testdata/query_undo.yml"
	case strings.HasPrefix(name, "query"):
		w.AddQueryShop(t, databases)
	case name == "usergroups.txt":
		w.File = "testdata/usergroups.yml"
	case name == "watch.txt" && instances > 1: // instances share the answers behind buttons through Redis
		w.File = writeConfigWithRedis(t, "testdata/watch.yml")
	case name == "watch.txt":
		w.File = "testdata/watch.yml"
	case strings.HasPrefix(name, "migrate_"), strings.HasPrefix(name, "run_"), name == "indexes.txt":
		w.File, w.Shop = "testdata/migrate.yml", programtest.NewShop(t, databases)
	}

	if strings.HasSuffix(name, "without_rows.txt") {
		w.File = writeConfigWithoutRows(t, w.File)
	}
}

// writeConfigWithoutRows returns the path of a copy of a configuration whose backups leave out request_logs.
func writeConfigWithoutRows(t *testing.T, path string) string {
	t.Helper()
	original, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	const setting = "without_rows: [request_logs]"
	addSetting := strings.NewReplacer(
		"backup: {", "backup: {"+setting+", ",
		"backup:\n", "backup:\n      "+setting+"\n")
	return configtest.WriteFile(t, addSetting.Replace(string(original)))
}

// writeConfigWithRedis returns the path of a copy of a configuration, which also names Redis.
func writeConfigWithRedis(t *testing.T, path string) string {
	t.Helper()
	withoutRedis, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return configtest.WriteFile(t, string(withoutRedis)+`redis: {url: "${REDIS_URL}"}`)
}
