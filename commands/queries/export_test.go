package queries_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/queries"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/query"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// Export writes all rows before it returns runErr, like a query that fails late.
func (f *fakeService) Export(
	_ context.Context, _ string, _ query.Statement, writer query.RowWriter,
) (query.Result, error) {
	if err := writer.WriteHeader(f.result.Columns); err != nil {
		return query.Result{}, err
	}
	for _, row := range f.exportedRows {
		if err := writer.WriteRow(row); err != nil {
			return query.Result{}, err
		}
	}
	return query.Result{ExportedRows: len(f.exportedRows)}, f.runErr
}

// exportTest has a person who may export, and the files that this person has received.
type exportTest struct {
	*fakeService
	asker          command.Asker
	exportingGroup []string
	files          []string
}

func newExportTest() *exportTest {
	e := &exportTest{exportingGroup: []string{"engineers"}, asker: command.UnrestrictedAsker}
	e.fakeService = &fakeService{
		result: query.Result{
			Columns: []query.Column{{Name: "=name"}, {Name: "total"}}, Rows: [][]*string{{new("Ana"), nil}},
		},
		exportedRows: [][][]byte{{[]byte("@Ana"), []byte("-5")}, {[]byte("Ben"), nil}},
	}

	e.asker.SendFile = func(_ context.Context, file command.File) error {
		content, err := io.ReadAll(file.Content)
		if len(content) != file.Size || len(e.entries) == 0 {
			return errors.New("the size is wrong, or the audit entry is missing")
		}
		e.files = append(e.files, string(content))
		return err
	}
	return e
}

func (e *exportTest) newCommands() parse.CommandSet {
	rules := map[ops.Risk]policy.Rule{
		policy.QueryRows: {Allow: []string{"engineers"}}, policy.ExportRows: {Allow: e.exportingGroup},
	}
	return newCommandSet([]ops.Target{Orders}, queries.Tools{
		Service: e.fakeService, Audit: e.fakeService,
		Policy: policy.Policy{Entries: []policy.Entry{{Environments: []string{"*"}, Rules: rules}}},
	})
}

func (e *exportTest) answerCall(t *testing.T, call ops.CommandCall) (answer.View, error) {
	t.Helper()
	bound, err := e.newCommands().Bind(call)
	if err != nil {
		t.Fatal(err)
	}
	return bound.Answer(t.Context(), e.asker, bound.Targets)
}

func (e *exportTest) denyRule(denied ops.Risk) {
	e.asker.CheckPermission = func(risk ops.Risk, _ ops.Target) (bool, string) { return risk != denied, "Only leads." }
}

func newExportCall() ops.CommandCall {
	call := command.QueryInfo.Call("SELECT 7", "orders")
	call.Args[command.FormatArg] = command.CSVFormat
	return call
}

func TestButtonSendsFileAfterItsAuditEntry(t *testing.T) {
	folder := t.TempDir()
	t.Setenv("TMPDIR", folder)
	e := newExportTest()
	rows, err := e.answerCall(t, command.QueryInfo.Call("SELECT 7", "orders"))
	if err != nil || len(rows.Buttons) != 1 {
		t.Fatalf("buttons = %v, error = %v; want one for the file", rows.Buttons, err)
	}

	view, err := e.answerCall(t, rows.Buttons[0].Call)
	if err != nil || view.Title != "2 rows" || !view.HasSecret {
		t.Fatalf("view = %+v, error = %v; want a private answer about 2 rows", view, err)
	}
	if want := []string{"'=name,total\n'@Ana,-5\nBen,\n"}; !slices.Equal(e.files, want) {
		t.Errorf("files = %q, want %q", e.files, want)
	}
	if entry := e.entries[1]; entry.Outcome != "2 rows as a CSV file" || entry.Detail != "SELECT $1" {
		t.Errorf("audit entry = %+v, want the number of rows and the statement without its constant", entry)
	}
	if left, err := os.ReadDir(folder); err != nil || len(left) > 0 {
		t.Errorf("temporary files = %v, %v; want none", left, err)
	}
}

