package rehearse

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// everyObjectKindSQL has an object of every kind that a schema can have.
const everyObjectKindSQL = `CREATE SCHEMA side; CREATE EXTENSION pg_trgm; CREATE EXTENSION pg_stat_statements; CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE DOMAIN short AS text CHECK (length(value) < 9);
CREATE TABLE old (gone int, id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, m mood DEFAULT 'sad', s short, sum numeric GENERATED ALWAYS AS (id * 2) STORED, t text COLLATE "C") WITH (fillfactor = 70);
ALTER TABLE old DROP COLUMN gone; ALTER TABLE old ALTER t SET STATISTICS 7; ALTER TABLE old ADD CONSTRAINT later CHECK (id > 0) NOT VALID; ALTER TABLE old REPLICA IDENTITY FULL;
CREATE INDEX ON old USING gin (t gin_trgm_ops); CREATE INDEX part ON old (m) WHERE id > 5;
CREATE TABLE side.days (day date NOT NULL, n int) PARTITION BY RANGE (day); CREATE TABLE side.d1 PARTITION OF side.days FOR VALUES FROM ('2026-01-01') TO ('2027-01-01'); CREATE TABLE side.rest PARTITION OF side.days DEFAULT;
CREATE UNLOGGED TABLE u (id bigint REFERENCES old DEFERRABLE); CREATE VIEW v AS SELECT id, m FROM old; CREATE MATERIALIZED VIEW mv AS SELECT * FROM v; CREATE UNIQUE INDEX ON mv (id);
CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql SET search_path = public AS 'BEGIN RETURN NEW; END'; CREATE TRIGGER tr BEFORE UPDATE ON old FOR EACH ROW EXECUTE FUNCTION touch(); ALTER TABLE old DISABLE TRIGGER tr;
ALTER TABLE old ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON old TO PUBLIC USING (id > 0); CREATE RULE r AS ON DELETE TO u DO INSTEAD NOTHING; CREATE SEQUENCE side.s INCREMENT 5;
CREATE TABLE schema_migrations (version bigint PRIMARY KEY, dirty boolean);`

func TestRehearsalCopiesWholeSchemaAndListsChangedObjects(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, everyObjectKindSQL)
	const sql = `ALTER TABLE old ADD later int CHECK (later > 0); DROP VIEW v CASCADE; ALTER TABLE side.days ENABLE ROW LEVEL SECURITY;
		CREATE TABLE side.fresh (id bigserial PRIMARY KEY, up bigint REFERENCES old); CREATE INDEX ON side.fresh (up);
		DO $$ BEGIN EXECUTE 'CREATE OR REPLACE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS ''BEGIN RETURN OLD; END'''; END $$`
	o, r := sameServerOptions(t, url), newTestRehearser(t)
	got := rehearseSteps(t, r, o, parseSteps(sql))
	if got.Failure != nil || got.refusalText() != "" || len(got.listMissing()) != 1 ||
		got.listMissing()[0] != "the extension pg_stat_statements" {
		t.Fatalf("got %+v %+v, want success with only pg_stat_statements missing", got, got.Failure)
	}
	want := []Change{
		{Altered, "function", "touch()"},
		{Altered, "table", "side.days"},
		{Removed, "materialized view", "mv"},
		{Removed, "view", "v"},
		{Added, "column", "old.later"},
		{Added, "constraint", "old.old_later_check"},
		{Added, "table", "side.fresh"},
	}
	if !slices.Equal(got.Schema.Changes, want) {
		t.Errorf("changes: %v, want %v", got.Schema.Changes, want)
	}
}

func TestConstraintOfDomainIsListedOnlyIfDomainStays(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, `CREATE DOMAIN stars AS int CONSTRAINT low CHECK (VALUE < 6);
		CREATE SCHEMA side; CREATE DOMAIN side."Mail" AS text CHECK (VALUE ~ '@')`)
	o, r := sameServerOptions(t, url), newTestRehearser(t)

	for sql, want := range map[string]Change{
		"DROP DOMAIN stars CASCADE":                     {Removed, "domain", "stars"},
		`DROP DOMAIN side."Mail" CASCADE`:               {Removed, "domain", `side."Mail"`},
		"CREATE DOMAIN cents AS int CHECK (VALUE >= 0)": {Added, "domain", "cents"},
		"ALTER DOMAIN stars DROP CONSTRAINT low":        {Removed, "constraint", "stars.low"},
	} {
		if got := rehearseSteps(t, r, o, parseSteps(sql)).Schema.Changes; !slices.Equal(got, []Change{want}) {
			t.Errorf("%s: got %v, want only %v", sql, got, want)
		}
	}
}

func TestRehearsalFindsColumnsThatEndWithTheirOldDefinitions(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, `CREATE TABLE "Tag" ("Same" int NOT NULL DEFAULT 1, required int, other int DEFAULT 1)`)
	const sql = `ALTER TABLE "Tag" ALTER "Same" DROP NOT NULL, ALTER "Same" DROP DEFAULT, ALTER required DROP NOT NULL;
		ALTER TABLE "Tag" ALTER "Same" SET NOT NULL, ALTER "Same" SET DEFAULT 1, ALTER required SET NOT NULL;
		ALTER TABLE "Tag" ALTER other SET DEFAULT 2, ADD later int`

	got := rehearseSteps(t, newTestRehearser(t), sameServerOptions(t, url), parseSteps(sql)).Schema.KeptColumns

	if len(got) != 1 || !got["Tag.Same"] {
		t.Errorf("got %v, want only Tag.Same", got)
	}
}
