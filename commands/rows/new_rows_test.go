package rows_test

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const workspacesSQL = `
	CREATE TABLE workspaces (id int PRIMARY KEY, slug text UNIQUE);
	CREATE TABLE boards (id int PRIMARY KEY, workspace int REFERENCES workspaces ON DELETE CASCADE, title text);
	CREATE TABLE cards (id int PRIMARY KEY, board int REFERENCES boards ON DELETE CASCADE);
	INSERT INTO workspaces VALUES (1, 'acme'), (2, 'other');
	INSERT INTO boards VALUES (1, 1, 'todo'), (2, 1, 'done'), (3, 2, 'todo');
	INSERT INTO cards VALUES (1, 1), (2, 1), (3, 2)`

// copyWithoutMigrations has no migration history, about which a card could warn.
type copyWithoutMigrations struct{ *copyReader }

func (copyWithoutMigrations) ReadLiveAndCopiedHistories(
	context.Context, string, fromcopy.Connection,
) (live, earlier toolhistory.State, _ error) {
	return live, earlier, nil
}

// planRestoreAfter returns the card of a restore from a copy that was made before a change.
func planRestoreAfter(t *testing.T, change, selection string) (answer.View, error) {
	t.Helper()
	reader := &copyReader{t: t, liveURL: clustertest.NewDatabase(t), copyURL: clustertest.NewDatabase(t)}
	clustertest.Exec(t, reader.liveURL, workspacesSQL, change)
	clustertest.Exec(t, reader.copyURL, workspacesSQL)

	findCopy := func(context.Context, string, string) (found restores.TemporaryCopy, _ error) { return found, nil }
	tools := rows.Tools{Statements: copyWithoutMigrations{reader}, FindCopy: findCopy}
	planned, err := ParseChange(t, tools, "restore rows copy_1 orders "+selection).Plan(t.Context())
	if err != nil {
		return answer.View{}, err
	}
	return *planned.View.Short, nil
}

func TestCardOfARestoreSaysWhatStaysAndWhatCannotReturn(t *testing.T) {
	testkit.SkipIfShort(t)
	for _, tt := range []struct {
		change, selection string
		severity          ops.Severity
		want              string
	}{
		{
			change:    "DELETE FROM boards WHERE id = 3; INSERT INTO boards VALUES (4, 2, 'later')",
			selection: "boards",
			severity:  ops.OK,
			want:      "1 row of boards is new since the copy, and stays.",
		},
		{
			change:    "UPDATE boards SET id = 4 WHERE id = 3",
			selection: "boards",
			severity:  ops.Warning,
			want:      "1 row of boards may then exist twice.",
		},
		{
			change:    "UPDATE cards SET board = 2; DELETE FROM boards WHERE id = 1",
			selection: "boards",
			severity:  ops.OK,
			want:      "2 rows of cards referred to the missing rows, but have another board now.",
		},
		{
			change:   "DELETE FROM workspaces; INSERT INTO workspaces VALUES (3, 'acme')",
			severity: ops.Warning,
			want:     "has the same slug now. Rows that refer to missing ones cannot return either: ",
		},
	} {
		card, err := planRestoreAfter(t, tt.change, tt.selection)
		testkit.FailOnError(t, err)

		text := strings.Join(strings.Fields(card.FormatText()), " ")
		if !strings.Contains(text, tt.want) || card.Severity != tt.severity {
			t.Errorf("%s: want %q and %v, got %v:\n%s", tt.change, tt.want, tt.severity, card.Severity, text)
		}
	}
}

func TestRefusalBeginsWithTheCause(t *testing.T) {
	testkit.SkipIfShort(t)
	_, err := planRestoreAfter(t, "DELETE FROM workspaces WHERE id = 1; INSERT INTO workspaces VALUES (3, 'acme')", "")

	const want = "dbbot can restore no row. 1 row of workspaces cannot return, because its unique values are taken."
	if got := ops.ErrorMessage(err, ""); !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want it to begin with %q", got, want)
	}
}

// The last release stored no recreated rows. The result warns of them in any case.
func TestApprovalOfOlderRestoreCoversRecreatedRows(t *testing.T) {
	bound, err := AllCommands(rows.Tools{Statements: stubStatementRunner{}}).ParseLine("restore rows orders_1 orders")
	testkit.FailOnError(t, err)

	const plan = `{"alias":"orders","system":"1","database":"orders","rows":3,"copy":"orders_1"`
	const recreated = `,"recreated":[{"Table":"public.lines","Rows":2}]`
	if !bound.Change.ApprovalCovers([]byte(plan+"}"), []byte(plan+recreated+"}")) {
		t.Error("got not covered, want the request to run")
	}
}
