package causes_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// driverFailures has the failures of .ci/npm/drivers/errors.mjs, and what the first answer must say about each.
var driverFailures = map[string]string{
	"prisma duplicate":           "people already has a row with this email",
	"prisma sequence":            "The sequence of Order is behind its rows",
	"prisma foreign key":         `FOREIGN KEY ("personId") REFERENCES public.people(id)`,
	"prisma null":                "people.name has the type text and is NOT NULL, without a default",
	"prisma too long":            "A value is too long for its column",
	"prisma no row":              "No row matched the condition",
	"prisma column":              "orders has no column Teacher.timeZone",
	"prisma table":               "orders has no table Voucher",
	"prisma raw":                 "orders has no column nickname",
	"prisma database":            "The server does not have shopp",
	"prisma password":            "The password of departed expired",
	"prisma refused":             "tried to connect to its own machine",
	"prisma expired transaction": "A transaction took longer than Prisma's timeout",
	"prisma transaction start":   "maxWait",

	"drizzle duplicate": "people already has a row with this email",
	"drizzle column":    "orders has no column timeZone",
	"drizzle refused":   "tried to connect to its own machine",

	"pg null":              "people.name has the type text and is NOT NULL",
	"pg statement timeout": "No session is blocked now",
	"pg read-only":         "This is the primary, and it accepts writes",
	"pg row security":      "notes has row security, but no policy",
	"pg policy recursion":  "A policy of members reads its own table",
	"pg refused":           "tried to connect to its own machine",
	"pg closed":            "The connection was closed",
	"pg invalid url":       "Percent-encode the password",
	"pg connect timeout":   "Opening a connection took too long",
	"pg pool busy":         "The application's connection pool had no free connection",
	"pg pool ended":        "a pool that it had already closed",

	"postgres.js foreign key":     "Other rows still refer to this row",
	"postgres.js table":           "orders has no table Voucher",
	"postgres.js undefined":       "A parameter of the query is undefined",
	"postgres.js connect timeout": "Opening a connection took too long",
	"postgres.js ended":           "a pool that it had already closed",

	"pgbouncer parameter": "The pooler does not accept",
	"pgbouncer prepared":  "pgbouncer=true",
	"pgbouncer clients":   "PostgreSQL itself uses",
	"pgbouncer queue":     "The pooler had no free server connection",
}

func TestErrorsOfRealDriversGetTheirCause(t *testing.T) {
	program := os.Getenv("DRIVER_ERRORS")
	if program == "" {
		t.Skip("DRIVER_ERRORS does not say where .ci/npm/drivers/errors.mjs is (.ci/run installs what it needs)")
	}
	testkit.TrackFolders(t, filepath.Dir(program))

	te := newTeam(t, pgtest.TakeServer(t))
	pgtest.CreateRole(t, te.productionURL, "departed")
	clustertest.Exec(t, te.productionURL, "ALTER ROLE departed VALID UNTIL '2020-01-01'")
	poolerURL := clustertest.StartPgBouncer(t, te.productionURL, "transaction", "default_pool_size = 1", "max_client_conn = 2", "query_wait_timeout = 2")

	var stderr strings.Builder
	node := exec.CommandContext(t.Context(), "node", program, te.productionURL, poolerURL)
	node.Stderr = &stderr
	output, err := node.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, &stderr)
	}

	var logged map[string]struct{ Console, JSON string }
	if err := json.Unmarshal(output, &logged); err != nil || len(logged) != len(driverFailures) {
		t.Fatalf("got %d errors, %v, want %d: %s", len(logged), err, len(driverFailures), output)
	}
	for name, want := range driverFailures {
		expectFirstAnswer(t, name, te.paste(t, logged[name].Console, Reporting, Orders), want)
		expectFirstAnswer(t, name+" as JSON", te.paste(t, logged[name].JSON, Orders), want)
	}
}