func TestAnswerCountsApostrophesUnlessTerminalAsksForExactValues(t *testing.T) {
	const note = "1 value and 1 column name got an apostrophe ('), so that a spreadsheet runs no formula. "
	const protected, exact = "'=name,total\n'@Ana,-5\nBen,\n", "=name,total\n@Ana,-5\nBen,\n"
	for _, tt := range []struct {
		atTerminal                 bool
		format, wantFile, wantNote string
	}{
		{false, command.CSVFormat, protected, note + "For exact values, run dbbot ask --csv --exact in a terminal."},
		{true, command.CSVFormat, protected, note + "For exact values, add --exact."},
		{true, command.ExactCSVFormat, exact, ""},
	} {
		e, call := newExportTest(), newExportCall()
		e.asker.AtTerminal, call.Args[command.FormatArg] = tt.atTerminal, tt.format

		view, err := e.answerCall(t, call)
		if err != nil || !slices.Equal(e.files, []string{tt.wantFile}) {
			t.Fatalf("files = %q, error = %v; want %q", e.files, err, tt.wantFile)
		}

		text := view.FormatText()
		if !strings.Contains(text, tt.wantNote) || strings.Contains(text, "apostrophe") != (tt.wantNote != "") {
			t.Errorf("want the note %q in:\n%s", tt.wantNote, text)
		}
	}
}

func TestSlackGetsNoExactValues(t *testing.T) {
	e, call := newExportTest(), newExportCall()
	call.Args[command.FormatArg] = command.ExactCSVFormat

	_, err := e.answerCall(t, call)
	if err == nil || !strings.Contains(err.Error(), "protection against formulas") || len(e.files) > 0 {
		t.Errorf("error = %v, %d files; want a refusal and no file", err, len(e.files))
	}
}

func TestOnlySlackGetsByteOrderMark(t *testing.T) {
	for _, atTerminal := range []bool{false, true} {
		e := newExportTest()
		e.asker.AtTerminal, e.exportedRows[1][0] = atTerminal, []byte("Müller")
		if _, err := e.answerCall(t, newExportCall()); err != nil {
			t.Fatal(err)
		}
		if hasMark := strings.HasPrefix(e.files[0], "\uFEFF"); hasMark == atTerminal {
			t.Errorf("at a terminal = %t: file = %q", atTerminal, e.files[0])
		}
	}
}

func TestRefusedOrFailedExportSendsNothing(t *testing.T) {
	largeRows := slices.Repeat([][][]byte{{bytes.Repeat([]byte("x"), 1<<20), nil}}, 50)
	for name, tt := range map[string]struct {
		prepare func(*exportTest)
		want    string
	}{
		"no rule":         {func(e *exportTest) { e.exportingGroup = nil }, "CSV files are off for orders."},
		"may not export":  {func(e *exportTest) { e.denyRule(policy.ExportRows) }, "Only leads."},
		"may not query":   {func(e *exportTest) { e.denyRule(policy.QueryRows) }, "Only leads."},
		"agent":           {func(e *exportTest) { e.asker.SendFile = nil }, "Only a person"},
		"no audit entry":  {func(e *exportTest) { e.auditErr = errors.New("down") }, "could not record"},
		"late error":      {func(e *exportTest) { e.runErr = errors.New("division by zero") }, "division by zero"},
		"more than 50 MB": {func(e *exportTest) { e.exportedRows = largeRows }, "more than 50 MB"},
	} {
		e := newExportTest()
		tt.prepare(e)

		_, err := e.answerCall(t, newExportCall())
		if err == nil || !strings.Contains(err.Error(), tt.want) || len(e.files) > 0 {
			t.Errorf("%s: error = %v, %d files; want %q and no file", name, err, len(e.files), tt.want)
		}
	}
}

func TestCutResultSaysWhyItHasNoButtonForFile(t *testing.T) {
	e := newExportTest()
	e.exportingGroup, e.result.HasMoreRows = nil, true

	view, err := e.answerCall(t, command.QueryInfo.Call("SELECT 7", "orders"))
	if err != nil || len(view.Buttons) > 0 || !strings.Contains(view.FormatText(), "a rule export in the policy") {
		t.Errorf("error = %v, want the setting and no button in:\n%s", err, view.FormatText())
	}
}
