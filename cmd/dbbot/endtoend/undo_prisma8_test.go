package endtoend

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/prisma8test"
)

// beginPrisma8Conversation has a shop whose database was signed for the contract a, with three carts.
func beginPrisma8Conversation(t *testing.T) (*worldtest.Conversation, *prisma8test.Project) {
	t.Helper()
	const cartsSQL = "CREATE TABLE carts (id int PRIMARY KEY, cents int, owner text)"
	p := &prisma8test.Project{TB: t, Dir: t.TempDir(), FormatVersion: 1}
	p.AddMigration("1_carts", "", "a", prisma8test.Operation(cartsSQL))

	databases := programtest.TakeDatabases(t)
	world := worldtest.NewWorld(t, databases, 1, func(w *worldtest.World) {
		w.File = "testdata/migrate_undo.yml"
		w.Shop = programtest.NewPrismaShop(t, databases)
		w.Shop.Dir = p.MigrationsDir()
		clustertest.Exec(t, w.Shop.URL, cartsSQL, prisma8test.FinalTablesSQL,
			"INSERT INTO carts VALUES (1, 1, 'ana'), (2, 2, 'ben'), (3, 3, 'eva')",
			"INSERT INTO prisma.signatures VALUES ('app', '"+prisma8test.Contract("a")+"', 'older profile')")
	})

	c := worldtest.NewConversation(t, world)
	c.StopClock()
	c.PlaySteps("lee hears nothing")
	return c, p
}

func TestPrisma8MigrationsHaveAnUndo(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c, p := beginPrisma8Conversation(t)
	revert := p.SaveState()
	const isAsBefore = "the shop says 6 ana ben eva aaaa older profile 0 to: SELECT concat_ws(' ', " +
		"(SELECT sum(cents) || ' ' || string_agg(owner, ' ' ORDER BY id) FROM carts), left(core_hash, 4), " +
		"profile_hash, (SELECT count(*) FROM prisma.ledger WHERE space = 'app')) " +
		"FROM prisma.signatures WHERE space = 'app'"

	p.AddMigration("2_cents", "a", "b", prisma8test.Operation("UPDATE carts SET cents = cents * 100 WHERE id != 3"))
	p.AddMigration("3_owner", "b", "c", prisma8test.Operation("ALTER TABLE carts DROP owner"))
	c.PlayFile("testdata/prisma8/undo.txt")
	c.PlaySteps(isAsBefore)

	c.PlayFile("testdata/prisma8/run_again.txt")
	revert()
	p.AddMigration("4_gift", "a", "d", prisma8test.Operation("ALTER TABLE carts ADD gift text"))
	c.PlayFile("testdata/prisma8/undo_after_revert.txt")
	c.PlaySteps(isAsBefore)
	c.ExpectNoMoreMessages()
}
