package rows_test

import (
	"errors"
	"testing"

	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestPreviewRefusesRowsThatAreTooLargeToSave(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newOwnedDatabase(t,
		"CREATE TABLE folders (id int PRIMARY KEY); INSERT INTO folders VALUES (1)",
		`CREATE TABLE files (
			id int PRIMARY KEY, folder int REFERENCES folders ON DELETE CASCADE, name text, body bytea)`,
		"ALTER TABLE files ALTER body SET STORAGE EXTERNAL",
		"INSERT INTO files SELECT n, 1, 'a', repeat('x', 1 << 20)::bytea FROM generate_series(1, 140) n")

	for sql, wantsRefusal := range map[string]bool{
		"DELETE FROM files":                true,
		"DELETE FROM folders":              true,
		"UPDATE files SET body = NULL":     true,
		"UPDATE files SET name = 'b'":      false,
		"DELETE FROM files WHERE id <= 50": false,
	} {
		_, err := d.preview(sql)
		if errors.Is(err, relation.ErrTooManyRows) != wantsRefusal || (err != nil) != wantsRefusal {
			t.Errorf("%s: got %v, want a refusal: %t", sql, err, wantsRefusal)
		}
	}
}
