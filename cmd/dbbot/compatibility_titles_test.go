package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// The titles of queries and requests depend on what people have typed, so one example of each is not enough.
var (
	comparedQueries = []string{
		"SELECT 1",
		"SELECT id FROM orders WHERE id = 1",
		"SELECT id FROM orders WHERE false",
		"SELECT id FROM orders",
		`SELECT o.id FROM orders o JOIN "Customer" c ON c.id = o.id`,
	}
	comparedRequests = []string{
		"run UPDATE orders SET total = 0 WHERE id = 1 shop",
		"run `UPDATE \"Customer\" SET name = 'O''Neil' WHERE id = 1` shop -- a typo",
		"run DELETE FROM orders\nWHERE id IN (2, 3) AND total < 1000 AND weight < 1000 AND twice < 1000 AND id < 1000 shop",
		"migrate up to 1 shop",
		"backup now shop -- before the release",
		"restore latest into shop_copy shop",
	}
)

func TestTitlesOfQueriesAndRequestsOfLastReleaseRemain(t *testing.T) {
	t.Parallel()
	release := lastRelease(t)
	i := newInstallation(t)
	i.allowQueriesAndHoldRequests()
	i.run(release, "backup", "now", "shop")

	questions := []string{"requests all"}
	i.serve(release, func() {
		for n, line := range comparedRequests {
			i.createRequest(release, line, n+1)
			questions = append(questions, fmt.Sprint("request ", n+1))
		}
	})
	for _, sql := range comparedQueries {
		questions = append(questions, "query `"+sql+"` shop")
	}

	for _, question := range questions {
		expectSameNames(t, question, func(program string) nameSet {
			const exitWarning = 1 // a refused question has a higher code, and its title would prove nothing
			return parseJSONNames(t, i.runWithExitCodeUpTo(exitWarning, program, "ask", "--json", question))
		})
	}
}

// allowQueriesAndHoldRequests adds settings that the oldest releases do not know. Each request then waits for an approval.
func (i *installation) allowQueriesAndHoldRequests() {
	i.t.Helper()
	role, queryURL := clustertest.NewRole(i.t, i.databaseURL, "query", "")
	clustertest.Exec(i.t, i.databaseURL,
		`CREATE TABLE "Customer" (id int PRIMARY KEY, name text)`, `INSERT INTO "Customer" VALUES (1, 'Ana')`,
		`GRANT SELECT ON orders, "Customer" TO `+role)

	config, err := os.ReadFile(filepath.Join(i.dir, "dbbot.yml"))
	testkit.FailOnError(i.t, err)
	additions := strings.NewReplacer(
		"    operate: {allow: [everyone]}\n", `    operate: {allow: [everyone], approve: {by: [leads], count: 1, within: 30m}}
    query: {allow: [everyone]}
    run: [rows]
`,
		"    migrations:", fmt.Sprintf("    query_url: %q\n    migrations:", queryURL))
	i.writeFile("dbbot.yml", additions.Replace(string(config)))
}

func (i *installation) createRequest(program, line string, wantCount int) {
	i.t.Helper()
	_, err := i.slack.Slash(i.t.Context(), requester, channel, "/db "+line)
	testkit.FailOnError(i.t, err)
	clustertest.WaitUntil(i.t, "there is a request for "+line, func() bool {
		return strings.Count(i.run(program, "requests", "all", "--json"), "\n") == wantCount
	})
}
