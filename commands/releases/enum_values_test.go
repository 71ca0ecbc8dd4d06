package releases_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestAddedEnumValuesAreComparedWithSchemaAfterPendingMigrations(t *testing.T) {
	const (
		released   = cartModel + "plan Plan;}; enum Plan {; FREE; OLD;" // the database has never had OLD
		createEnum = `CREATE TYPE "Plan" AS ENUM ('FREE', 'SPARE'); ALTER TABLE "Cart" ADD plan "Plan";`
		rename     = `ALTER TYPE "Plan" RENAME VALUE 'SPARE' TO 'TEAM';`
		replace    = `CREATE TYPE "Plan_new" AS ENUM ('FREE', 'TEAM');
			ALTER TABLE "Cart" ALTER plan TYPE "Plan_new" USING plan::text::"Plan_new";
			DROP TYPE "Plan";
			ALTER TYPE "Plan_new" RENAME TO "Plan";`
	)
	p := newPrismaProject(t)
	base := p.commit(released+"}", "2_plans", createEnum)
	p.migrateUp()

	for name, tt := range map[string]struct{ values, sql, want string }{
		"no migration":   {"TEAM;}", "", "enum value Plan.TEAM"},
		"exists already": {`EXTRA @map("SPARE"); @@schema("Shop");}`, "", ""},
		"other enum":     {`@@map("plans");}`, "", "enum plans"},
		"added":          {`A @map("a b"); B;}`, `ALTER TYPE "Plan" ADD VALUE 'a b';`, "enum value Plan.B"},
		"renamed":        {"TEAM; SPARE;}", rename, "enum value Plan.SPARE"},
		"replaced":       {"TEAM; SPARE;}", replace, "enum value Plan.SPARE"},
	} {
		p.runGit("reset", "--hard", base)
		p.commit(released+tt.values, "3_next", tt.sql)
		set, err := p.tools.Databases["orders"].Migrations.Load()
		testkit.FailOnError(t, err)

		check, err := p.migrations.CheckModels(t.Context(), commandtest.Orders, set, base)
		testkit.FailOnError(t, err)
		if got := strings.Join(check.Missing, ", ") + check.UncheckedReason; got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
