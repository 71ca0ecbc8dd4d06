package reverse_test

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/migrator"
	"github.com/dbbot/dbbot/ops/pgtools"
	"github.com/dbbot/dbbot/ops/reverse"
	"github.com/dbbot/dbbot/ops/review"
	"github.com/dbbot/dbbot/ops/review/rehearse"
	"github.com/dbbot/dbbot/ops/tablerows"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

// shopSQL gives new objects the default privileges that Supabase used to give them.
const shopSQL = `
ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO visitor;
ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON FUNCTIONS TO visitor;
CREATE TYPE state AS ENUM ('open', 'paid');
CREATE TABLE customers (
	id serial PRIMARY KEY, email text NOT NULL UNIQUE, "Nick Name" text, is_blocked boolean NOT NULL DEFAULT false,
	tags text[], edited int NOT NULL DEFAULT 0);
CREATE TABLE orders (
	id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, customer_id int NOT NULL REFERENCES customers ON DELETE CASCADE,
	total numeric(8, 2) NOT NULL CHECK (total >= 0), state state NOT NULL DEFAULT 'open', details json, weight float8,
	placed_at timestamptz NOT NULL DEFAULT '2026-01-01 10:00+01', doubled numeric GENERATED ALWAYS AS (total * 2) STORED);
CREATE TABLE notes (
	id serial PRIMARY KEY, customer_id int REFERENCES customers ON DELETE CASCADE, body text,
	reply_to int REFERENCES notes ON DELETE CASCADE);
CREATE TABLE events (name text);
CREATE INDEX open_orders ON orders (customer_id) WHERE state = 'open';
CREATE VIEW paid WITH (security_invoker) AS SELECT id, total FROM orders WHERE state = 'paid';
CREATE FUNCTION count_edit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.edited := OLD.edited + 1; RETURN NEW; END $$;
CREATE TRIGGER count_edit BEFORE UPDATE ON customers FOR EACH ROW EXECUTE FUNCTION count_edit();
CREATE FUNCTION is_staff(who int) RETURNS boolean LANGUAGE sql SECURITY DEFINER AS 'SELECT who < 3';
REVOKE ALL ON FUNCTION is_staff FROM PUBLIC, visitor;
ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
CREATE POLICY staff ON notes TO visitor USING (is_staff(customer_id));
REVOKE ALL ON notes, paid FROM visitor;
GRANT SELECT (id, body) ON notes TO visitor;
COMMENT ON TABLE notes IS 'What the staff knows';
COMMENT ON VIEW paid IS 'For the report';
COMMENT ON COLUMN customers."Nick Name" IS 'It''s optional';

INSERT INTO customers (email, "Nick Name", is_blocked, tags)
	SELECT n || '@example.com', nullif('n' || n, 'n3'), n % 4 = 0, ARRAY['a', NULL, 'b,"c'] FROM generate_series(1, 20) n;
INSERT INTO orders (customer_id, total, state, details, weight)
	SELECT 1 + n % 20, n * 1.25, (ARRAY['open', 'paid'])[1 + n % 2]::state, '{"a":  1}', n / 7.0 FROM generate_series(1, 60) n;
INSERT INTO notes (customer_id, body, reply_to) SELECT n, 'note ' || n, nullif(n - 1, 0) FROM generate_series(1, 5) n;
INSERT INTO events VALUES ('a'), ('a'), (NULL);`

// shop is a database whose owner is no superuser, and a twin that gets the application's writes but no migration.
type shop struct {
	t            *testing.T
	url, twinURL string
	visitor      string
	folder       migrate.Folder
	service      migrator.Service
	requests     int

	recorders []*reverse.Recorder
	upSteps   []migrate.Step
}

