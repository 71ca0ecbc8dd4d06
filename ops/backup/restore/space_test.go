package restore

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestRestoreIsRefusedOrWarnedByCertaintyOfShortage(t *testing.T) {
	const size = 2 << 30
	for name, tt := range map[string]struct {
		room                serverRoom
		replacesLive        bool
		wantFault, wantWarn string
	}{
		"room":                          {room: serverRoom{2 * size, unknownSpace, true}},
		"no reserve":                    {room: serverRoom{size, unknownSpace, true}, wantFault: "set restore_url"},
		"full, over":                    {room: serverRoom{0, unknownSpace, false}, replacesLive: true, wantFault: "Free some space first"},
		"unseen disk":                   {room: serverRoom{unknownSpace, unknownSpace, true}, wantWarn: "cannot see"},
		"unseen disk of another server": {room: serverRoom{unknownSpace, unknownSpace, false}},
		"free plan":                     {room: serverRoom{unknownSpace, 200e6, true}, wantFault: "free plan"},
		"free plan, over":               {room: serverRoom{unknownSpace, 200e6, true}, replacesLive: true, wantWarn: "free plan"},
		"free plan of a new project":    {room: serverRoom{unknownSpace, 200e6, false}, wantWarn: "free plan"},
	} {
		preview := Preview{room: tt.room, Current: CurrentState{NeededBytes: size}}
		preview.addSpaceShortage(tt.replacesLive)

		matches := func(got, want string) bool { return strings.Contains(got, want) && (got == "") == (want == "") }
		if !matches(strings.Join(preview.Faults, " "), tt.wantFault) || !matches(preview.SpaceWarning, tt.wantWarn) {
			t.Errorf("%s: faults = %q, warning = %q; want %q and %q", name, preview.Faults, preview.SpaceWarning, tt.wantFault, tt.wantWarn)
		}
	}
}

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
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, partsSQL)
	s := takeBackup(t, url, backupFormat{})
	s.Backup.Server.Bytes = 1 << 30
	for i, table := range s.Backup.Contents.Tables {
		if table.Name == "events" {
			s.Backup.Contents.Tables[i].Bytes = 900 << 20
		}
	}
	target := newTarget(url, "part")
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
		preview, err := PreviewRestore(t.Context(), s, target)
		faults := strings.Join(preview.Faults, " ")
		if err != nil || strings.Join(preview.CopiedTables, " ") != tt.want || !strings.HasPrefix(faults, tt.wantFault) || (faults == "") != (tt.wantFault == "") {
			t.Errorf("%+v: tables = %q, faults = %q, error %v", tt, preview.CopiedTables, faults, err)
		}
	}

	target.Tables = []string{"users"}
	r, err := restoreInto(t.Context(), s, target, ignoreProgress)
	if err != nil || len(r.IncompleteTables)+len(r.IncompleteObjects)+len(r.Notes) > 0 || len(r.CopiedTables) != 2 {
		t.Fatalf("restore = %+v, %v; want two tables and no warning", r, err)
	}
	if copies, err := ListRestoredCopies(t.Context(), target.URL); err != nil || len(copies) != 1 || !copies[0].IsPartial {
		t.Errorf("copies = %+v, %v; want one that is partial", copies, err)
	}
	const contentsSQL = `SELECT concat_ws(' ', (SELECT count(*) FROM users), (SELECT count(*) FROM posts), (SELECT count(*) FROM events),
		(SELECT string_agg(conname, ',') FROM pg_constraint WHERE contype = 'f' AND conparentid = 0))`
	if got := queryText(t, urlForDatabase(t, url, "part"), contentsSQL); got != "2 2 0 posts_author_fkey" {
		t.Errorf("rows and foreign keys = %s, want the users and their posts, no events, and the key between the first two", got)
	}

	target.Name, target.DropAt, target.Tables = databaseName(t, url), time.Time{}, nil
	if preview, err := previewRestoreOver(t.Context(), s, target); err != nil || !preview.LacksSpace || preview.Current.DataLoss == nil {
		t.Errorf("preview of over = %+v, %v; want a refusal that still lists the changed tables", preview, err)
	}
}
