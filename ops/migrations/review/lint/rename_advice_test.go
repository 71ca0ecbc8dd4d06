package lint

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// collectAdvice returns the advice of all findings about a file that changes the table users.
func collectAdvice(tool planner.Tool, sql string) (advice string) {
	facts := schema.Facts{Tool: tool, Tables: map[string]schema.Table{"public.users": {
		Kind: schema.OrdinaryTable, Rows: 100, Bytes: 8192,
		Columns: []schema.Column{{Name: "id", Type: "bigint"}, {Name: "nick", Type: "text"}},
	}}}
	for _, f := range checkFiles(facts, sql) {
		advice += f.SaferSQL
	}
	return advice
}

func TestEachFormOfRenameGetsTheAdviceOfItsTool(t *testing.T) {
	for tool, code := range map[planner.Tool]struct{ column, table string }{
		planner.Prisma:        {` @map("nick")`, `@@map("users")`},
		planner.Drizzle:       {`column name "nick"`, `table name "users"`},
		planner.Supabase:      {`select("handle:nick")`, `from("users")`},
		planner.GolangMigrate: {"SELECT nick AS handle", "FROM users AS people"},
	} {
		for sql, want := range map[string]string{
			"ALTER TABLE users RENAME nick TO handle":                        code.column,
			"ALTER TABLE users DROP nick, ADD handle text NOT NULL":          code.column,
			"ALTER TABLE users ADD handle text; ALTER TABLE users DROP nick": code.column,
			"ALTER TABLE users RENAME TO people":                             code.table,
			"DROP TABLE users; CREATE TABLE people (nick text, id bigint)":   code.table,
		} {
			if got := collectAdvice(tool, sql); strings.Count(got, want) != 1 || strings.Contains(got, "ALTER") {
				t.Errorf("%s, %s: got %q, want only %s", tool, sql, got, want)
			}
		}
	}
}

func TestOtherChangesGetNoAdviceForRenames(t *testing.T) {
	const createPeople = "CREATE TABLE people (id bigint, nick text); "
	for _, sql := range []string{
		"DROP TABLE users; CREATE TABLE people (id bigint, age int)",
		"DROP TABLE users; CREATE TABLE users (id bigint, nick text)",
		createPeople + "INSERT INTO people SELECT * FROM users; DROP TABLE users",
		createPeople + "DROP TABLE users; ALTER TABLE people RENAME TO users",
		"ALTER TABLE users ADD n text, DROP nick; ALTER TABLE users RENAME n TO nick",
		"ALTER TABLE users RENAME TO people; CREATE VIEW users AS SELECT * FROM people",
	} {
		if got := collectAdvice(planner.Prisma, sql); strings.Contains(got, "@map") {
			t.Errorf("%s: got %q", sql, got)
		}
	}
}