func newShop(t *testing.T, moreSQL string) *shop {
	t.Helper()
	const tool = migrate.GolangMigrate
	superuserURL := clustertest.NewDatabase(t)
	owner, ownerURL := clustertest.NewRole(t, superuserURL, "owner", "CREATEDB")
	s := &shop{t: t, folder: migrate.Folder{Tool: tool, Dir: t.TempDir()}}
	s.visitor, _ = clustertest.NewRole(t, superuserURL, "visitor", "")

	fill := func(superuserURL string) string {
		address, err := url.Parse(superuserURL)
		testkit.FailOnError(t, err)
		clustertest.Exec(t, superuserURL, "ALTER DATABASE "+address.Path[1:]+" OWNER TO "+owner, "ALTER SCHEMA public OWNER TO "+owner)

		own, err := url.Parse(ownerURL)
		testkit.FailOnError(t, err)
		own.Path = address.Path
		clustertest.Exec(t, own.String(), s.nameRoles(shopSQL+moreSQL))
		return own.String()
	}
	s.url = fill(superuserURL)
	s.twinURL = fill(clustertest.NewDatabase(t))

	rehearser := rehearse.New(slog.New(slog.NewTextHandler(t.Output(), nil)))
	t.Cleanup(rehearser.Close)
	database := migrator.Database{URL: ops.Secret(s.url), Tool: tool}
	database.Rehearsal = &rehearse.Options{
		Alias:             "shop",
		URL:               database.URL,
		Tool:              tool,
		CopiesSmallTables: true,
		Room:              dbserver.LiveSpace{},
	}
	s.service = migrator.New(map[string]migrator.Database{"shop": database}, rehearser, func(approval.Request, *apply.Blocker) {})
	return s
}

func (s *shop) nameRoles(sql string) string { return strings.ReplaceAll(sql, "visitor", s.visitor) }

func (s *shop) readStatus() (apply.Server, migrate.Status) {
	s.t.Helper()
	set, err := s.folder.Load()
	testkit.FailOnError(s.t, err)
	server, history, err := s.service.ReadHistory(s.t.Context(), "shop")
	testkit.FailOnError(s.t, err)
	return server, set.CompareWith(history)
}

// rehearse adds the files to a folder of golang-migrate, and rehearses them.
func (s *shop) rehearse(files ...string) reverse.Set {
	s.t.Helper()
	for i, sql := range files {
		path := filepath.Join(s.folder.Dir, fmt.Sprintf("%d%02d_change.up.sql", s.requests+1, i))
		testkit.FailOnError(s.t, os.WriteFile(path, []byte(s.nameRoles(sql)), 0o600))
	}

	_, status := s.readStatus()
	var err error
	s.upSteps, err = status.PlanUp(0, "")
	testkit.FailOnError(s.t, err)

	session := s.service.NewSession("shop")
	defer session.Close()
	trace := session.Rehearse(s.t.Context(), review.ToParsedSteps(apply.ParseSteps(s.upSteps)), review.Merged)
	if trace.Reverses.Reverses == nil {
		s.t.Fatalf("the rehearsal is incomplete: %+v %s %s", trace.Failure, trace.RefusalReason, trace.StopReason)
	}
	return trace.Reverses
}

func (s *shop) runSteps(steps []apply.PreparedStep) error {
	server, _ := s.readStatus()
	s.requests++
	request := approval.Request{ID: approval.RequestID(s.requests), RequestedAt: time.Now()}
	_, err := s.service.RunSteps(s.t.Context(), "shop", request, server.Identity(), steps, func(string, int64, int64) {})
	return err
}

// apply runs the rehearsed files. It returns why they cannot be undone, or "".
func (s *shop) apply(set reverse.Set) (reason string) {
	s.t.Helper()
	steps := apply.ParseSteps(s.upSteps)
	s.recorders = reverse.NewRecorders(set, int64(s.requests+1), time.Now())
	for i, recorder := range s.recorders {
		if recorder != nil {
			steps[i].Observer = recorder
		}
	}
	testkit.FailOnError(s.t, s.runSteps(steps))

	if set.Obstacle != nil {
		return set.Obstacle.Reason
	}
	for _, recorder := range s.recorders {
		if _, err := recorder.Result(); err != nil {
			s.t.Log(ops.ErrorMessage(err, err.Error()), err)
			reason = reverse.Explain(err)
		}
	}
	return reason
}

func (s *shop) migrate(files ...string) {
	s.t.Helper()
	if reason := s.apply(s.rehearse(files...)); reason != "" {
		s.t.Fatalf("no reverse: %s", reason)
	}
}

