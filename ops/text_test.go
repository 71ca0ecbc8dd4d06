package ops

import (
	"encoding/json"
	"slices"
	"testing"
	"time"
)

func TestTextfKeepsStatementsApartFromWords(t *testing.T) {
	text := Textf("%d%% of %s; DROP it: %v\nOr %v", 90, "DELETE FROM t;", SQL("VACUUM a", "VACUUM b;"), Code("/db vacuum"))

	const want = "90% of DELETE FROM t;; DROP it: VACUUM a;\nVACUUM b;\nOr /db vacuum"
	if got := text.String(); got != want {
		t.Errorf("text = %q, want %q", got, want)
	}
	if got, want := text.Statements(), []string{"VACUUM a;", "VACUUM b;"}; !slices.Equal(got, want) {
		t.Errorf("statements = %q, want %q", got, want)
	}
	if got := len(text.Lines()); got != 3 {
		t.Errorf("got %d lines, want 3", got)
	}
}

func TestFindingIsWrittenAsFlatJSON(t *testing.T) {
	got, err := json.Marshal(Finding{Topic: Topic{ID: "size", Title: "Size"}, Severity: Warning, Fix: SQL("VACUUM")})

	const want = `{"Title":"Size","Severity":"watch","Summary":"","Why":"","Fix":"VACUUM;"}`
	if err != nil || string(got) != want {
		t.Errorf("JSON = %s, %v, want %s", got, err, want)
	}
}

func TestErrorKeepsTypesUntilItsTextIsReplaced(t *testing.T) {
	at := time.Date(2026, time.November, 22, 21, 28, 3, 0, time.UTC)
	fault := NewError(Textf("No data from %v.", Time(at)), SQL("ANALYZE"), nil)

	if want := "No data from 2026-11-22 21:28 UTC."; fault.Message != want || fault.MessageText()[1].Time != at {
		t.Errorf("message = %+v, want %q with the exact time", fault.MessageText(), want)
	}
	if got := fault.HintText().Statements(); len(got) != 1 {
		t.Errorf("statements = %q, want one", got)
	}

	fault.Hint = "Try again."
	if got := fault.HintText(); !slices.Equal(got, Words(fault.Hint)) {
		t.Errorf("replaced hint = %+v, want only its words", got)
	}
}
