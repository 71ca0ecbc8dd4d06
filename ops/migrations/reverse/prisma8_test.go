package reverse_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/prisma8test"
)

func newCheckedOperation(sql, postcheck string) prisma8test.Object {
	return prisma8test.WithCheck(prisma8test.Operation(sql), "postcheck", postcheck)
}

func newDataOperation(sql, postcheck string) prisma8test.Object {
	operation := newCheckedOperation(sql, postcheck)
	operation["operationClass"] = "data"
	return operation
}

func TestPrisma8UndoReturnsValuesAndHistoryOfSeveralFiles(t *testing.T) {
	runInPrisma8Versions(t, func(t *testing.T, version string) {
		p := newSignedShop(t, version)
		if version == "final" {
			p.treatAllTablesAsLarge()
		}
		p.AddMigration("2_zero", "a", "b",
			newCheckedOperation("CREATE TABLE orders ()", "SELECT to_regclass('orders')"),
			newDataOperation("UPDATE orders SET total = 0", "SELECT bool_and(total = 0) FROM orders"),
			newDataOperation("DELETE FROM orders", "SELECT true"),
			prisma8test.Operation("ALTER TABLE orders ADD gift text"))
		p.AddMigration("1_drop", "b", "c",
			newCheckedOperation("DROP TABLE absent", "SELECT to_regclass('absent') IS NULL"),
			prisma8test.Operation("ALTER TABLE orders DROP placed_at"),
			prisma8test.Operation("DROP TABLE notes"))
		p.migrateAll()
		clustertest.Exec(t, p.url, "UPDATE "+p.signatures+" SET invariants = '{filled,newer}' WHERE space = 'app'")

		p.undoAll()
		p.expectSignedTwin()
		_, status := p.readStatus()
		undone := planner.UndoneNames(status.ListUndone(status.Pending))
		if !slices.Equal(undone, []string{"2_zero", "1_drop"}) {
			t.Errorf("undone = %q, want both files", undone)
		}
	})
}

func TestPrisma8UndoNeedsNoFiles(t *testing.T) {
	testkit.SkipIfShort(t)
	runInPrisma8Versions(t, func(t *testing.T, version string) {
		p := newSignedShop(t, version)
		revert := p.SaveState()
		for name, change := range map[string]func(){
			"a revert": revert,
			"another migration from the same contract": func() {
				revert()
				p.AddMigration("other", "a", "c", prisma8test.Operation("SELECT 2"))
			},
			"no migration at all": func() { testkit.FailOnError(t, os.RemoveAll(p.MigrationsDir()+"/app")) },
		} {
			t.Log(name)
			revert()
			p.AddMigration("drop", "a", "b", prisma8test.Operation("DROP TABLE notes"))
			p.migrateAll()
			change()
			p.undoAll()
		}
		p.expectSignedTwin()
	})
}

func TestPrisma8UndoOfFirstMigrationLeavesNoSignature(t *testing.T) {
	testkit.SkipIfShort(t)
	runInPrisma8Versions(t, func(t *testing.T, version string) {
		p := newPrisma8Shop(newEmptyShop(t), &prisma8test.Project{TB: t, Dir: t.TempDir()}, version)
		if version == "final" {
			p.FormatVersion = 1
			clustertest.Exec(t, p.url, prisma8test.FinalTablesSQL)
		}
		p.AddMigration("init", "", "a", prisma8test.Operation("CREATE TABLE t (id int PRIMARY KEY)"))
		signaturesSQL := "SELECT count(*)::text FROM " + p.signatures + " WHERE space = 'app'"
		p.migrateAll()
		p.undoAll()
		if got := clustertest.QueryText(t, p.url, signaturesSQL); got != "0" {
			t.Errorf("%s signatures remain, want none", got)
		}

		p.migrateAll()
		p.setPolicies(`{"change": ["migrate"]}`)
		p.undoAll()
		_, history, err := p.service.ReadHistory(t.Context(), "shop")
		if err != nil || !strings.Contains(string(history.Prisma8.Policies), "migrate") {
			t.Errorf("got %s, %v, want the policies to stay", history.Prisma8.Policies, err)
		}
		p.migrateAll()
	})
}

