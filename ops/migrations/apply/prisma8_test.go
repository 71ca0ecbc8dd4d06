package apply

import (
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/prisma8test"
)

// startPrisma8 returns a project whose first migration has run.
func startPrisma8(t *testing.T) (p *prisma8test.Project, f planner.Folder, database string) {
	t.Helper()
	p, database = &prisma8test.Project{TB: t, Dir: t.TempDir()}, clustertest.NewDatabase(t)
	p.AddMigration("init", "", "a", prisma8test.Operation("CREATE TABLE t (id int, note text, tags text[], is_paid bool)"))
	f = planner.Folder{Tool: planner.Prisma, Dir: p.MigrationsDir()}
	mustMigratePrisma8(t, database, 1, f)
	return p, f, database
}

func mustMigratePrisma8(t *testing.T, database string, request int64, f planner.Folder) {
	t.Helper()
	if _, err := runMigrations(t, database, request, f, planAllUp); err != nil {
		t.Fatal(formatErrorChain(err))
	}
}

func TestPrisma8ParametersKeepTheirValues(t *testing.T) {
	t.Parallel()
	p, f, database := startPrisma8(t)
	p.AddMigration("fill", "a", "b", prisma8test.Operation(
		"INSERT INTO t VALUES ($1, $2 || '$1', $3, $4), ($5, NULL, NULL, NULL) -- two rows", -1, `O'N\$3`, []any{`a"\,`, nil, "NULL"}, true, nil))
	mustMigratePrisma8(t, database, 2, f)

	got := clustertest.QueryText(t, database, "SELECT json_agg(json_build_array(id, note, tags, is_paid) ORDER BY id)::text FROM t")
	if want := `[[-1, "O'N\\$3$1", ["a\"\\,",null,"NULL"], true], [null, null, null, null]]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestPrisma8FailedCheckLeavesNothing(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	p, f, database := startPrisma8(t)
	for _, c := range []struct{ kind, sql, want string }{
		{"precheck", "SELECT false", "line 2: Prisma's check failed: the precheck. No changes of next remain."},
		{"postcheck", "SELECT true WHERE false", "check failed: the postcheck"},
		{"precheck", "WITH i AS (INSERT INTO t VALUES (1)) SELECT true", "read-only transaction"},
		{"precheck", "COMMIT; SELECT true", "not a single SELECT"},
		{"precheck", "COMMIT", "not a single SELECT"},
	} {
		checked := prisma8test.WithCheck(prisma8test.Operation("SELECT 1"), c.kind, c.sql)
		p.AddMigration("next", "a", "b", prisma8test.Operation("INSERT INTO t VALUES (1)"), checked)
		_, err := runMigrations(t, database, 2, f, planAllUp)
		if got := ops.ErrorMessage(err, ""); err == nil || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.sql, got, c.want)
		}

		const stateSQL = "SELECT concat((SELECT count(*) FROM t), left(core_hash, 1), (SELECT count(*) FROM prisma_contract.ledger)) FROM prisma_contract.marker"
		if got := clustertest.QueryText(t, database, stateSQL); got != "0a1" {
			t.Errorf("%s: rows, marker and ledger = %s, want 0a1", c.sql, got)
		}
	}
}

func TestPrisma8RunStopsIfMarkerHasMoved(t *testing.T) {
	t.Parallel()
	p, f, database := startPrisma8(t)
	p.AddMigration("next", "a", "b", prisma8test.Operation("DROP TABLE t"))
	c := openConn(t, database, f.Tool, 2)
	steps := planSteps(t, c, f, planAllUp)
	clustertest.Exec(t, database, "UPDATE prisma_contract.marker SET core_hash = 'signed'")

	if err := c.Lock(t.Context(), func(string) {}); err != nil {
		t.Fatal(err)
	}
	const lockSQL = "SELECT pg_try_advisory_xact_lock(hashtext('prisma_8.contract.marker'))::text"
	if got := clustertest.QueryText(t, database, lockSQL); got != "false" {
		t.Error("Prisma got its lock, want dbbot to hold it")
	}
	if _, err := c.Run(t.Context(), steps, func(string, int64, int64) {}); err == nil || !strings.Contains(err.Error(), "Nothing was run") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestPrisma8OtherLayoutsAreUnknownForBothFolders(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, change := range []string{
		"ALTER SCHEMA prisma_contract RENAME TO prisma",
		"ALTER SCHEMA prisma_contract RENAME TO _prisma; ALTER TABLE _prisma.marker RENAME TO signatures",
		"ALTER SCHEMA prisma_contract RENAME TO orm",
		"ALTER TABLE prisma_contract.marker RENAME TO signatures",
		"ALTER TABLE prisma_contract.marker ADD signed_at timestamptz",
		"ALTER TABLE prisma_contract.ledger RENAME created_at TO applied_at",
	} {
		_, folder, database := startPrisma8(t)
		clustertest.Exec(t, database, "DROP TABLE t", change)
		for _, f := range []planner.Folder{folder, writeFolder(t, planner.Prisma, prismaFiles)} {
			set, _ := f.Load()
			status := set.CompareWith(readHistory(t, database, f.Tool))
			if status.UnknownReason == nil || len(status.Pending)+len(status.Applied) > 0 {
				t.Errorf("%s, %s: pending %v, want them to be unknown", change, set.Tool, planner.Names(status.Pending))
			}
		}
	}
}

func TestApplicationTablesAreNotTakenForPrisma8(t *testing.T) {
	t.Parallel()
	database := clustertest.NewDatabase(t)
	clustertest.Exec(t, database, "CREATE SCHEMA prisma", "CREATE TABLE prisma.ledger (space text, amount int)", "CREATE TABLE signatures (core_hash text)",
		"CREATE TABLE prisma.signatures (space text)", "CREATE TABLE prisma.config (policies jsonb)", "CREATE TABLE prisma.contract ()")
	if got := readHistory(t, database, planner.Prisma).Prisma8; len(got.Tables) > 0 || got.IsUnreadable {
		t.Errorf("got %+v, want nothing of Prisma 8", got)
	}
}

func TestPrisma8PlanNamesMissingPrivilegeOnHistory(t *testing.T) {
	t.Parallel()
	p, f, database := startPrisma8(t)
	p.AddMigration("next", "a", "b", prisma8test.Operation("SELECT 1"))
	set, _ := f.Load()
	layout := set.Migrations[0].Prisma8Layout()
	owner := openConn(t, database, f.Tool, 0)
	if err := owner.CheckCanRecordPrisma8(t.Context(), layout); err != nil {
		t.Errorf("the owner: %v, want no error", formatErrorChain(err))
	}

	_, reader := clustertest.NewRole(t, database, "reader", "")
	err := openConn(t, reader, f.Tool, 0).CheckCanRecordPrisma8(t.Context(), layout)
	if !errors.Is(err, ErrDenied) || !strings.Contains(ops.ErrorMessageWithHint(err, ""), "IN SCHEMA prisma_contract") {
		t.Errorf("got %v, want the missing privilege", err)
	}
}
