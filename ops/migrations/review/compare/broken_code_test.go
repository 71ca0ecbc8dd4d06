package compare

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

func TestChangedSignatureDoesNotHideFailingBody(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")

	create := func(arguments, columns, values string) string {
		return "CREATE FUNCTION team(" + arguments + ") RETURNS TABLE (" + columns + ") LANGUAGE plpgsql " +
			"AS 'BEGIN RETURN QUERY SELECT " + values + " FROM users u; END';"
	}
	schemaSQL := "CREATE TABLE users (a int, b int);" + create("n int", "a int, b int", "u.a, u.b")

	for _, tt := range []struct {
		function string
		want     []string // a part of each warning
	}{
		{create("n int", "a int", "u.a"), []string{"loses a column"}},
		{create("n int", "a int", "u.a, u.b"), []string{"structure of query does not match"}},
		{create("n int", "a int", "u.c"), []string{"column u.c does not exist"}},
		{create("n int", "a int", "team(true)"), []string{"function team(boolean) does not exist"}},
		{create("m int", "a int, b int", "u.a, u.b"), []string{"Calls of team fail"}},
		{create("m int", "a int, b int", "u.a, u.c"), []string{"Calls of team fail", "column u.c does not exist"}},
	} {
		warnings := lintMigration(t, owner, schemaSQL, "DROP FUNCTION team;"+tt.function)
		if len(warnings) != len(tt.want) {
			t.Errorf("%s: got %q, want %q", tt.function, formatMessages(warnings), tt.want)
			continue
		}

		for i, want := range tt.want {
			if !strings.Contains(warnings[i].Message, want) {
				t.Errorf("%s: got %q, want %q", tt.function, warnings[i].Message, want)
			}
		}
	}

	migration := "DROP FUNCTION team;" + create("n int", "a int", "u.c")
	report := compareMigration(t, owner, Application{}, schemaSQL, migration)
	if report.StillWorks("", "team") {
		t.Error("a function that loses a column and fails counts as working")
	}
}