func TestPrisma8UndoRemovesOnlyTheSecondRunOfAMigration(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	p := newSignedShop(t, "final")
	p.AddMigration("add", "a", "b", prisma8test.Operation("CREATE TABLE gifts (id int)"))
	p.migrateAll()
	p.AddMigration("back", "b", "a", prisma8test.Operation("DROP TABLE gifts"))
	p.migrateAll()
	p.EmitContract("b")
	p.migrateAll()

	p.EmitContract("a")
	p.undoAll()
	const namesSQL = "SELECT string_agg(migration_name, ' ' ORDER BY id) FROM prisma.ledger"
	if got := clustertest.QueryText(t, p.url, namesSQL); got != "add back" {
		t.Errorf("the ledger has %q, want add back", got)
	}
}

func TestPrisma8UndoIsRefusedAfterPrismaHasChangedTheHistory(t *testing.T) {
	testkit.SkipIfShort(t)
	runInPrisma8Versions(t, func(t *testing.T, version string) {
		p := newSignedShop(t, version)
		p.AddMigration("drop", "a", "b", prisma8test.Operation("DROP TABLE notes"))
		p.migrateAll()
		sign := func(digit string) {
			clustertest.Exec(t, p.url,
				"UPDATE "+p.signatures+" SET core_hash = '"+prisma8test.Contract(digit)+"' WHERE space = 'app'")
		}

		steps, err := p.planUndo()
		testkit.FailOnError(t, err)
		sign("c")
		if err := p.runSteps(steps); err == nil || !strings.Contains(err.Error(), "Nothing was run") {
			t.Errorf("got %v, want a refusal of the planned undo", err)
		}
		p.expectRefusal("drop cannot be undone. Prisma has signed the database for the contract ccccccc since.")

		sign("b")
		clustertest.Exec(t, p.url, "INSERT INTO "+p.schema+`.ledger
			(space, migration_name, migration_hash, destination_core_hash, operations)
			SELECT space, '', 'update', core_hash, '[]' FROM `+p.signatures+" WHERE space = 'app'")
		p.expectRefusal("Prisma has changed the database since.")

		clustertest.Exec(t, p.url, "UPDATE "+p.schema+".ledger SET migration_name = 'later' WHERE migration_name = ''")
		p.expectRefusal("because later ran after it")
	})
}

func TestPrisma8PoliciesApplyToTheReverse(t *testing.T) {
	testkit.SkipIfShort(t)
	runInPrisma8Versions(t, func(t *testing.T, version string) {
		const forbidsLoss = `{"dataProtection": {"dataLoss": "data-loss-forbidden"}}`
		p := newSignedShop(t, version)
		p.AddMigration("gift", "a", "b",
			prisma8test.Operation("ALTER TABLE orders ADD gift text"),
			prisma8test.Operation("GRANT SELECT ON orders TO PUBLIC"))
		p.setPolicies(forbidsLoss)
		if got := p.rehearse().Obstacle; got == nil || !strings.Contains(got.Reason, "forbid the loss of data") {
			t.Errorf("obstacle = %+v, want the policy", got)
		}

		p.setPolicies("{}")
		p.migrateAll()
		for policies, want := range map[string]string{
			forbidsLoss:                 "forbid the loss of data, which its reverse may cause",
			`{"change": ["reconcile"]}`: "forbid migrations",

			`{"dataProtection": {"accessWidening": "access-widening-forbidden"}}`: "forbid changes of access",
		} {
			p.setPolicies(policies)
			p.expectRefusal(want)
		}
	})
}

func TestPrisma8HasNoUndoWithoutTheRightToDelete(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	p := newSignedShop(t, "final")
	p.AddMigration("gift", "a", "b", prisma8test.Operation("ALTER TABLE orders ADD gift text"))
	clustertest.Exec(t, p.url, "REVOKE DELETE ON prisma.ledger FROM CURRENT_USER")
	if got := p.rehearse().Obstacle; got == nil || !strings.Contains(got.Reason, "DELETE") {
		t.Errorf("obstacle = %+v, want the missing right", got)
	}
}

