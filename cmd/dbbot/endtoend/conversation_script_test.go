package endtoend

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
)

func TestEllipsisInExpectedReplyPatternMatchesAnyText(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		got, want string
		ok        bool
	}{
		{"a b c", "a b c", true},
		{"a b c", "a … c", true},
		{"a b c", "a", false},
		{"a b c", "a …", true},
		{"a\nb\nc", "a…c", true},
		{"a\n\n  b", "a\nb", true},
		{"a (b)", "a (b", false},
		{"", "…", true},
	} {
		if worldtest.MatchesPattern(tt.got, tt.want) != tt.ok {
			t.Errorf("%q against %q: want %v", tt.got, tt.want, tt.ok)
		}
	}
}
