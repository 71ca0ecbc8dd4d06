package scratchdb

import (
	"crypto/rand"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

func TestOwnerThatEndsDuringTheSearchIsJudgedByItsLastState(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		lastStatement string // $name is the scratch database
		wantComments  string
	}{
		"it drops its database":   {"DROP DATABASE $name", ""},
		"it renames its database": {"ALTER DATABASE $name RENAME TO $name_live", ""},
		"it changes the comment":  {"COMMENT ON DATABASE $name IS 'last'", "last"},
		"it dies":                 {"SELECT 1", "first"},
	}

	for title, test := range tests {
		t.Run(title, func(t *testing.T) {
			t.Parallel()
			orphans := findOrphanedWhileOwnerEnds(t, test.lastStatement)

			var comments []string
			for _, orphan := range orphans {
				comments = append(comments, orphan.Comment)
			}
			if got := strings.Join(comments, ", "); got != test.wantComments {
				t.Errorf("comments of the orphans = %q, want %q", got, test.wantComments)
			}
		})
	}
}

// findOrphanedWhileOwnerEnds pauses the search after it has taken its snapshot. Meanwhile the owner runs its last
// statement, and releases its lock.
func findOrphanedWhileOwnerEnds(t *testing.T, lastStatement string) (orphans []OrphanedDatabase) {
	url := clustertest.NewDatabase(t)
	name := "scratch_" + strings.ToLower(rand.Text())
	owner := clustertest.Connect(t, url)
	runStatements(t, owner, OwnerLockSQL("pg_advisory_lock", name), "SELECT pg_advisory_lock(1)",
		"CREATE DATABASE "+name+" TEMPLATE template0", "COMMENT ON DATABASE "+name+" IS 'first'")

	searcher := clustertest.Connect(t, url)
	var search errgroup.Group
	search.Go(func() (err error) {
		condition := "(SELECT pg_advisory_xact_lock(1)::text) IS NOT NULL AND datname = '" + name + "'"
		orphans, err = FindOrphaned(t.Context(), searcher, condition)
		return err
	})
	clustertest.WaitUntil(t, "the search waits", func() bool {
		const waitingSQL = `SELECT count(*)::text FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event = 'advisory'`
		return clustertest.QueryText(t, url, waitingSQL) == "1"
	})

	runStatements(t, owner, strings.ReplaceAll(lastStatement, "$name", name))
	runStatements(t, owner, OwnerLockSQL("pg_advisory_unlock", name), "SELECT pg_advisory_unlock(1)")
	testkit.FailOnError(t, search.Wait())

	runStatements(t, owner, DropSQL(name), DropSQL(name+"_live"))
	return orphans
}

func runStatements(t *testing.T, conn *pgx.Conn, statements ...string) {
	t.Helper()
	for _, sql := range statements {
		_, err := conn.Exec(t.Context(), sql)
		testkit.FailOnError(t, err)
	}
}
