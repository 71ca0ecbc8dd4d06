package endtoend

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// unusualSettings hold for the whole server, and so for dbbot's own database and for copies too.
var unusualSettings = map[string]string{
	"datestyle":                     "SQL, DMY",
	"intervalstyle":                 "sql_standard",
	"timezone":                      "Asia/Kathmandu",
	"default_transaction_isolation": "serializable",
	"wal_level":                     "logical",
	"max_wal_senders":               "5",
	"wal_retrieve_retry_interval":   "100ms",
}

const (
	extensionSQL = `CREATE SCHEMA extensions; CREATE EXTENSION citext SCHEMA extensions;
		GRANT USAGE ON SCHEMA extensions TO PUBLIC`

	unusualTablesSQL = `CREATE TABLE members (
			email extensions.citext PRIMARY KEY, cents int NOT NULL, joined timestamptz, pause interval);
		CREATE TABLE visits (
			id int PRIMARY KEY, email extensions.citext REFERENCES members ON DELETE CASCADE, day date);
		CREATE TABLE coupons (code extensions.citext PRIMARY KEY, cents int NOT NULL);`

	prismaHistorySQL = `CREATE TABLE _prisma_migrations (
		id varchar(36) PRIMARY KEY, checksum text, finished_at timestamptz, migration_name text, logs text,
		rolled_back_at timestamptz, started_at timestamptz, applied_steps_count int)`
)

// subscribedShop is a shop whose tables are all published, and the database that subscribes to them.
type subscribedShop struct {
	*worldtest.Conversation
	adminURL, subscriberURL string
}

func TestMainConversationsWorkOnUnusualDatabaseWithSubscriber(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	shop := startSubscribedShop(t)

	shop.PlayFile("testdata/unusual/tables.txt")
	clustertest.Exec(t, shop.subscriberURL, "ALTER SUBSCRIPTION everything REFRESH PUBLICATION")
	shop.awaitSameRows("the first migration")

	clustertest.Exec(t, shop.subscriberURL, "ALTER TABLE members ADD level int")
	shop.PlayFile("testdata/unusual/migration.txt")
	shop.awaitSameRows("a migration and its Undo", "members")
	clustertest.Exec(t, shop.subscriberURL, "ALTER TABLE members DROP level")

	for _, name := range []string{"row_fixes", "restore", "batches"} {
		shop.PlayFile("testdata/unusual/" + name + ".txt")
		shop.awaitSameRows(name)
	}

	shop.PlaySteps("ana> /db replication shop", "bot to ana: 🟢 …")
	clustertest.Exec(t, shop.subscriberURL, "ALTER SUBSCRIPTION everything DISABLE")
	clustertest.WaitUntil(t, "the subscriber is gone", func() bool {
		const activeSQL = "SELECT bool_or(active)::text FROM pg_replication_slots"
		return clustertest.QueryText(t, shop.adminURL, activeSQL) == "false"
	})
	shop.PlaySteps("the shop runs: SET synchronous_commit = on; UPDATE members SET cents = cents + 1",
		"ana> /db replication shop", "bot to ana: 🟠 …lot everything is inactive and keeps …")
}

func startSubscribedShop(t *testing.T) subscribedShop {
	databases := programtest.CreateDatabases(t, clustertest.Start(t, unusualSettings))
	prismaShop := programtest.NewPrismaShop(t, databases)
	prismaShop.BackupURL = databases.BackupURL(prismaShop.Database)
	prismaShop.Store = t.TempDir()
	prismaShop.WriteFile(t, "20260101000000_carts/migration.sql", unusualTablesSQL)

	shop := subscribedShop{
		adminURL:      databases.Server.URL(prismaShop.Database),
		subscriberURL: databases.Server.URL("subscriber"),
	}
	clustertest.Exec(t, shop.adminURL, extensionSQL, "GRANT pg_monitor TO keeper", "CREATE DATABASE subscriber",
		"CREATE PUBLICATION everything FOR ALL TABLES",
		"SELECT pg_create_logical_replication_slot('everything', 'pgoutput')")
	clustertest.Exec(t, shop.subscriberURL, extensionSQL, unusualTablesSQL, prismaHistorySQL,
		"CREATE SUBSCRIPTION everything CONNECTION "+ops.QuoteLiteral(shop.adminURL)+
			" PUBLICATION everything WITH (create_slot = false)")

	world := worldtest.NewWorld(t, databases, 1, func(w *worldtest.World) {
		w.File = "testdata/unusual.yml"
		w.Shop = prismaShop
	})
	shop.Conversation = worldtest.NewConversation(t, world)
	shop.StopClock()
	return shop
}

// awaitSameRows waits until the subscriber has the rows of the shop, except for tables whose columns differ now.
func (s subscribedShop) awaitSameRows(after string, exceptions ...string) {
	s.T.Helper()
	for _, table := range ops.Subtract([]string{"_prisma_migrations", "members", "visits", "coupons"}, exceptions) {
		sumSQL := "SELECT count(*) || ' ' || coalesce(sum(hashtext(t::text)), 0) FROM " + table + " t"
		want := clustertest.QueryText(s.T, s.adminURL, sumSQL)
		clustertest.WaitUntil(s.T, "the subscriber has "+table+" after "+after, func() bool {
			return clustertest.QueryText(s.T, s.subscriberURL, sumSQL) == want
		})
	}
}
