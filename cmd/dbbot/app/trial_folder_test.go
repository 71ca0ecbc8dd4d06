package app

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

func TestStandardFolderIsPreferredOnlyToFoldersBesideIt(t *testing.T) {
	for dirs, want := range map[string]string{
		"prisma/migrations prisma/migrations_backup":     "prisma/migrations",
		"migrations_backup prisma/migrations":            "prisma/migrations",
		"../api/drizzle-old ../api/drizzle":              "../api/drizzle",
		"supabase/archive supabase/migrations squashed":  "supabase/migrations",
		"db/migrations db/migrations.bak":                "db/migrations",
		"old_migrations migrations":                      "migrations",
		"a/migrations b/migrations":                      "",
		"migrations prisma/migrations":                   "",
		"migrations services/billing/schema":             "",
		"migrations migrations_old services/billing/sql": "",
		"sql sql_old": "",
	} {
		folders := ops.Map(strings.Fields(dirs), func(dir string) planner.Folder { return planner.Folder{Dir: dir} })
		var got string
		if left := preferStandardFolder(folders); len(left) == 1 {
			got = left[0].Dir
		}
		if got != want {
			t.Errorf("%s: chose %q, want %q", dirs, got, want)
		}
	}

	twoTools := []planner.Folder{{Dir: "drizzle", Tool: planner.Drizzle}, {Dir: "sql", Tool: planner.GolangMigrate}}
	if left := preferStandardFolder(twoTools); len(left) != 2 {
		t.Errorf("folders = %v, want those of both tools", left)
	}
}

func TestTrialSaysThatItPrefersTheStandardFolder(t *testing.T) {
	enterProject(t, ".", map[string]string{
		"prisma/migrations/20260101000000_notes/migration.sql":      "CREATE TABLE notes (id bigint PRIMARY KEY);",
		"prisma/migrations_backup/20250101000000_old/migration.sql": "CREATE TABLE old (id bigint PRIMARY KEY);",
	})
	expectAnswer(t, "migrate plan", 2, "folder prisma/migrations to prisma/migrations_backup", "20260101000000_notes")

	t.Chdir("prisma/migrations_backup")
	expectAnswer(t, "migrate plan", 2, "20250101000000_old")
}
