package query

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

var signInSchema = []string{
	`CREATE TABLE verification (id text, identifier text, value text, "expiresAt" date)`,
	`INSERT INTO verification VALUES ('v1', 'reset-password:abc', '7', '2030-01-01')`,
	`CREATE TABLE user_session (id text PRIMARY KEY, user_id int, expires_at date)`,
	`INSERT INTO user_session VALUES ('cookie', 1, '2030-01-01')`,
	`CREATE TABLE visits (path text, visitor text REFERENCES user_session)`,
	`INSERT INTO visits VALUES ('/cart', 'cookie')`,
}

func TestSignInValuesAreRefusedDespiteOlderGrants(t *testing.T) {
	t.Parallel()
	s := newShop(t, signInSchema...)
	clustertest.Exec(t, s.ownerURL,
		"GRANT SELECT (identifier, value) ON verification TO "+s.reader,
		"GRANT SELECT (id) ON user_session TO "+s.reader,
		"GRANT SELECT (visitor) ON visits TO "+s.reader)

	s.expectAnswers(t, map[string]string{
		"SELECT * FROM verification":                    "v1,2030-01-01",
		"SELECT v::text FROM verification v":            "(v1,2030-01-01)",
		"SELECT id FROM verification WHERE value = '7'": "The column verification.value is hidden.",
		"SELECT * FROM user_session":                    "1,2030-01-01",
		"SELECT count(*) FROM user_session":             "1",
		"SELECT * FROM visits":                          "/cart",
	})

	want := []string{"user_session.id", "verification.identifier", "verification.value", "visits.visitor"}
	if got := s.grantColumns(t).Revoked; !slices.Equal(got, want) {
		t.Errorf("revoked = %q, want %q", got, want)
	}
}

func TestShowOpensSignInValueAndItsReferences(t *testing.T) {
	t.Parallel()
	s := newShop(t, signInSchema...).withSettings(func(d *Database) {
		d.Show = []Pattern{{"*", "user_session", "id"}}
	})
	s.grantColumns(t)

	s.expectAnswers(t, map[string]string{
		"SELECT id FROM user_session":    "cookie",
		"SELECT visitor FROM visits":     "cookie",
		"SELECT value FROM verification": "The column verification.value is hidden.",
	})
}

func TestHiddenSessionIDClosesNoNewColumnOfThatName(t *testing.T) {
	t.Parallel()
	s := newShop(t, signInSchema...)
	old, err := s.ListColumns(t.Context(), "shop")
	testkit.FailOnError(t, err)
	clustertest.Exec(t, s.ownerURL,
		"CREATE TABLE settings (id text, value text)",
		"CREATE TABLE user_session_backup AS SELECT id, expires_at FROM user_session")

	grants, err := s.GrantNewColumns(t.Context(), "shop", old)

	testkit.FailOnError(t, err)
	want := []string{"settings.id", "settings.value", "user_session_backup.expires_at"}
	if !slices.Equal(grants.Granted, want) {
		t.Errorf("granted = %q, want %q", grants.Granted, want)
	}
}
