package script

import (
	"slices"
	"testing"
)

// The expectations are what the Supabase CLI 3.5.0 wrote into its table for these files.
func TestSplitAsSupabaseMatchesStatementsStoredByCLI(t *testing.T) {
	t.Parallel()
	for sql, want := range map[string][]string{
		"":               {},
		"-- only this\n": {"-- only this"},
		"CREATE TABLE b (id int);\r\nCREATE TABLE c (id int);\r\n": {"CREATE TABLE b (id int)", "CREATE TABLE c (id int)"},
		"CREATE TABLE a (id int);\n-- a comment\nINSERT INTO a VALUES (1); ;\nCREATE FUNCTION f() RETURNS int LANGUAGE sql BEGIN ATOMIC SELECT 1; END;\n-- the end\n": {
			"CREATE TABLE a (id int)", "-- a comment\nINSERT INTO a VALUES (1)", "CREATE FUNCTION f() RETURNS int LANGUAGE sql BEGIN ATOMIC SELECT 1; END", "-- the end",
		},
		"BEGIN;\nCREATE TABLE d ();\nCOMMIT;\nCREATE TABLE e();": {"BEGIN", "CREATE TABLE d ()", "COMMIT", "CREATE TABLE e()"},
	} {
		if got := SplitAsSupabase(sql); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", sql, got, want)
		}
	}
}
