package probe

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Each helper has one caller. A trigger of drafts writes to posts with the rights of the owner.
const helpersSQL = `
CREATE TABLE drafts (n int);
CREATE TABLE notes (n int);
CREATE TABLE posts (n int);
CREATE FUNCTION for_note() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END';
CREATE FUNCTION for_post() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END';
CREATE FUNCTION for_call() RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION for_owner() RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION answer() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN for_call(); END';
CREATE FUNCTION fill_note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.n := for_note(); RETURN NEW; END';
CREATE FUNCTION fill_post() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.n := for_post(); RETURN NEW; END';
CREATE FUNCTION publish() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
	AS 'BEGIN INSERT INTO posts VALUES (for_owner()); RETURN NEW; END';
CREATE TRIGGER fill BEFORE UPDATE ON notes FOR EACH ROW EXECUTE FUNCTION fill_note();
CREATE TRIGGER fill BEFORE INSERT ON posts FOR EACH ROW EXECUTE FUNCTION fill_post();
CREATE TRIGGER publish BEFORE INSERT ON drafts FOR EACH ROW EXECUTE FUNCTION publish();`

func TestRevokedHelperFailsAlthoughAnotherRoleHasCalledIt(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	role, _ := clustertest.NewRole(t, url, "web", "")
	conn := clustertest.Connect(t, url)
	before := migrateAndExamine(t, conn, ownerOptions, helpersSQL+"GRANT ALL ON drafts, notes, posts TO "+role)

	for revoked, want := range map[string][]string{
		"for_note": {"fill_note"}, "for_post": {"fill_post"}, "for_call": {"answer"},
		"for_owner": nil, "fill_note": nil,
	} {
		after := migrateAndExamine(t, conn, ownerOptions, "GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO PUBLIC;"+
			"REVOKE EXECUTE ON FUNCTION "+revoked+" FROM PUBLIC")

		var got []string
		for _, f := range after.ListNewFailures(before) {
			got = append(got, f.Function)
		}
		if got = slices.Compact(got); !slices.Equal(got, want) {
			t.Errorf("without %s, %q fail, want %q", revoked, got, want)
		}
	}
}
