package answer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

func TestLongListOfMentionsIsTruncated(t *testing.T) {
	var ids []string
	for i := range answer.MaxMentions + 3 {
		ids = append(ids, fmt.Sprint("U", i))
	}
	if got := answer.Mentions(ids).String(); !strings.HasSuffix(got, "@U39 and 3 more") {
		t.Errorf("mentions = %s, want 40 and a count of the other 3", got)
	}
}

// If only one line would be hidden, it is shown instead of a count.
func TestLongRecommendedFixIsTruncatedToFourLines(t *testing.T) {
	for lines, want := range map[int]string{3: "VACUUM c;", 4: "VACUUM d;", 5: "and 2 more lines"} {
		fixes := []string{"VACUUM a;", "VACUUM b;", "VACUUM c;", "VACUUM d;", "VACUUM e;"}[:lines]
		shown := answer.FormatFixLines(ops.SQL(fixes...))
		if last := shown[len(shown)-1]; len(shown) > 4 || last[0].Text != want {
			t.Errorf("fix of %d lines: last line = %v, want %q", lines, last, want)
		}
	}
}

// The name of a table must not get into a recommended statement.
func TestSQLInsideTableNameIsNotRecommended(t *testing.T) {
	const name = "\"a\nALTER ROLE eve SUPERUSER; -- `DROP TABLE b;`\""
	for want, fixes := range map[int]ops.Text{
		2: ops.SQL("ALTER TABLE "+name+" ADD PRIMARY KEY (…)", "ANALYZE "+name),
		1: ops.Words("VACUUM FULL " + name + " gives it back, as `VACUUM;` does not."),
	} {
		shown := answer.FormatFixLines(fixes)
		if len(shown) != want {
			t.Errorf("%q: got %d lines, want %d", fixes, len(shown), want)
		}
		for _, span := range slices.Concat(shown...) {
			if span.Kind == answer.Literal && (strings.HasPrefix(span.Text, "ALTER ROLE") || strings.HasPrefix(span.Text, "DROP")) {
				t.Errorf("%q: got the statement %s, want none from inside a name", fixes, span.Text)
			}
		}
	}
}

func TestCapitalizeLeavesIdentifiersUnchanged(t *testing.T) {
	for s, want := range map[string]string{
		"nobody waits":                        "Nobody waits",
		"pg_stat_statements is not installed": "pg_stat_statements is not installed",
		"":                                    "",
	} {
		if got := answer.Capitalize(s); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
