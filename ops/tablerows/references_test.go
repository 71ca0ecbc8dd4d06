package tablerows_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/tablerows"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// A row whose referenced row stays missing stops only itself. References to restored rows return, also from other tables than the requested one.
func TestCopyMissingRowsRestoresReferencesAndSkipsOrphans(t *testing.T) {
	t.Parallel()
	const companySQL = `CREATE SCHEMA dbbot_migrations; CREATE TABLE teams (id bigint PRIMARY KEY, company int DEFAULT 7, UNIQUE (company, id));
		CREATE TABLE people (id int PRIMARY KEY, email text UNIQUE, boss int REFERENCES people ON DELETE SET NULL, team bigint DEFAULT 1 REFERENCES teams ON DELETE SET DEFAULT);
		CREATE TABLE rooms (id int PRIMARY KEY, company int NOT NULL DEFAULT 7, team bigint, FOREIGN KEY (company, team) REFERENCES teams (company, id) ON DELETE SET NULL (team));
		CREATE TABLE posts (id int PRIMARY KEY, author int NOT NULL REFERENCES people ON DELETE CASCADE);
		INSERT INTO teams VALUES (1), (2), (3); INSERT INTO rooms (id, team) VALUES (1, 2), (2, 3);
		INSERT INTO people SELECT n, n || '@x', nullif(n - 1, 0), 2 FROM generate_series(1, 5) n; INSERT INTO posts SELECT n, n FROM generate_series(1, 5) n`
	const stateSQL = `SELECT concat_ws(' | ', (SELECT string_agg(concat(id, ':', boss, ':', team), ' ' ORDER BY id) FROM people),
		(SELECT string_agg(id::text, ' ' ORDER BY id) FROM posts), (SELECT string_agg(concat(id, ':', team), ' ' ORDER BY id) FROM rooms))`
	copyURL := clustertest.NewDatabase(t)
	clustertest.Exec(t, copyURL, companySQL)
	from := tablerows.CopyConnection{Conn: clustertest.Connect(t, copyURL)}
	for _, tt := range []struct{ loss, table, skipped, want string }{
		{
			"DELETE FROM people WHERE id IN (2, 4); INSERT INTO people (id, email) VALUES (9, '2@x')", "",
			"public.people (2 rows), public.posts (1 row)", "1::2 3::2 4:3:2 5:4:2 9::1 | 1 3 4 5 | 1:2 2:3",
		},
		{
			"DELETE FROM people WHERE id > 1; INSERT INTO people (id, email) VALUES (9, '4@x')", "people",
			"public.people (2 rows)", "1::2 2:1:2 3:2:2 9::1 | 1 | 1:2 2:3",
		},
		{"DELETE FROM people WHERE id = 5; DELETE FROM posts", "posts", "public.posts (1 row)", "1::2 2:1:2 3:2:2 4:3:2 | 1 2 3 4 | 1:2 2:3"},
		{
			"DELETE FROM teams WHERE id = 2; UPDATE people SET team = 3 WHERE id = 4; DELETE FROM people WHERE id = 5", "teams",
			"", "1::2 2:1:2 3:2:2 4:3:3 | 1 2 3 4 | 1:2 2:3",
		},
	} {
		url := clustertest.NewDatabase(t)
		clustertest.Exec(t, url, companySQL, tt.loss)
		live := clustertest.Connect(t, url)
		var differences []tablerows.TableDifference
		if err := runInTransaction(t, live, tablerows.StoreResult(&differences, from.FindMissingRows(tt.table))); err != nil {
			t.Fatal(err)
		}
		var approvedRows int64
		for _, d := range differences {
			approvedRows += d.MissingRows + d.ClearedRows
		}
		var done tablerows.ChangeResult
		err := runInTransaction(t, live, tablerows.UndoTable{Request: 1, RequestedAt: time.Now()}.CopyMissingRows(from, tt.table, false, approvedRows, &done))
		if state := readText(t, live, stateSQL); err != nil || strings.Join(done.Conflicts, ", ") != tt.skipped || state != tt.want {
			t.Errorf("%s: result %+v, %v, state %s; want conflicts %q, state %s",
				tt.loss, done, err, state, tt.skipped, tt.want)
		}
	}
}
