package probe

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestProbesOmitOnlyWhatMigrationCannotAffect(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, `CREATE VIEW v1 AS SELECT;
		CREATE TYPE mood AS ENUM (); CREATE TABLE teams (id int PRIMARY KEY); CREATE TABLE "Log book" (m mood[]);
		CREATE TABLE notes (team int REFERENCES teams); CREATE TABLE seats (id int); CREATE TABLE files (); CREATE INDEX by_id ON seats (id);
		CREATE FUNCTION record() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO "Log book" DEFAULT VALUES; END';
		CREATE TRIGGER t AFTER INSERT ON notes EXECUTE FUNCTION record();
		CREATE FUNCTION has_seat() RETURNS bool RETURN EXISTS (SELECT FROM seats);
		CREATE POLICY p ON files USING (has_seat()); CREATE VIEW listing AS TABLE files`)

	catalogue := readCatalogue(t, clustertest.Connect(t, url), ownerOptions)

	const all = "Log book,files,has_seat,listing,notes,record,seats,teams,v1"
	for migration, want := range map[string]string{
		"ALTER TABLE Teams ADD name text":                 "teams",
		`ALTER TABLE "Log book" ADD day date NOT NULL`:    "Log book,notes,record,teams",
		"DROP TYPE mood CASCADE":                          "Log book,notes,record,teams",
		"DO $$ BEGIN DROP INDEX by_id; END $$":            "files,has_seat,listing,seats",
		"REVOKE ALL ON FUNCTION has_seat FROM PUBLIC":     "files,has_seat,listing,seats",
		"CREATE POLICY p ON teams USING (has_seat())":     "has_seat,seats,teams",
		"REVOKE USAGE ON SCHEMA public FROM PUBLIC":       all,
		"GRANT ALL ON ALL TABLES IN SCHEMA public TO a":   all,
		"ALTER EXTENSION pgcrypto SET SCHEMA other":       all,
		"DO $$ BEGIN EXECUTE 'DROP ' || choose(); END $$": all,
		"SELECT change_everything()":                      all,
		"":                                                all,
	} {
		c := *catalogue
		c.LimitToAffected(script.Parse([]byte(migration)).Statements)
		if got := strings.Join(slices.DeleteFunc(strings.Split(all, ","), c.isOmitted), ","); got != want {
			t.Errorf("%s: tries %s, want %s", migration, got, want)
		}
	}
}

func TestScopeFollowsEveryKindOfUse(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, `
		CREATE FUNCTION is_valid(int) RETURNS bool IMMUTABLE RETURN true;
		CREATE DOMAIN amount AS int CHECK (is_valid(VALUE));
		CREATE TABLE prices (n amount);
		CREATE TABLE teams (id int PRIMARY KEY);
		CREATE TABLE notes (id int PRIMARY KEY, team int REFERENCES teams);
		CREATE TABLE likes (note int REFERENCES notes);
		CREATE TABLE history (n int);
		CREATE TABLE files (name text CHECK (md5(name) <> ''));
		CREATE RULE remember AS ON INSERT TO files DO ALSO INSERT INTO history VALUES (1)`)

	catalogue := readCatalogue(t, clustertest.Connect(t, url), ownerOptions)

	for migration, want := range map[string]string{
		"ALTER FUNCTION is_valid STRICT":                                              "prices",
		"ALTER TABLE history ADD day date NOT NULL":                                   "files history",
		"REVOKE ALL ON FUNCTION md5(text) FROM PUBLIC":                                "files history",
		"ALTER TABLE notes ADD FOREIGN KEY (team) REFERENCES teams ON DELETE CASCADE": "likes notes teams",
		"CREATE FUNCTION total() RETURNS int RETURN (SELECT sum(n) FROM history)":     "history",
		"/* for files */ CREATE SCHEMA side; LOCK teams; ANALYZE teams":               "teams",
	} {
		c := *catalogue
		c.LimitToAffected(script.Parse([]byte(migration)).Statements)

		tried := slices.DeleteFunc(strings.Fields("files history likes notes prices teams"), c.isOmitted)
		if got := strings.Join(tried, " "); got != want {
			t.Errorf("%s: tries %s, want %s", migration, got, want)
		}
	}
}
