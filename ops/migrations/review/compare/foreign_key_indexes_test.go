package compare

import (
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestRecordedDeletesNeedIndexOfForeignKey(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")

	const (
		schemaSQL = `
			CREATE TABLE teams (id int PRIMARY KEY, parent int REFERENCES teams ON DELETE CASCADE);
			CREATE TABLE boards (id int PRIMARY KEY, team int REFERENCES teams ON DELETE CASCADE);
			CREATE TABLE cards (id int, "boardId" int CONSTRAINT of_board REFERENCES boards);
			CREATE INDEX old ON cards ("boardId")`
		deleteBoard = "DELETE FROM boards WHERE id = $1"
	)
	for _, tt := range []struct{ statement, afterDrop, want string }{
		{deleteBoard, "", "public.boards"},
		{"DELETE FROM teams WHERE id = $1", "", "public.boards"},
		{deleteBoard, `CREATE INDEX ON cards (id, "boardId")`, "public.boards"},
		{deleteBoard, `CREATE INDEX ON cards ("boardId") WHERE id > 9`, "public.boards"},

		{deleteBoard, `CREATE INDEX ON cards ("boardId", id)`, ""},
		{deleteBoard, `CREATE INDEX ON cards ("boardId") WHERE "boardId" IS NOT NULL`, ""},
		{deleteBoard, "ALTER TABLE cards DROP CONSTRAINT of_board", ""},
		{"SELECT team FROM boards WHERE id = $1", "", ""},
	} {
		migration := "DROP INDEX old;" + tt.afterDrop
		report := compareMigration(t, owner, newRepeatingApplication(migration, tt.statement), schemaSQL, migration)

		got := formatAll(report.LostIndexes, func(l lint.LostIndex) string { return l.ReferencedTable })
		if got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
