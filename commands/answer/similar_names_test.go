package answer

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestSimilarNamesFindsTyposAndPrefixes(t *testing.T) {
	paths := []string{"help", "locks", "migrate status", "migrate up", "ping", "slow", "status", "whoami"}
	tests := []struct {
		typed string
		want  []string
	}{
		{"stauts", []string{"status"}},
		{"STATUS!", []string{"status"}},
		{"stat", []string{"status"}},
		{"lock", []string{"locks"}},
		{"migrate", []string{"migrate status", "migrate up"}},
		{"migrat up", []string{"migrate up"}},
		{"who am i", []string{"whoami"}},
		{"halp", []string{"help"}},
		{"s", nil},
		{"drop table", nil},
		{"", nil},
		{strings.Repeat("status", 1000), nil},
	}
	for _, tt := range tests {
		if got := SimilarNames(tt.typed, paths); !slices.Equal(got, tt.want) {
			t.Errorf("%q: got %q, want %q", tt.typed, got, tt.want)
		}
	}
}

func TestSimilarNamesLimitsNumberOfResults(t *testing.T) {
	if got := SimilarNames("shard", []string{"shard1", "shard2", "shard3", "shard4"}); len(got) != MaxSimilarNames {
		t.Errorf("got %q, want %d names", got, MaxSimilarNames)
	}
}

// Every kind of single typo has the distance 1, and always gets a suggestion.
func TestNameWithSingleTypoAlwaysGetsSuggestion(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.SampledFrom([]string{"status", "orders", "reporting", "slow", "migrate up"}).Draw(t, "name")
		typed := []rune(name)
		at := rapid.IntRange(0, len(typed)-2).Draw(t, "at")
		switch rapid.IntRange(0, 3).Draw(t, "slip") {
		case 0:
			typed = slices.Delete(typed, at, at+1)
		case 1:
			typed = slices.Insert(typed, at, 'x')
		case 2:
			typed[at] = 'x'
		case 3:
			typed[at], typed[at+1] = typed[at+1], typed[at]
		}
		if d := EditDistance(string(typed), name); d > 1 {
			t.Fatalf("%q to %q: distance = %d, want at most 1", string(typed), name, d)
		}
		if near := SimilarNames(string(typed), []string{"whoami", name}); !slices.Contains(near, name) {
			t.Fatalf("want %q among the suggestions for %q, got %q", name, string(typed), near)
		}
	})
}
