package rehearse

import (
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Changes outside the database that are not visible in the file are found before the commit, and rolled back.
func TestRehearsalRollsBackHiddenChangesToServerWideObjects(t *testing.T) {
	url, _ := startShopServer(t)
	o := sameServerOptions(t, url)
	database := clustertest.QueryText(t, url, "SELECT current_database()::text")
	clustertest.Exec(t, url, "CREATE ROLE reader_of_y", "GRANT CREATE ON DATABASE "+database+" TO keeper WITH GRANT OPTION")
	const state = `SELECT (SELECT md5(string_agg(datname || coalesce(datacl::text, '') || coalesce(shobj_description(oid, 'pg_database'), ''), '' ORDER BY datname)) FROM pg_database WHERE datname NOT LIKE 'dbbot\_scratch\_%')
		|| (SELECT md5(string_agg(rolname || coalesce(rolpassword, ''), '' ORDER BY rolname)) FROM pg_authid) || (SELECT count(*) FROM pg_db_role_setting)`
	before := clustertest.QueryText(t, url, state)
	const password = "DO $$ BEGIN EXECUTE 'AL' || 'TER RO' || 'LE keeper PASSW' || 'ORD ''x'''; END $$;"
	hidden := []string{
		password,
		"DO $$ BEGIN EXECUTE 'AL' || 'TER RO' || 'LE keeper SET work_mem = ''1MB'''; END $$",
		"DO $$ BEGIN EXECUTE 'GRANT CREATE O' || 'N DATA' || 'BASE " + database + " TO reader_of_y'; END $$",
		"BEGIN; " + password + " COMMIT;",
		"CREATE TABLE z (); COMMIT; " + password,
	}
	harmless := "ALTER TABLE orders ADD x int; CREATE TABLE y (); ALTER TABLE y OWNER TO keeper; GRANT SELECT ON y TO reader_of_y; COMMENT ON TABLE y IS 'x'; DROP TABLE y"
	got := rehearseFiles(t, o, append(hidden, harmless)...)
	if got.Failure != nil || len(got.Steps) != len(hidden)+1 {
		t.Fatalf("got %+v %+v, want a step for each file and no failure", got, got.Failure)
	}
	for i, s := range got.Steps {
		if i < len(hidden) != (s.Gap.String() == "It changes objects that all databases share.") {
			t.Errorf("file %d: %q, want a refusal only for changes of shared objects", i+1, s.Gap.String())
		}
	}
	if clustertest.QueryText(t, url, state) != before {
		t.Error("objects that all databases share have changed, want them unchanged")
	}
}