// write runs statements of the application in the database and its twin.
func (s *shop) write(sql string) {
	s.t.Helper()
	clustertest.Exec(s.t, s.url, sql)
	clustertest.Exec(s.t, s.twinURL, sql)
}

func (s *shop) listReversesNewestFirst() (all []*reverse.Reverse) {
	for _, recorder := range slices.Backward(s.recorders) {
		recorded, err := recorder.Result()
		testkit.FailOnError(s.t, err)
		all = append(all, recorded)
	}
	return all
}

func (s *shop) readSince() (since reverse.Since, _ error) {
	read := reverse.ReadSince(s.recorders[0].History(), s.listReversesNewestFirst())
	_, err := s.service.RunReadOnly(s.t.Context(), "shop", tablerows.StoreResult(&since, read))
	return since, err
}

// undo undoes the last run.
func (s *shop) undo(values map[string]string) reverse.Since {
	s.t.Helper()
	since, err := s.readSince()
	testkit.FailOnError(s.t, err)
	choices := reverse.Choices{Values: values, AppliesDeletions: len(since.Orphans) > 0}

	var reversed []migrate.Migration
	for i, recorded := range s.listReversesNewestFirst() {
		m := s.upSteps[len(s.upSteps)-1-i].Migration
		m.Down = migrate.NewGeneratedFile(m.Name, recorded.FormatSQL(choices), "")
		s.t.Log(string(m.Down.SQL))
		reversed = append(reversed, m)
	}

	_, status := s.readStatus()
	steps, err := status.WithReverses(reversed).PlanUndo(int64(s.requests), s.upSteps[0].From)
	testkit.FailOnError(s.t, err)
	testkit.FailOnError(s.t, s.runSteps(apply.ParseSteps(steps)))

	var object string
	read := reverse.FindRemainingDifference(s.recorders[0].History(), s.listReversesNewestFirst())
	_, err = s.service.RunReadOnly(s.t.Context(), "shop", tablerows.StoreResult(&object, read))
	if err != nil || object != "" {
		s.t.Errorf("the check after the undo found %q, %v", object, err)
	}
	return since
}

// describe returns the lines of pg_dump and the rows. They are sorted, because the order of columns may differ.
func (s *shop) describe(databaseURL string) (lines []string) {
	s.t.Helper()
	version := clustertest.QueryText(s.t, databaseURL, "SELECT current_setting('server_version_num')::int / 10000")
	var major int
	_, err := fmt.Sscan(version, &major)
	programs, findErr := pgtools.FindProgramsOrNewer(major)
	testkit.FailOnError(s.t, cmp.Or(err, findErr))

	dump, err := exec.CommandContext(s.t.Context(), programs.DumpPath,
		"--schema-only", "-N", "dbbot_migrations", "-T", "schema_migrations", databaseURL).Output()
	testkit.FailOnError(s.t, err)
	for line := range strings.Lines(string(dump)) {
		if !strings.HasPrefix(line, "--") && !strings.HasPrefix(line, `\`) {
			lines = append(lines, strings.TrimRight(line, ",\n"))
		}
	}

	const rowsSQL = `SELECT string_agg(c.oid::regclass || ' ' || unnested::text, E'\n') FROM pg_class c,
		unnest(xpath('//r/text()', query_to_xml(format(
			'SELECT (SELECT jsonb_object_agg(key, value::text) FROM json_each(to_json(t))) AS r FROM ONLY %s t',
			c.oid::regclass), false, false, ''))) unnested
		WHERE relkind = 'r' AND c.oid >= 16384 AND relname <> 'schema_migrations'
			AND relnamespace::regnamespace::text <> 'dbbot_migrations'`
	lines = append(lines, strings.Split(clustertest.QueryText(s.t, databaseURL, rowsSQL), "\n")...)
	slices.Sort(lines)
	return lines
}

func (s *shop) expectTwin() {
	s.t.Helper()
	counts := map[string]int{}
	for _, line := range s.describe(s.url) {
		counts[line]++
	}
	for _, line := range s.describe(s.twinURL) {
		counts[line]--
	}

	for line, count := range counts {
		if count != 0 {
			s.t.Errorf("%+d compared with the twin: %s", count, line)
		}
	}
}
