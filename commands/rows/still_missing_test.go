package rows_test

import (
	"context"
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// copyReader reads a real database and its copy.
type copyReader struct {
	schemaStatementRunner
	t                *testing.T
	liveURL, copyURL string
	reads            int
}

func (c *copyReader) RunReadOnly(ctx context.Context, _ string, read relation.TxFunc) (apply.Server, error) {
	c.reads++
	conn := clustertest.Connect(c.t, c.liveURL)
	if _, err := conn.Exec(ctx, "BEGIN READ ONLY"); err != nil {
		return apply.Server{}, err
	}
	return apply.Server{}, read(ctx, conn)
}

func (c *copyReader) ConnectToCopy(context.Context, string, string, string) (fromcopy.Connection, error) {
	return fromcopy.Connection{Conn: clustertest.Connect(c.t, c.copyURL)}, nil
}

func TestOnlyTheCardOfARestoreComparesOtherTables(t *testing.T) {
	testkit.SkipIfShort(t)
	const schema = "CREATE TABLE projects (id int PRIMARY KEY); CREATE TABLE boards (id int PRIMARY KEY)"
	reader := &copyReader{t: t, liveURL: clustertest.NewDatabase(t), copyURL: clustertest.NewDatabase(t)}
	clustertest.Exec(t, reader.liveURL, schema)
	clustertest.Exec(t, reader.copyURL, schema, "INSERT INTO projects VALUES (1)", "INSERT INTO boards VALUES (1), (2)")

	findCopy := func(context.Context, string, string) (found restores.TemporaryCopy, _ error) { return found, nil }
	change := ParseChange(t, rows.Tools{Statements: reader, FindCopy: findCopy}, "restore rows copy_1 orders projects")
	approved, err := change.Plan(t.Context())
	testkit.FailOnError(t, err)
	if text := approved.View.FormatShortAndDetails(); !strings.Contains(text, "2 rows of boards") {
		t.Errorf("want the rows of boards in:\n%s", text)
	}

	reader.reads = 0
	beforeRun, err := change.LimitToPlan(approved.Plan).Plan(t.Context())
	testkit.FailOnError(t, err)
	if reader.reads != 1 || string(beforeRun.Plan) != string(approved.Plan) {
		t.Errorf("got %s after %d reads, want %s after only the preview", beforeRun.Plan, reader.reads, approved.Plan)
	}
}
