package rows_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// prismaSchemaSQL has the relations of a small application, as Prisma 5 creates them.
const prismaSchemaSQL = `
CREATE TABLE "User" (id text PRIMARY KEY, email text NOT NULL, "invitedBy" text REFERENCES "User" ON DELETE SET NULL ON UPDATE CASCADE, team int, rank int UNIQUE);
CREATE UNIQUE INDEX ON "User" (email);
CREATE UNIQUE INDEX ON "User" (lower(email)) WHERE team IS NOT NULL;
CREATE TABLE "Team" (id serial PRIMARY KEY, owner text NOT NULL REFERENCES "User" ON DELETE CASCADE ON UPDATE CASCADE);
ALTER TABLE "User" ADD FOREIGN KEY (team) REFERENCES "Team" ON DELETE SET NULL ON UPDATE CASCADE;
CREATE TABLE "Post" (id int PRIMARY KEY, author text REFERENCES "User" ON DELETE SET NULL, editor text REFERENCES "User" ON DELETE SET NULL,
	parent int REFERENCES "Post" ON DELETE CASCADE);
CREATE TABLE "Tag" (id int PRIMARY KEY);
CREATE TABLE "_PostToTag" ("A" int NOT NULL REFERENCES "Post" ON DELETE CASCADE, "B" int NOT NULL REFERENCES "Tag" ON DELETE CASCADE);
CREATE UNIQUE INDEX ON "_PostToTag" ("A", "B");
CREATE TABLE "Invite" (id int PRIMARY KEY, email text REFERENCES "User" (email) ON DELETE CASCADE ON UPDATE CASCADE);
CREATE TABLE visits (post int REFERENCES "Post" ON DELETE CASCADE);
INSERT INTO "User" VALUES ('ckx0a1b2c0000qzrmn831i7rn', 'c@x', NULL, NULL, 1), ('ana', 'a@x', NULL, NULL, 2), ('ben', 'b@x', 'ana', NULL, 3);
INSERT INTO "Team" (owner) VALUES ('ana'); UPDATE "User" SET team = 1 WHERE rank > 1;
INSERT INTO "Post" VALUES (1, 'ana', 'ana', NULL), (2, 'ben', NULL, 1), (3, 'ben', NULL, 2), (4, 'ben', NULL, NULL);
INSERT INTO "Tag" VALUES (1); INSERT INTO "_PostToTag" VALUES (1, 1), (3, 1); INSERT INTO "Invite" VALUES (1, 'a@x'); INSERT INTO visits VALUES (4)`

func TestStatementOnPrismaSchemaNamesRelatedRowsAndIsUndone(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newOwnedDatabase(t, prismaSchemaSQL)
	before := d.readState()
	for sql, want := range map[string]string{
		`DELETE FROM "Post" WHERE id = 3`:                   `1 "Post", 1 "_PostToTag"`,
		`DELETE FROM "Post" WHERE id = 1 RETURNING id`:      `1 "Post", 2 "Post", 2 "_PostToTag"`,
		`DELETE FROM "User" WHERE id = 'ana'`:               `1 "User", 1 "User", 1 "Team", 1 "Post", 1 "Invite"`,
		`DELETE FROM "_PostToTag" WHERE "A" = 1`:            `1 "_PostToTag"`,
		`UPDATE "User" SET email = 'z@x' WHERE id = 'ana'`:  `1 "User", 1 "Invite"`,
		`UPDATE "User" SET rank = rank + 9 RETURNING email`: `3 "User"`,

		`INSERT INTO "Post" VALUES (1, 'ben'), (9, 'ben') ON CONFLICT (id) DO UPDATE SET id = excluded.id, author = excluded.author`: `2 "Post"`,
		`INSERT INTO "User" AS u VALUES ('new', 'a@x') ON CONFLICT (email) DO UPDATE SET rank = u.rank + 9 RETURNING * -- upsert`:    `1 "User"`,
	} {
		effect, done := d.run(sql)
		after := d.readState()
		if got := formatTables(effect.ChangedTables()); got != want || done.Rows != effect.TotalRows() || done.TriggerChanges != nil {
			t.Errorf("%s: got %s and %+v, want %s", sql, got, done, want)
		}

		d.undoLast()
		d.expectState("after the undo of "+sql, before)
		d.undoLast()
		d.expectState("after the redo of "+sql, after)
		d.undoLast()
	}
}

func TestUndoOrdersUpdatesThatPassOnUniqueValues(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, `CREATE TABLE steps (id int PRIMARY KEY, place int UNIQUE);
		INSERT INTO steps SELECT n, n FROM generate_series(1, 300) n; ANALYZE steps`)
	before := d.readState()

	d.run("UPDATE steps SET place = place - 1")
	d.undoLast()
	d.expectState("after the undo", before)
}