func TestPrisma8WriteThatOnlyTheRehearsalSkipsIsNeverUnsaved(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	p := newSignedShop(t, "final")
	const isDoneSQL = "SELECT NOT EXISTS (SELECT FROM orders WHERE id = 999 AND total = 5)"
	p.AddMigration("zero", "a", "b", newCheckedOperation("UPDATE orders SET total = 0", isDoneSQL))
	set := p.rehearse()
	p.write("UPDATE orders SET total = 5; INSERT INTO orders (id, customer_id, total, placed_at) " +
		"OVERRIDING SYSTEM VALUE VALUES (999, 1, 5, '2026-01-01')")

	if err := p.runPromised(set); !errors.Is(err, reverse.ErrLostUndo) {
		t.Errorf("got %v, want the file to be stopped", err)
	}
	p.expectSignedTwin()
}

func TestPrisma8SavingKeepsTheLocaleOfMoney(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	p := newSignedShop(t, "final")
	p.execAsSuperuser("ALTER ROLE migrator SET lc_monetary = 'POSIX'")
	drop := prisma8test.Operation("DROP TABLE notes")
	isCSQL := "SELECT current_setting('lc_monetary') = 'C' AND to_regclass('notes') IS NULL"
	p.AddMigration("drop", "a", "b", prisma8test.WithCheck(drop, "postcheck", isCSQL))
	p.migrateAll()
}

func TestStoredReverseOfVersion1IsNotOfPrisma8(t *testing.T) {
	t.Parallel()
	if m := readStoredRun(t, 0).Files[0].ToMigration(nil); m.IsOfPrisma8() || m.Up.Sum != "ab12" {
		t.Errorf("got %+v, want the stored file of an older Prisma", m)
	}
}

func TestRealPrisma8VerifiesTheDatabaseAfterUndo(t *testing.T) {
	testkit.SkipIfShort(t)
	runInPrisma8Versions(t, func(t *testing.T, version string) {
		cli := prisma8test.NewCLI(t, version)
		p := newPrisma8Shop(newEmptyShop(t), &cli.Project, version)
		const email = "email String @unique\n"
		cli.PlanMigration("init", email+"phone String?")
		cli.Run(p.url, "db", "migrate")
		clustertest.Exec(t, p.url,
			`INSERT INTO "Customer" (email, phone) SELECT n, 'phone ' || n FROM generate_series(1, 500) n`)
		stateSQL := `SELECT concat_ws(' ',
			(SELECT md5(string_agg(concat(email, phone), '' ORDER BY id)) FROM "Customer"),
			(SELECT jsonb_agg(s ORDER BY space) FROM ` + p.signatures + ` s),
			(SELECT jsonb_agg(l ORDER BY id) FROM ` + p.schema + `.ledger l))`
		before := clustertest.QueryText(t, p.url, stateSQL)

		revert := p.SaveState()
		cli.PlanMigration("note", email+"phone String?\nnote String? @unique")
		cli.PlanMigration("drop", email+"note String? @unique", "--delete", "Customer.phone")
		reapply := p.SaveState()
		p.migrateAll()
		cli.Run(p.url, "db", "verify", "--strict")

		revert()
		p.undoAll()
		cli.Run(p.url, "db", "verify", "--strict")
		if got := cli.Run(p.url, "migration", "status"); !strings.Contains(got, "Up to date") {
			t.Errorf("got %s, want Prisma to call the database up to date", got)
		}
		if after := clustertest.QueryText(t, p.url, stateSQL); after != before {
			t.Errorf("after the undo:\n%s\nbefore the migrations:\n%s", after, before)
		}

		reapply()
		cli.Run(p.url, "db", "migrate")
		if _, status := p.readStatus(); len(status.ListReapplied()) != 2 {
			t.Errorf("applied again = %+v, want both files", status.ListReapplied())
		}
	})
}

func TestRealPrisma8MigratesAgainAfterUndoOfFirstMigration(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	cli := prisma8test.NewCLI(t, "candidate")
	p := newPrisma8Shop(newEmptyShop(t), &cli.Project, "candidate")
	cli.PlanMigration("init", "")
	p.migrateAll()
	p.undoAll()

	p.migrateAll()
	p.setPolicies(`{"change": ["migrate"]}`)
	p.undoAll()
	cli.Run(p.url, "db", "migrate")
	cli.Run(p.url, "db", "verify", "--strict")
}
