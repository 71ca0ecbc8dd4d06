package planner

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestMarkersAndProjectFilesComeBeforeFileNames(t *testing.T) {
	const dated, cargo = "migrations/20260101000000_a.sql", "Cargo.toml=[dependencies]\nsqlx = \"0.8\""
	for _, tt := range []struct {
		tool     string
		isLinted bool
		files    []string
	}{
		{"sql-migrate", false, []string{dated + "=-- +migrate Up"}},
		{"dbmate", true, []string{dated + "=\uFEFF--migrate:up\r\n"}},
		{"node-pg-migrate", false, []string{"a/b/migrations/17_a.sql=-- Up Migration\r\n-- Down Migration\r\n"}},
		{"goose", true, []string{"migrations/1_a.up.sql=-- +goose Up"}},
		{"goose", true, []string{dated + "=-- +goose Up", "migrations/atlas.sum"}},
		{"goose", true, []string{"sql/schema/001_a.sql=-- +goose Up", "sql/schema/002_b.go", "sql/queries/a.sql"}},
		{"goose", true, []string{"db/postgres/1_a.sql=-- +goose Up", "db/mysql/1_a.sql=-- +goose Up"}},
		{"dbmate", true, []string{"db/schema.sql", "db/migrations/001-a.sql=-- migrate:up"}},
		{"Atlas", true, []string{dated, "migrations/atlas.sum"}},
		{"sqlx", true, []string{dated, cargo}},
		{"supabase", true, []string{"supabase/" + dated, "supabase/migrations/atlas.sum", cargo}},
		{"golang-migrate", true, []string{"migrations/1_a.up.sql", "migrations/atlas.sum", cargo}},
		{"golang-migrate", true, []string{"migrations/9_a.up.sql=-- +goose Up", "migrations/10_b.up.sql"}},
	} {
		dir := writeFolder(t, tt.files...)
		folder, err := FindFolderAndTool(dir)
		if got := ops.ErrorMessage(err, "of "+string(folder.Tool)+","); !strings.Contains(got, "of "+tt.tool+",") {
			t.Errorf("%q: got %q, want %s", tt.files, got, tt.tool)
		}
		if linted, _ := FindFoldersToLint(dir); (len(linted) == 1) != tt.isLinted {
			t.Errorf("%q: the linter gets %v, want a folder = %t", tt.files, linted, tt.isLinted)
		}
	}
}

// downSections says for each file whether it is refused.
var downSections = map[string]bool{
	"-- +migrate Up\nSELECT 1;\n-- +migrate Down\nDROP TABLE a;":       true,
	"--+goose up\r\nSELECT 1;\r\n  --+GOOSE DOWN\r\nDROP TABLE a":      true,
	"SELECT 1;\n-- migrate:down transaction:false\nDROP TABLE a;":      true,
	"SELECT 1;\n---- create above / drop below ----\nDROP TABLE a;":    true,
	"\uFEFF-- Down Migration\nDROP TABLE a;\n-- Up Migration\nTABLE b": true,
	"SELECT 1;\n-- +goose Down\n-- DROP TABLE a;":                      false,
	"SELECT '\n-- +goose Down\n'; SELECT 1;":                           false,
	"/*\n-- migrate:down\nDROP TABLE a;\n*/ SELECT 1;":                 false,
	"-- up\nSELECT 1;\n-- down\nDROP TABLE a;":                         false,
	"-- Down migration\nDROP TABLE a;":                                 false,
}

func TestOnlyPendingFileWithMarkedDownSectionIsRefused(t *testing.T) {
	for sql, isRefused := range downSections {
		set := MigrationSet{Tool: GolangMigrate, Migrations: []Migration{
			{Name: "1_a", Version: 1, Up: &File{Path: "1_a.up.sql", SQL: []byte(sql)}},
			{Name: "2_b", Version: 2, Up: &File{Path: "2_b.up.sql"}},
		}}

		if _, err := set.CompareWith(History{}).PlanUp(0, ""); (err != nil) != isRefused {
			t.Errorf("%q: got %v, want a refusal = %t", sql, err, isRefused)
		}
		if _, err := set.CompareWith(History{Rows: []HistoryRow{{Version: "1"}}}).PlanUp(0, ""); err != nil {
			t.Errorf("%q is applied: got %v, want a plan for the next file", sql, err)
		}
	}
}

func FuzzDownMarkerIsOneComment(f *testing.F) {
	for sql := range downSections {
		f.Add(sql)
	}
	f.Fuzz(func(t *testing.T, sql string) {
		marker := (&File{SQL: []byte(sql)}).FindDownMarker()
		if marker == nil {
			return
		}
		if text := sql[marker[0]:marker[1]]; !strings.HasPrefix(text, "--") || strings.ContainsAny(text, "\r\n") {
			t.Errorf("got the marker %q, want one comment", text)
		}
	})
}