func TestPreviewRefusesOnlyRowsThatCannotBeRestored(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, prismaSchemaSQL)
	for sql, want := range map[string]string{
		`DELETE FROM "Post" WHERE id = 4`:       "public.visits has no primary key",
		`UPDATE "_PostToTag" SET "A" = "A" + 1`: "changes the key column A",

		`INSERT INTO "User" VALUES ('ana', 'z@x') ON CONFLICT (id) DO UPDATE SET email = excluded.email`: "to which other rows refer",
	} {
		if _, err := d.preview(sql); !strings.Contains(ops.ErrorMessage(err, ""), want) {
			t.Errorf("%s: got %v, want %q", sql, err, want)
		}
	}
}

func TestPreviewShowsOnlyGeneratedTextKeys(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, prismaSchemaSQL)
	for condition, want := range map[string]string{"rank = 1": "[ckx0a1b2c0000qzrmn831i7rn]", "rank < 3": "[]"} {
		effect, err := d.preview(`UPDATE "User" SET team = NULL WHERE ` + condition)
		if got := fmt.Sprint(effect.SampleKeys); err != nil || got != want {
			t.Errorf("%s: got keys %s, %v; want %s", condition, got, err, want)
		}
	}
}

func TestUndoOfInsertKeepsAndNamesRowsToWhichOthersReferSince(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, prismaSchemaSQL)
	const laterSQL = `INSERT INTO "Post" (id, parent) VALUES (10, 9); INSERT INTO "_PostToTag" VALUES (10, 1)`
	d.run(`INSERT INTO "Post" (id, parent) VALUES (7, NULL), (8, NULL), (9, 8)`)
	d.exec(laterSQL)
	withReplies := d.readState()

	preview, done := d.undoLast()
	const want = "referenced 2 Post [8 9]"
	if formatNamed(preview.Forecast) != want || formatNamed(done.Outcome) != want || done.Rows != 1 {
		t.Errorf("got %q, then %+v; want %q", formatNamed(preview.Forecast), done, want)
	}
	if got := d.readText(`SELECT string_agg(id::text, ' ' ORDER BY id) FROM "Post" WHERE id > 4`); got != "8 9 10" {
		t.Errorf("got the posts %s, want 8 9 10", got)
	}

	d.undoLast()
	d.expectState("after the redo", withReplies)
}

func TestUndoNamesRowsWhoseUniqueValueIsTaken(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, prismaSchemaSQL)
	d.run(`DELETE FROM "User" WHERE id = 'ben'`)
	d.exec(`INSERT INTO "User" (id, email, team) VALUES ('ben2', 'B@x', 1)`)

	preview, done := d.undoLast()
	const want = "orphaned 3 Post [2 3 4], taken 1 User []"
	if formatNamed(preview.Forecast) != want || formatNamed(done.Outcome) != want || done.Rows != 0 {
		t.Errorf("got %q, then %+v; want %q", formatNamed(preview.Forecast), done, want)
	}
}

// The undo table is as version 1901fb58 left it after a series that deleted, updated and inserted rows.
func TestUndoRestoresRowsThatOlderVersionSaved(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, `CREATE TABLE "Carts" (id int PRIMARY KEY, note text, at date);
		CREATE TABLE items (cart int REFERENCES "Carts" ON DELETE CASCADE, n int, PRIMARY KEY (cart, n));
		INSERT INTO "Carts" VALUES (2, 'new', NULL), (3, 'added', NULL);
		CREATE TABLE dbbot_migrations.kept_7_65d2c1a0b3000 (n bigint GENERATED ALWAYS AS IDENTITY, relation text NOT NULL,
			key jsonb NOT NULL, was jsonb, became jsonb, changes int NOT NULL DEFAULT 1, PRIMARY KEY (relation, key));
		INSERT INTO dbbot_migrations.kept_7_65d2c1a0b3000 (relation, key, was, became) VALUES
			('public."Carts"', '{"id": "4"}', NULL, NULL),
			('public.items', '{"n": "1", "cart": "1"}', '{"n": "1", "cart": "1"}', NULL),
			('public."Carts"', '{"id": "1"}', '{"at": "2026-12-20", "id": "1", "note": null}', NULL),
			('public."Carts"', '{"id": "2"}', '{"at": null, "id": "2", "note": "old"}', '{"at": null, "id": "2", "note": "new"}'),
			('public."Carts"', '{"id": "3"}', NULL, '{"at": null, "id": "3", "note": "added"}');
		ALTER TABLE "Carts" ADD colour text DEFAULT 'red'`)
	d.last = saved.UndoTable{Request: 7, RequestedAt: time.UnixMicro(0x65d2c1a0b3000)}

	d.undoLast()
	const want = "(1,,2026-12-20,red) (2,old,,red) (1,1)"
	if got := d.readText(`SELECT string_agg(t::text, ' ' ORDER BY id) || ' ' || (SELECT i::text FROM items i) FROM "Carts" t`); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// The undo table is as version 0.20 left it after an UPDATE. Its layout does not say which columns were set.
