package causes_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// schemaSQL has the tables of .ci/npm/drivers, and those that other errors name.
var schemaSQL = []string{
	`CREATE TABLE people (id serial PRIMARY KEY, email varchar(30) NOT NULL, name text NOT NULL)`,
	`CREATE UNIQUE INDEX people_email_key ON people (email)`,
	`INSERT INTO people VALUES (DEFAULT, 'secret@example.com', 'secret')`,
	`CREATE TABLE "Order" (id serial PRIMARY KEY, "personId" int NOT NULL REFERENCES people, total int CHECK (total > 0))`,
	`INSERT INTO "Order" SELECT n, 1 FROM generate_series(1, 5) n`,
	`CREATE TABLE "Teacher" (id serial PRIMARY KEY, "lastName" text)`,
	`CREATE TABLE notes (id int); ALTER TABLE notes ENABLE ROW LEVEL SECURITY`,
	`CREATE TABLE members (id int); ALTER TABLE members ENABLE ROW LEVEL SECURITY`,
	`CREATE POLICY same_team ON members FOR SELECT USING (id IN (SELECT id FROM members))`,
	`GRANT SELECT, INSERT ON notes, members TO PUBLIC`,
}

// team has the databases orders (production) and reporting (staging), with the same schema. dbbot reads them as a role with
// pg_monitor, and has the owner's URL too.
type team struct {
	productionURL, stagingURL string
	reader                    *postgres.Reader
}

func newTeam(t *testing.T, server *privateserver.Cluster) team {
	t.Helper()
	urls := []string{pgtest.CreateShop(t, server), pgtest.CreateShop(t, server)}
	monitor := pgtest.CreateRole(t, urls[0], "monitor")
	clustertest.Exec(t, urls[0], "GRANT pg_monitor TO monitor")

	for _, url := range urls {
		clustertest.Exec(t, url, schemaSQL...)
	}

	reader, err := postgres.NewReader([]postgres.Database{
		{Target: Orders, URL: ops.Secret(monitor), MigrateURL: ops.Secret(urls[0]), AnswerTimeout: pgtest.AnswerTimeout},
		{
			Target: Reporting, URL: ops.Secret(clustertest.URLForRole(t, urls[1], "monitor", "swordfish")),
			MigrateURL: ops.Secret(urls[1]), AnswerTimeout: pgtest.AnswerTimeout,
		},
	}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(reader.Close)
	return team{urls[0], urls[1], reader}
}

func (te team) newTools(targets ...ops.Target) Tools {
	tools := Tools{Targets: targets}
	tools.SetServer(te.reader)
	return tools
}

// paste returns the answer to a pasted text. It fails if the answer is green, or if it or its stored call has a value.
func (te team) paste(t *testing.T, text string, targets ...ops.Target) answer.View {
	t.Helper()
	tools := te.newTools(targets...)

	call, err := AllCommands(tools).ParseLine(text)
	if err != nil || call.Path != command.CauseInfo.Path {
		t.Fatalf("%s: got %q, %v, want the command cause", text, call.Path, err)
	}
	view, err := call.Answer(t.Context(), command.UnrestrictedAsker, call.Targets)
	if err != nil {
		t.Fatal(err)
	}

	if view.Severity < ops.Warning || view.Short.Severity < ops.Warning {
		t.Errorf("%s: severities = %v and %v, want at least a warning", text, view.Severity, view.Short.Severity)
	}
	if all := command.FormatCall(call.Call) + view.FormatShortAndDetails(); strings.Contains(all, "secret") {
		t.Errorf("%s: got %s, want no value", text, all)
	}
	return view
}

// expectFirstAnswer checks that the short answer has all wanted parts, among its texts and the names of its buttons.
func expectFirstAnswer(t *testing.T, name string, view answer.View, wants ...string) {
	t.Helper()
	got := view.Short.FormatText() + "\n" + strings.Join(ListButtons(*view.Short), "\n")
	for _, want := range wants {
		if !strings.Contains(got, want) {
			t.Errorf("%s: got\n%s\nwant %q", name, got, want)
		}
	}
}
