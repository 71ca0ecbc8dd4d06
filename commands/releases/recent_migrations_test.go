package releases_test

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/causes"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/errorcause"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// undoableRuns lists a team's second request, which can be undone.
type undoableRuns struct{ requests.RequestReader }

func (undoableRuns) ListRequests(context.Context, approval.Filter) ([]approval.Request, error) {
	return []approval.Request{NewUndoableMigration(2)}, nil
}

func formatWithButtons(view *answer.View) string {
	return view.FormatText() + "\n" + strings.Join(ListButtons(*view), "\n")
}

const countingTriggerSQL = `CREATE FUNCTION count_tags() RETURNS trigger LANGUAGE plpgsql
	AS $$ BEGIN NEW.id := (SELECT count(*) FROM tags); RETURN NEW; END $$;
	CREATE TRIGGER count_tags BEFORE INSERT ON carts FOR EACH ROW EXECUTE FUNCTION count_tags()`

func TestRollbackIsCriticalUntilBrokenFunctionChangesAgain(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())
	team := newRehearsingTeam(t)
	clustertest.Exec(t, team.url, countingTriggerSQL)
	mergeAndMigrate("id", "3_pin", "ALTER FUNCTION count_tags() SET search_path = '';")(team)
	team.expectWorkingRelease()
	team.tools.Requests = undoableRuns{}

	expectCard := func(severity ops.Severity, want string) {
		t.Helper()
		card := PlanChange(t, team.tools, "deploy rollback web").View.Short
		if text := formatWithButtons(card); card.Severity != severity || !strings.Contains(text, want) {
			t.Errorf("got %s, want %s with %q:\n%s", card.Severity, severity, want, text)
		}
	}
	expectCard(ops.Critical, "broke something that this build may use too")
	expectCard(ops.Critical, "undo 2 orders")

	mergeAndMigrate("id", "4_city", addCity)(team)
	expectCard(ops.Critical, "The review of 3_pin found")

	mergeAndMigrate("id", "5_unpin", "ALTER FUNCTION count_tags() RESET search_path;")(team)
	expectCard(ops.OK, "dropped nothing")
}

const changesOfManyKindsSQL = `CREATE TABLE gifts (id int);
	ALTER TABLE carts ADD city text, ADD CHECK (id > 0);
	CREATE UNIQUE INDEX one_cart ON carts (id);
	ALTER TABLE tags RENAME state TO status;
	DO $$ BEGIN CREATE POLICY own ON tags USING (true); END $$;
	DROP VIEW all_tags;
	DROP FUNCTION tidy_up();
	ALTER FUNCTION count_tags() SET search_path = '';`

func TestPastedErrorNamesRecentMigrationThatChangedItsObject(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())
	team := newTeam(t, planner.Prisma)
	clustertest.Exec(t, team.url, objectsWithoutFileSQL, countingTriggerSQL, "CREATE TABLE shops (city text)",
		"UPDATE _prisma_migrations SET finished_at = now() - interval '2 days'")
	mergeAndMigrate("id", "3_change", changesOfManyKindsSQL)(team)
	team.tools.Requests = undoableRuns{}

	status := HealthyStatus(Orders)
	database := causes.Database{Status: status, Schema: team.tools.ReadSchemaHistory(t.Context(), Orders)}
	shops := catalog.Relation{Object: catalog.Object{Schema: "public", Name: "shops"}}
	database.Facts.Catalogue.Value.Relations = []catalog.Relation{shops}

	for message, want := range map[string]string{
		`duplicate key value violates unique constraint "one_cart"`:                    "index one_cart",
		`new row for relation "carts" violates check constraint "carts_id_check"`:      "index carts_id_check",
		`null value in column "city" of relation "carts" violates not-null constraint`: "column carts.city",
		`column tags.state does not exist`:                                             "column tags.state",
		`new row violates row-level security policy for table "tags"`:                  "privileges of tags",
		`relation "public.all_tags" does not exist`:                                    "table all_tags",
		`function tidy_up() does not exist`:                                            "function tidy_up",
		`relation "shops" does not exist`:                                              "its own search path",

		`duplicate key value violates unique constraint "tags_code_key"`:               "",
		`null value in column "city" of relation "shops" violates not-null constraint`: "",
		`column gifts.note does not exist`:                                             "",
		`column carts.fax does not exist`:                                              "",
		`permission denied for table carts`:                                            "",
	} {
		pasted, _ := errorcause.Find(message)
		diagnosis := causes.Diagnose(command.UnrestrictedAsker, pasted, []causes.Database{database})
		text := formatWithButtons(diagnosis.Short())

		isNamed := strings.Contains(text, "Migration 3_change ran") && strings.Contains(text, "undo 2 orders")
		if isNamed != (want != "") || !strings.Contains(text, want) || strings.Contains(text, "DATABASE_URL") {
			t.Errorf("%s: want %q in:\n%s", message, want, text)
		}
	}
}
