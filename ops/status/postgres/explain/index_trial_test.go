package explain

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// installHypoPG creates the extension in a schema of its own, as Supabase does. It returns false if the server lacks its files.
func installHypoPG(t *testing.T, url string) bool {
	t.Helper()
	if clustertest.QueryText(t, url, "SELECT count(*)::text FROM pg_available_extensions WHERE name = 'hypopg'") == "0" {
		t.Log("this server has no HypoPG")
		return false
	}
	clustertest.Exec(t, url, `CREATE SCHEMA "Extensions"`, `CREATE EXTENSION hypopg SCHEMA "Extensions"`)
	return true
}

func TestIndexIsOfferedOnlyIfThePlannerUsesItInATrial(t *testing.T) {
	testkit.SkipIfShort(t)
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	app, explainer := clustertest.Connect(t, url), newTestExplainer(t, postgres.Database{URL: ops.Secret(url)})
	pgtest.ExecSQL(t, app, "CREATE TABLE visits (id int PRIMARY KEY, page int, path text, note text)",
		"INSERT INTO visits SELECT n, n % 5000, 'p' || n, repeat('x', 99) FROM generate_series(1, 20000) n", "ANALYZE visits")

	// An index on the column has another collation than the second comparison.
	const useful, useless = "SELECT note FROM visits WHERE page = 7", `SELECT note FROM visits WHERE path = 'p7' COLLATE "C"`
	findIndexes := func(sql string) (typed, counted string) {
		counted = runAndExplain(t, app, explainer, sql).MissingIndex().Columns // first, so that the server keeps the application's text
		return explainer.Explain(t.Context(), "orders", sql).MissingIndex().Columns, counted
	}
	if typed, counted := findIndexes(useless); typed != "path" || counted != "path" {
		t.Errorf("without HypoPG: indexes = %q and %q, want path", typed, counted)
	}

	hasHypoPG := installHypoPG(t, url)
	if typed, counted := findIndexes(useful); typed != "page" || counted != "page" {
		t.Errorf("indexes = %q and %q, want page", typed, counted)
	}
	if typed, counted := findIndexes(useless); (typed+counted == "") != hasHypoPG {
		t.Errorf("indexes = %q and %q, want none only with HypoPG (installed: %v)", typed, counted, hasHypoPG)
	}

	// The session has no index left from the first trial. Otherwise this plan would use it.
	again := explainer.Explain(t.Context(), "orders", useful)
	again.Plan.VisitNodes(func(node, _ *PlanNode) {
		if strings.HasPrefix(node.Index, "<") {
			t.Errorf("the plan uses %s, want no hypothetical index", node.Index)
		}
	})
}
