package compare

import (
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/testkit"
)

const ratesSQL = `CREATE TABLE "Rate" (id serial PRIMARY KEY, plan text, region text, email text, code int UNIQUE);
	CREATE UNIQUE INDEX "Rate_key" ON "Rate" (plan, region); CREATE UNIQUE INDEX by_email ON "Rate" (lower(email));
	CREATE TABLE visits (id int GENERATED ALWAYS AS IDENTITY);
	CREATE SEQUENCE numbers AS smallint; CREATE TABLE bills (number smallint DEFAULT nextval('numbers'));`

func TestLostKeysAndShortSequencesAreReported(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	conn := connectAs(t, startServer(t), "app")

	const drop = `DROP INDEX "Rate_key"; `
	const rename = `ALTER TABLE "Rate" RENAME TO rates; `
	const view = `CREATE VIEW "Rate" AS SELECT * FROM rates`
	for sql, want := range map[string]string{
		rename + view: "",
		rename + "ALTER TABLE rates RENAME plan TO tier;" + view: "",

		drop + rename + view: "Rate_key [plan region] duplicates=true",

		drop: "Rate_key [plan region] duplicates=true",
		drop + `CREATE UNIQUE INDEX ON "Rate" (plan, region, email)`:                "Rate_key [plan region] duplicates=true",
		drop + `CREATE UNIQUE INDEX ON "Rate" (plan)`:                               "Rate_key [plan region] duplicates=false",
		drop + `CREATE UNIQUE INDEX "Rate_key" ON "Rate" (plan, region) WHERE id>0`: "Rate_key [plan region] duplicates=true",
		drop + `ALTER TABLE "Rate" ADD UNIQUE (plan, region) DEFERRABLE`:            "Rate_key [plan region] duplicates=false",
		"DROP INDEX by_email":                         "by_email [lower(email)] duplicates=true",
		`ALTER TABLE "Rate" DROP code, ADD code text`: "Rate_code_key [code] duplicates=true",
		`ALTER TABLE "Rate" ALTER id TYPE bigint`:     `ALTER SEQUENCE "Rate_id_seq" AS bigint NO MAXVALUE;`,
		"ALTER TABLE bills ALTER number TYPE integer": "ALTER SEQUENCE numbers AS bigint NO MAXVALUE;",

		drop + `CREATE UNIQUE INDEX other ON "Rate" (region, plan) INCLUDE (id)`:                "",
		`ALTER TABLE "Rate" DROP region, DROP email`:                                            "",
		`ALTER TABLE "Rate" RENAME plan TO tier; ALTER TABLE "Rate" ALTER tier TYPE varchar(9)`: "",
		`ALTER TABLE "Rate" RENAME email TO mail; ALTER TABLE "Rate" RENAME TO rates`:           "",
		`DROP TABLE "Rate"`: "",
		`ALTER TABLE "Rate" ALTER id TYPE bigint; ALTER SEQUENCE "Rate_id_seq" AS bigint`: "",
		"ALTER TABLE visits ALTER id TYPE bigint":                                         "",
	} {
		report := compareMigration(t, conn, Application{}, ratesSQL, sql)
		got := formatAll(report.LostKeys, func(k LostKey) string {
			return fmt.Sprint(k.Name, " ", k.Parts, " duplicates=", k.AllowsDuplicates)
		}) + formatAll(ops.Filter(report.Findings, func(f lint.Finding) bool { return !f.LosesData }), func(f lint.Finding) string {
			return f.SaferSQL
		})
		if got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

const lettersSQL = `CREATE TABLE letters (id int, author text, sent bool); ALTER TABLE letters ENABLE ROW LEVEL SECURITY;
	CREATE FUNCTION me() RETURNS text LANGUAGE sql STABLE AS 'SELECT ''ana''';
	CREATE POLICY readers ON letters FOR SELECT TO web, anon USING (author = me());`

func TestChangedPoliciesAreReportedWithOldAndNewCondition(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	conn := connectAs(t, startServer(t), "app")

	const replace = "DROP POLICY readers ON letters; CREATE POLICY "
	const before = "FOR SELECT TO anon, web USING (author = me()) → "
	for sql, want := range map[string]string{
		replace + "readers ON letters FOR SELECT TO web, anon USING (author = me() OR sent)":                           before + "FOR SELECT TO anon, web USING (author = me() OR sent)",
		replace + "others ON letters FOR SELECT TO web, anon USING (sent)":                                             before + "FOR SELECT TO anon, web USING (sent)",
		replace + "a ON letters FOR SELECT USING (sent); CREATE POLICY b ON letters FOR SELECT USING (author <> me())": before + "FOR SELECT USING (author <> me())",
		"ALTER POLICY readers ON letters USING (author <> me())":                                                       before + "FOR SELECT TO anon, web USING (author <> me())",
		"ALTER POLICY readers ON letters TO PUBLIC":                                                                    before + "FOR SELECT USING (author = me())",
		"CREATE POLICY hide ON letters AS RESTRICTIVE USING (false)":                                                   " → AS RESTRICTIVE FOR ALL USING (false)",

		"ALTER POLICY readers ON letters TO web":                                                              "",
		"CREATE POLICY sent ON letters USING (sent)":                                                          "",
		"DROP POLICY readers ON letters":                                                                      "",
		replace + "renamed ON letters FOR SELECT TO anon, web USING ((letters.author) = me())":                "",
		"ALTER POLICY readers ON letters USING (author = (SELECT me()))":                                      "",
		"ALTER TABLE letters RENAME author TO writer; ALTER TABLE letters RENAME TO mails":                    "",
		"DROP TABLE letters; CREATE TABLE notes (); CREATE POLICY p ON notes USING (true)":                    "",
		"-- dbbot:allow policy-changed sent letters are public\nALTER POLICY readers ON letters USING (sent)": "",
	} {
		changes := ops.Filter(lintMigration(t, conn, lettersSQL, sql), func(f lint.Finding) bool { return f.Rule == "policy-changed" })
		if got := formatAll(changes, func(f lint.Finding) string { return f.Before + " → " + f.After }); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestAliasesInPolicyMakeNoDifference(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	conn := connectAs(t, startServer(t), "app")
	const schemaSQL = lettersSQL + "CREATE TABLE boxes (id int); CREATE POLICY boxed ON letters USING (EXISTS (SELECT FROM boxes WHERE boxes.id = letters.id))"

	for condition, want := range map[string]int{"b.id = letters.id": 0, "b.id = b.id": 1} {
		if got := lintMigration(t, conn, schemaSQL, "ALTER POLICY boxed ON letters USING (EXISTS (SELECT FROM boxes b WHERE "+condition+"))"); len(got) != want {
			t.Errorf("%s: got %q, want %d warnings", condition, formatMessages(got), want)
		}
	}
}
