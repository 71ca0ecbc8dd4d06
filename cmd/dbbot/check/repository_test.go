package check

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

func TestCheckAdvisesSchemaFilterForDrizzleInRepository(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]string{
		"dialect: 'postgresql'":    "Add schemaFilter: ['public'] to drizzle.config.ts",
		"schemaFilter: ['public']": "",
	} {
		shop := programtest.Shop{Dir: t.TempDir()}
		shop.Repository = shop.Dir
		shop.WriteFile(t, "drizzle.config.ts", "export default { "+settings+" }")
		shop.WriteFile(t, "drizzle/20260101000000_carts/migration.sql", "CREATE TABLE carts ();")
		shop.RunGit(t, "init", "--quiet", "--initial-branch=main")
		shop.Commit(t, "The shop")

		repository := git.New(git.Config{URL: shop.Repository, Branch: "main"})
		folder := planner.Folder{Tool: planner.Drizzle, Dir: "drizzle", Repository: repository}
		expectStep(t, want, func(report checkReport) {
			checkStatusesAndModels(t.Context(), report, config.Database{}, folder)
		})
	}
}
