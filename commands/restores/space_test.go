package restores_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
)

func TestPartialCopyNamesItsTablesOnBothCards(t *testing.T) {
	_, tools := restoreTools(NightlyBackups())
	change := ParseChange(t, tools, "restore copy latest orders tables=carts,app.Users")
	planned, err := change.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	result, err := change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress)
	if err != nil || result.Short.Severity != ops.OK {
		t.Fatalf("got %v\n%s\nwant a success", err, result.FormatText())
	}

	for _, text := range []string{planned.View.FormatText(), planned.View.Short.FormatText(), result.FormatText(), result.Short.FormatText()} {
		if !strings.Contains(text, "only the rows of") || !strings.Contains(text, "app.Users") {
			t.Errorf("got\n%s\nwant the tables of the copy", text)
		}
	}
}

func TestRestoreWithoutSpaceOffersWhatNeedsLess(t *testing.T) {
	restores, tools := restoreTools(NightlyBackups())
	restores.preview.LacksSpace, restores.preview.Faults = true, []string{"The server is full."}

	_, err := ParseChange(t, tools, "restore latest over orders").Plan(t.Context())
	refusal, _ := errors.AsType[*ops.Error](err)
	isCopy := func(s ops.Suggestion) bool { return s.Call.Path == command.RewindLookInfo.Path }
	if refusal == nil || !strings.Contains(refusal.Hint, " orders tables=") || !slices.ContainsFunc(refusal.Suggestions, isCopy) {
		t.Errorf("refusal = %#v, want a button for a copy, and the command that limits it to some tables", refusal)
	}
}

func TestCopyOnAnotherServerSaysWhereItIs(t *testing.T) {
	restores, tools := restoreTools(NightlyBackups())
	restores.preview.SystemID = "spare"
	change := ParseChange(t, tools, "restore copy latest orders")
	planned, err := change.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	result, err := change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress)
	if text := result.FormatText(); err != nil || !strings.Contains(text, "on the server of restore_url") {
		t.Errorf("got %v\n%s\nwant the server of the copy", err, text)
	}
}
