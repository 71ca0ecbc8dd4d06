package script

import (
	"slices"
	"strings"
	"testing"
)

func TestSQLAfterDrizzleBreakpointOnSameLineIsRefused(t *testing.T) {
	for sql, want := range map[string]string{
		"SELECT 1;--> statement-breakpoint DROP TABLE a": "Line 1 has SQL after --> statement-breakpoint",
		"SELECT 1;\n--> statement-breakpoint\tSELECT 2":  "Line 2 has SQL after --> statement-breakpoint",
		"SELECT 1;--> statement-breakpoint -- the next":  "",
		"SELECT 1;--> statement-breakpoint \r\nSELECT 2": "",
	} {
		if got := Parse([]byte(sql)).RefusalReason; !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("%q: got %q, want %q", sql, got, want)
		}
	}
}

func TestDrizzleBreakpointsEndStatements(t *testing.T) {
	for sql, want := range map[string][]string{
		"CREATE TABLE a (n int);--> statement-breakpoint\nCREATE INDEX ON a (n);":    {"CREATE TABLE a (n int);", "--> statement-breakpoint\nCREATE INDEX ON a (n);"},
		"CREATE TABLE a (n int)--> statement-breakpoint\nDROP TABLE a":               {"CREATE TABLE a (n int)", "--> statement-breakpoint\nDROP TABLE a"},
		"SELECT 1\n--> statement-breakpoint\nSELECT 'ä'\n--> statement-breakpoint\n": {"SELECT 1\n", "--> statement-breakpoint\nSELECT 'ä'\n--> statement-breakpoint\n"},
		"SELECT '--> statement-breakpoint';":                                         {"SELECT '--> statement-breakpoint';"},
	} {
		for _, text := range []string{sql, sql + strings.Repeat(" ", maxWholeBytes)} {
			s := Parse([]byte(text))
			var got []string
			for _, statement := range s.Statements {
				got = append(got, strings.TrimRight(statement.Text, " "))
			}
			if s.ParseError != "" || strings.Join(got, "") != strings.TrimRight(text, " ") || !slices.Equal(got, want) {
				t.Errorf("%.60q: got %q, %s, want %q", text, got, s.ParseError, want)
			}
		}
	}
}
