package procedure_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

const partsSQL = `CREATE TABLE "Country" (id int PRIMARY KEY, name text); INSERT INTO "Country" VALUES (1, 'Peru');
	CREATE TABLE users (id serial PRIMARY KEY, country int REFERENCES "Country"); INSERT INTO users (country) VALUES (1), (1);
	CREATE TABLE posts (id int, author int REFERENCES users ON DELETE SET NULL) PARTITION BY LIST (id);
	CREATE TABLE posts_all PARTITION OF posts DEFAULT; INSERT INTO posts VALUES (1, 1), (2, 2);
	CREATE TABLE events (country int REFERENCES "Country"); INSERT INTO events VALUES (1);
	CREATE TABLE tags AS SELECT 1 AS id; CREATE MATERIALIZED VIEW totals AS SELECT count(*) FROM events;
	ALTER TABLE users ENABLE ROW LEVEL SECURITY; CREATE POLICY known ON users USING (country IN (SELECT id FROM "Country"))`

func TestCopyThatDoesNotFitGetsOnlyNeededTables(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, partsSQL)
	s := TakeBackup(t, url, BackupFormat{})
	s.Backup.Server.Bytes = 1 << 30
	for i, table := range s.Backup.Contents.Tables {
		if table.Name == "events" {
			s.Backup.Contents.Tables[i].Bytes = 900 << 20
		}
	}
	target := NewTarget(url, "part")
	target.DropAt = time.Now().Add(time.Hour)
	target.ReadLiveSpace = func(context.Context) (usedBytes, limitBytes int64) { return 1 << 30, 1<<30 + 100<<20 }

	for _, tt := range []struct{ change, named, want, wantFault string }{
		{wantFault: "The restore needs about"},
		{named: "posts", want: "public.posts_all"},
		{named: "public.tags users", want: "public.posts_all public.tags public.users"},
		{named: "Country", want: "public.Country"}, // a large table refers to it
		{named: "events", want: "public.events", wantFault: "A copy of public.events needs about"},
		{named: "tags typo", want: "public.tags", wantFault: "The backup has no table typo."},
		{change: "CREATE TABLE later ()", named: "later", wantFault: "The backup has no table later."},
		{change: "DELETE FROM users WHERE id = 1", want: "public.posts_all public.users"},
		{change: "DROP TABLE tags", want: "public.posts_all public.tags public.users"},
		{change: `ALTER TABLE "Country" DROP name`, want: "public.Country public.tags public.users"},
	} {
		clustertest.Exec(t, url, tt.change)
		target.Tables = slices.Collect(strings.FieldsSeq(tt.named))
		preview, err := procedure.PreviewRestore(t.Context(), s, target)
		faults := strings.Join(preview.Faults, " ")
		if err != nil || strings.Join(preview.CopiedTables, " ") != tt.want || !strings.HasPrefix(faults, tt.wantFault) || (faults == "") != (tt.wantFault == "") {
			t.Errorf("%+v: tables = %q, faults = %q, error %v", tt, preview.CopiedTables, faults, err)
		}
	}

	target.Tables = []string{"users"}
	r, err := restoreInto(t.Context(), s, target, IgnoreProgress)
	if err != nil || len(r.IncompleteTables)+len(r.IncompleteObjects)+len(r.Notes) > 0 || len(r.CopiedTables) != 2 {
		t.Fatalf("restore = %+v, %v; want two tables and no warning", r, err)
	}
	copies, err := dbserver.ListRestoredCopies(t.Context(), target.URL)
	if err != nil || len(copies) != 1 || !copies[0].IsPartial {
		t.Errorf("copies = %+v, %v; want one that is partial", copies, err)
	}
	const contentsSQL = `SELECT concat_ws(' ', (SELECT count(*) FROM users), (SELECT count(*) FROM posts), (SELECT count(*) FROM events),
		(SELECT string_agg(conname, ',') FROM pg_constraint WHERE contype = 'f' AND conparentid = 0))`
	if got := QueryText(t, URLForDatabase(t, url, "part"), contentsSQL); got != "2 2 0 posts_author_fkey" {
		t.Errorf("rows and foreign keys = %s, want the users and their posts, no events, and the key between the first two", got)
	}

	target.Name, target.DropAt, target.Tables = DatabaseName(t, url), time.Time{}, nil
	preview, err := previewRestoreOver(t.Context(), s, target)
	if err != nil || !preview.LacksSpace || preview.Current.DataLoss == nil {
		t.Errorf("preview of over = %+v, %v; want a refusal that still lists the changed tables", preview, err)
	}
}

// If the server has few free connections, a restore uses fewer sessions, at least one. If not even one fits, it
// refuses.
func TestRestoreUsesFewerSessionsOrRefusesIfConnectionsAreScarce(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := clustertest.Start(t, map[string]string{"max_connections": "12", "superuser_reserved_connections": "2"})
	clustertest.Exec(t, c.URL("postgres"), "CREATE DATABASE crowded")
	url := URLForDatabase(t, c.URL("postgres"), "crowded")
	clustertest.Exec(t, url, ShopSQL)
	s := TakeBackup(t, url, BackupFormat{HasZstd: true})
	target := NewTarget(url, "new")
	target.Sessions = 4
	var taken []*pgx.Conn
	for range 6 {
		taken = append(taken, clustertest.Connect(t, url))
	}
	if r, err := restoreInto(t.Context(), s, target, IgnoreProgress); err != nil || r.Name != "new" {
		t.Errorf("restore with few free connections = %+v, %v; want success", r, err)
	}
	for range 2 {
		taken = append(taken, clustertest.Connect(t, url))
	}
	target.Name = "newer"
	if preview, err := procedure.PreviewRestore(t.Context(), s, target); err != nil || len(preview.Faults) != 1 {
		t.Errorf("with %d connections: preview = %+v, %v; want 1 fault", len(taken), preview, err)
	}
}
