package lint

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

var nameExamples = []ruleExample{
	{
		rule: "misleading-name",
		reported: []string{
			"CREATE TABLE “pets” (id int)",
			"CREATE TABLE public.„Pets“ (id int)",
			"CREATE TABLE ‘pets’ (id int)",
			`CREATE TABLE "“pets”" (id int)`,
			"CREATE TABLE pets (id int,\n\u00a0\u00a0name text)",
			"CREATE TABLE pets (id int CONSTRAINT “key” PRIMARY KEY)",
			"ALTER TABLE small ADD \"nick\u200b\" text",
			"ALTER TABLE small ADD COLUMN\u00a0nick text",
			"ALTER TABLE small ADD café\u200d text",
			"ALTER TABLE small ADD \u3000名前 text",
			"ALTER TABLE small ADD 名前\u200b text",
			"ALTER TABLE small RENAME note TO re\u00admark",
			"ALTER TABLE small RENAME TO «tiny»",
			"CREATE INDEX by_“note”_idx ON small (note)",
			"CREATE VIEW v AS SELECT 1 AS “one” UNION SELECT 2",
			"CREATE VIEW v (“one”) AS SELECT 1",
			"CREATE MATERIALIZED VIEW v AS SELECT 1 AS “one”",
			"SELECT 1 AS “one” INTO t",
			"CREATE SEQUENCE \ufeffnumbers",
			"CREATE SCHEMA “shop”",
			"CREATE TYPE “size” AS ENUM ('s')",
			"CREATE TYPE size AS ENUM ('s', 'm\u200b')",
			"CREATE TYPE pair AS (“a” int)",
			"CREATE DOMAIN “mail” AS text",
			"ALTER TYPE mood ADD VALUE 'very\u00a0sad'",
			"ALTER TYPE mood RENAME VALUE 'a' TO '\u202eb'",
			"CREATE FUNCTION f(“n” int) RETURNS int RETURN 1",
			"CREATE POLICY “own” ON small USING (true)",
			"CREATE ROLE “web”",
			"DO $$ BEGIN CREATE TABLE “pets” (id int); END $$",
		},
		accepted: []string{
			`CREATE TABLE größe (名前 text, "prénom d’usage" text, o‘zbek text, имя text, "users’" text)`,
			"CREATE TABLE t (نام\u200cخانوادگی text, क्\u200dष text, 葛\U000e0100 text)",
			"CREATE TYPE reaction AS ENUM ('👩\u200d💻', '❤\ufe0f\u200d🔥', '1\ufe0f\u20e3', '“quoted”', 'it’s')",
			"CREATE TABLE t (a text DEFAULT '“x”\u200b' CHECK (a <> '\u00a0')) -- “t”\u200b",
			"CREATE TABLE /* “t” */ t (a int); COMMENT ON TABLE t IS '“t”\u200b'",
			`CREATE POLICY "Users can’t read “private” rows" ON small USING (true)`,
			`CREATE POLICY "允许“管理员”读取" ON small USING (true)`,
			"CREATE FUNCTION f() RETURNS text LANGUAGE sql AS $$ SELECT '“x”' AS “y” $$",
			"ALTER TABLE “pets” RENAME TO pets",
			"ALTER TABLE small RENAME “note” TO remark",
			"ALTER TABLE “pets” ALTER “age” TYPE bigint, ALTER CONSTRAINT “owner” DEFERRABLE",
			"ALTER TYPE mood RENAME VALUE 'a\u200b' TO 'a'",
			"CREATE INDEX ON “pets” (“age”)",
			"CREATE VIEW v (one) AS SELECT 1 AS “one” FROM “pets”",
			"DROP FUNCTION “f”(“n” int)",
			"SELECT 1 AS “one”",
			"INSERT INTO small (note) VALUES ('“x”\u200b')",
		},
	},
}

func TestMisleadingNamesOfStatementShareFindingForEachFault(t *testing.T) {
	const sql = "CREATE TABLE “pets” (“id” int, nick\u200b text, \u00a0age int)"
	found := findingsOfRule("misleading-name", checkFiles(sampleFacts(), sql))

	want := []string{
		"The new names “pets”, “id” contain curly quotes.",
		`The new name nick\u200b contains a zero-width space (U+200B).`,
		`The new name \u00a0age contains a non-breaking space (U+00A0).`,
	}
	if got := ops.Map(found, func(f Finding) string { return f.Message }); !slices.Equal(got, want) {
		t.Errorf("got %s, want %q", formatFindings(found), want)
	}
}
