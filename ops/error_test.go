package ops

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
)

func TestExplainErrorShowsOnlyUserFacingMessages(t *testing.T) {
	marked := &Error{Message: "No such backup.", Hint: "See /db backup list.", Cause: errors.New("stat: hunter2")}
	tests := []struct {
		name string
		err  error
		want Explanation
	}{
		{"marked", marked, Explanation{Message: "No such backup.", Hint: "See /db backup list."}},
		{"marked further down", fmt.Errorf("backup: %w", marked), Explanation{Message: "No such backup.", Hint: "See /db backup list."}},
		{"not marked", errors.New("stat: hunter2"), Explanation{
			Message: "Something went wrong here, not with what you typed.",
			Hint:    "dbbot's operator finds the cause in its log under 0badcafe.", Reference: "0badcafe",
		}},
	}
	for _, tt := range tests {
		if got := ExplainError(tt.err, "0badcafe"); !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, tt.want)
		}
	}
	if text := fmt.Sprintf("%v %s", marked, marked); text != "No such backup. No such backup." || !errors.Is(marked, marked.Cause) {
		t.Errorf("formatted error = %s, want only the message, with the cause visible to errors.Is", text)
	}
}
