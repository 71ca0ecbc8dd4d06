package rehearse

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const (
	greetingSQL = `CREATE TABLE people (id int PRIMARY KEY, nickname text);
		INSERT INTO people VALUES (1, 'swordfish');
		CREATE VIEW greeting AS SELECT 1 AS number`
	// valueIntoViewSQL makes a value a name, which no mask hides.
	valueIntoViewSQL = `DO $$ BEGIN
		EXECUTE format('CREATE OR REPLACE VIEW greeting AS SELECT 2 AS number FROM people %I',
			(SELECT coalesce(min(nickname), 'nobody') FROM people));
		END $$`
)

func expectDefinitionWithoutValue(t *testing.T, trace Observation) {
	t.Helper()
	if !trace.Copy.HasRows() || trace.Comparison == nil {
		t.Fatalf("got %+v, want a complete rehearsal with rows", trace)
	}

	got := fmt.Sprint(trace.Comparison.Definitions)
	if strings.Contains(got, "swordfish") || !strings.Contains(got, "FROM people nobody") {
		t.Errorf("got %s, want the definition of a database without rows", got)
	}
}

func TestDefinitionsHaveNoValueOfSmallTables(t *testing.T) {
	t.Parallel()
	s := newSmallShop(t)
	clustertest.Exec(t, s.options.URL.Reveal(), greetingSQL)

	expectDefinitionWithoutValue(t, rehearseSteps(t, s.rehearser, s.options, parseSteps(valueIntoViewSQL)))
}

func TestDefinitionsHaveNoValueOfBranch(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, greetingSQL)
	branch := clustertest.Start(t, nil)
	clustertest.Exec(t, branch.URL("postgres"), "CREATE DATABASE shop")
	clustertest.Exec(t, branch.URL("shop"), greetingSQL)

	options := Options{Alias: "orders", URL: ops.Secret(url), ScratchServerURL: ops.Secret(branch.URL("shop"))}
	expectDefinitionWithoutValue(t, rehearseFiles(t, options, valueIntoViewSQL))
}
