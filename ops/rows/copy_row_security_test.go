package rows_test

import (
	"testing"

	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestRestoreFromCopyNamesRestoredTableThatHasLostRowSecurity(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const schema = `CREATE TABLE notes (id int PRIMARY KEY); INSERT INTO notes VALUES (1), (2); ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
		CREATE TABLE tags (id int PRIMARY KEY); INSERT INTO tags VALUES (1), (2);`
	copied := newOwnedDatabase(t, schema)

	for damage, wantCount := range map[string]int{
		"DROP TABLE notes; CREATE TABLE notes (id int PRIMARY KEY)":       1,
		"DELETE FROM notes; ALTER TABLE notes DISABLE ROW LEVEL SECURITY": 1,
		"DELETE FROM notes": 0,
		"DELETE FROM tags; ALTER TABLE notes DISABLE ROW LEVEL SECURITY": 0,
		"DELETE FROM tags; ALTER TABLE tags ENABLE ROW LEVEL SECURITY":   0,
	} {
		_, done := newOwnedDatabase(t, schema, damage).restore(copied, fromcopy.Selection{})
		if len(done.Unprotected) != wantCount {
			t.Errorf("%s: unprotected tables = %q, want %d", damage, done.Unprotected, wantCount)
		}
	}
}