func TestUndoRestoresRowsThatVersion20Saved(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, `CREATE TABLE carts (id int PRIMARY KEY, note text, cents int);
		INSERT INTO carts VALUES (1, 'new', 0), (2, 'edited', 0);
		CREATE TABLE dbbot_migrations.kept_7_65d2c1a0b3000 (n bigint NOT NULL, relation text NOT NULL,
			key jsonb NOT NULL, was jsonb, became jsonb, PRIMARY KEY (relation, key));
		INSERT INTO dbbot_migrations.kept_7_65d2c1a0b3000 SELECT n, 'public.carts', jsonb_build_object('id', n::text),
			'{"note": "old", "cents": "5"}', '{"note": "new", "cents": "0"}' FROM generate_series(1, 2) n`)
	d.last = saved.UndoTable{Request: 7, RequestedAt: time.UnixMicro(0x65d2c1a0b3000)}
	const layoutFormat = `{"version":1,"oid":%s,` +
		`"tables":{"public.carts":{"oid":%s,"columns":{"cents":3,"id":1,"note":2}}}}`
	layout := fmt.Sprintf(layoutFormat,
		d.readText("SELECT '"+d.last.String()+"'::regclass::oid::text"),
		d.readText("SELECT 'carts'::regclass::oid::text"))
	d.exec("COMMENT ON TABLE " + d.last.String() + " IS '" + layout + "'")
	d.exec("UPDATE carts SET note = note WHERE id = 2")

	_, done := d.undoLast()
	got := d.readText("SELECT string_agg(t::text, ' ' ORDER BY id) FROM carts t") + " " + formatNamed(done.Outcome)
	if want := "(1,old,5) (2,edited,0) edited 1 carts [2]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// At Supabase, the role may write to auth.users but does not own it.
func TestUndoSkipsTriggerOnTableOfProvider(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t)
	if d.readText("SELECT current_setting('server_version_num')") < "150000" {
		t.Skip("only since PostgreSQL 15 can a role get the right to change a setting")
	}
	clustertest.Exec(t, d.adminURL, "CREATE SCHEMA auth", "CREATE TABLE auth.users (id int PRIMARY KEY)", "GRANT USAGE ON SCHEMA auth TO "+d.role,
		"GRANT ALL ON auth.users TO "+d.role, "GRANT SET ON PARAMETER session_replication_role TO "+d.role)
	d.exec(`CREATE TABLE profiles (id int PRIMARY KEY REFERENCES auth.users ON DELETE CASCADE); CREATE TABLE credits (id int PRIMARY KEY);
		CREATE FUNCTION welcome() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.credits VALUES (new.id); RETURN new; END';
		CREATE TRIGGER welcome AFTER INSERT ON auth.users FOR EACH ROW EXECUTE FUNCTION welcome();
		INSERT INTO auth.users VALUES (1), (2); INSERT INTO profiles VALUES (1)`)
	before := d.readState()

	d.run("DELETE FROM auth.users WHERE id = 1")
	preview, _ := d.undoLast()
	d.expectState("after the undo", before)
	if got := fmt.Sprint(preview.Triggers.Running, preview.Triggers.Disabled); got != "[] [welcome]" {
		t.Errorf("got running and disabled triggers %s, want only welcome disabled", got)
	}
	clustertest.Exec(t, d.adminURL, "REVOKE SET ON PARAMETER session_replication_role FROM "+d.role)
}

func TestUndoOverwritesRowsOfTriggerThatCannotBeDisabled(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t)
	clustertest.Exec(t, d.adminURL, "CREATE SCHEMA auth", "CREATE TABLE auth.users (id int PRIMARY KEY)",
		"GRANT USAGE ON SCHEMA auth TO "+d.role, "GRANT ALL ON auth.users TO "+d.role)
	d.exec(`CREATE TABLE profiles (id int PRIMARY KEY REFERENCES auth.users ON DELETE CASCADE, name text);
		CREATE FUNCTION add_profile() RETURNS trigger LANGUAGE plpgsql SET search_path = '' AS 'BEGIN INSERT INTO public.profiles VALUES (new.id); RETURN new; END';
		CREATE TRIGGER add_profile AFTER INSERT ON auth.users FOR EACH ROW EXECUTE FUNCTION add_profile();
		INSERT INTO auth.users VALUES (1), (2); UPDATE profiles SET name = 'person ' || id`)
	before := d.readState()

	d.run("DELETE FROM auth.users WHERE id = 1")
	preview, _ := d.undoLast()
	d.expectState("after the undo", before)
	got := fmt.Sprint(preview.Triggers.Running, preview.Triggers.Effect.Unsaved)
	if got != "[add_profile] [public.profiles]" {
		t.Errorf("got running triggers and their tables %s, want add_profile and profiles", got)
	}
}
