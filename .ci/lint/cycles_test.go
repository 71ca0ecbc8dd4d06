package main

import (
	"strings"
	"testing"
)

func TestFindCycleReturnsClosedPath(t *testing.T) {
	for want, usedFiles := range map[string]map[string][]string{
		"":        {"a": {"b", "c"}, "b": {"d"}, "c": {"d"}},
		"a b a":   {"a": {"b"}, "b": {"a"}},
		"b c d b": {"a": {"b"}, "b": {"e", "c"}, "c": {"d"}, "d": {"b"}},
	} {
		if got := strings.Join(findCycle(usedFiles), " "); got != want {
			t.Errorf("%v: %q, want %q", usedFiles, got, want)
		}
	}
}
