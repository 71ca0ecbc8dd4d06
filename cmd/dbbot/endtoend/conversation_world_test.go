package endtoend

import (
	"os"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// conversationWorld returns what a conversation needs: its configuration, and often a shop.
func conversationWorld(t *testing.T, name string, databases programtest.Databases, instances int) (with func(*world)) {
	t.Helper()
	with = func(*world) {}
	switch {
	case name == "migrate_prisma.txt":
		with = func(w *world) { w.file, w.shop = "testdata/migrate.yml", programtest.NewPrismaShop(t, databases) }
	case name == "migrate_drizzle.txt":
		with = func(w *world) { w.file, w.shop = "testdata/migrate.yml", programtest.NewDrizzleShop(t, databases) }
	case name == "migrate_supabase.txt":
		with = func(w *world) { w.file, w.shop = "testdata/migrate.yml", programtest.NewSupabaseShop(t, databases) }
	case name == "backup_quiet.txt":
		with = func(w *world) {
			w.file, w.shop = "testdata/backup.yml", programtest.NewShop(t, databases)
			w.shop.Schedule, w.shop.Notify = "*/5 * * * *", "failures"
		}
	case strings.HasPrefix(name, "backup_"):
		with = func(w *world) { w.file, w.shop = "testdata/backup.yml", programtest.NewShop(t, databases) }
	case name == "migrate_on_rows.txt":
		with = func(w *world) {
			w.file, w.shop = "testdata/rehearse.yml", programtest.NewShop(t, databases)
			w.shop.RehearsalURL = strings.Replace(clustertest.Start(t, nil).URL("postgres"), "sslmode=disable", "sslmode=prefer", 1)
		}
	case name == "migrate_drift.txt":
		with = func(w *world) {
			w.file, w.shop = "testdata/migrate.yml", programtest.NewShop(t, databases)
			w.startWithStoppedClock(t)
		}
	case name == "migrate_staging.txt":
		with = func(w *world) {
			w.file, w.shop = "testdata/migrate_staging.yml", programtest.NewShop(t, databases)
			w.shop.RehearsalURL = programtest.NewShop(t, databases).URL
		}
	case name == "migrate_policy.txt":
		with = func(w *world) { w.file, w.shop = "testdata/migrate_policy.yml", programtest.NewShop(t, databases) }
	case name == "rewind_rds.txt": // the provider restores a whole server, so dbbot's own tables must be on another one
		with = func(w *world) {
			w.file, w.shop = "testdata/rewind.yml", programtest.NewShop(t, databases)
			w.state = strings.Replace(clustertest.Start(t, nil).URL("postgres"), "sslmode=disable", "sslmode=prefer", 1) // without the proxy that stands for a managed service
		}
	case strings.HasPrefix(name, "rewind_"):
		with = func(w *world) { w.file, w.shop = "testdata/rewind.yml", programtest.NewShop(t, databases) }
	case name == "merge_release.txt":
		with = func(w *world) { w.followReleasesPage(t, databases) }
	case strings.HasPrefix(name, "merge_release"):
		with = func(w *world) {
			w.file, w.shop = "testdata/merge_release.yml", programtest.NewMergedShop(t, databases)
			w.Vercel.Deploy(w.shop.NewestBuild(t))
		}
	case name == "merge_slower.txt":
		with = func(w *world) {
			w.file, w.shop = "testdata/merge.yml", programtest.NewMergedShop(t, databases)
			w.shop.CountStatements(t, databases)
		}
	case strings.HasPrefix(name, "merge_"):
		with = func(w *world) {
			w.file, w.shop, w.shop.Quiet = "testdata/merge.yml", programtest.NewMergedShop(t, databases), name == "merge_commits.txt"
		}
	case strings.HasPrefix(name, "deploy_"):
		with = func(w *world) { w.file, w.shop = "testdata/deploy.yml", programtest.NewShop(t, databases) }
	case name == "release.txt":
		with = func(w *world) { w.file, w.shop = "testdata/release.yml", programtest.NewShop(t, databases) }
	case name == "slow.txt":
		with = func(w *world) {
			w.file, w.shop = "testdata/migrate.yml", programtest.NewShop(t, databases)
			w.shop.CountStatements(t, databases)
		}
	case strings.HasPrefix(name, "query"):
		with = func(w *world) { w.addQueryShop(t, databases) }
	case name == "usergroups.txt":
		with = func(w *world) { w.file = "testdata/usergroups.yml" }
	case name == "watch.txt" && instances > 1: // instances share the answers behind buttons through Redis
		with = func(w *world) { w.file = writeConfigWithRedis(t, "testdata/watch.yml") }
	case name == "watch.txt":
		with = func(w *world) { w.file = "testdata/watch.yml" }
	case strings.HasPrefix(name, "migrate_"), strings.HasPrefix(name, "run_"), name == "indexes.txt":
		with = func(w *world) { w.file, w.shop = "testdata/migrate.yml", programtest.NewShop(t, databases) }
	}
	return with
}

// addQueryShop creates a shop with backups and a role for queries.
func (w *world) addQueryShop(t *testing.T, databases programtest.Databases) {
	t.Helper()
	w.file, w.shop = "testdata/query.yml", programtest.NewPrismaShop(t, databases)
	w.shop.BackupURL, w.shop.Store = databases.BackupURL(w.shop.Database), t.TempDir()
	role := "query_" + w.shop.Database
	login := " LOGIN PASSWORD '" + clustertest.SCRAMVerifier(programtest.Password) + "'"
	clustertest.Exec(t, databases.Server.URL("postgres"), "CREATE ROLE "+role+login)
	w.shop.QueryURL = clustertest.URLForRole(t, w.shop.URL, role, programtest.Password)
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
