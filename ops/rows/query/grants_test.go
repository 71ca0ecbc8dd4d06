package query

import (
	"errors"
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestNewColumnsAndTablesStayClosedUntilTheyAreGranted(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	clustertest.Exec(t, s.ownerURL,
		"ALTER TABLE orders ADD note text DEFAULT 'gift', ADD api_key text",
		"CREATE SCHEMA billing", "CREATE TABLE billing.invoices AS SELECT 7 AS id",
		"CREATE SCHEMA dbbot", "CREATE TABLE dbbot.saved_rows (old text)",
		`CREATE VIEW emails AS SELECT email AS address FROM "User"`,
	)

	s.expectAnswers(t, map[string]string{
		"SELECT * FROM orders WHERE id = 3": "3,2,refunded",
		"SELECT note FROM orders":           "The column orders.note is not granted for queries yet.",
		"SELECT * FROM billing.invoices":    "The table billing.invoices is not granted for queries yet.",
	})
	if _, err := s.run(t, "SELECT note FROM orders"); !errors.Is(err, ErrNotGranted) {
		t.Errorf("error = %v, want ErrNotGranted", err)
	}

	grants := s.grantColumns(t)
	if want := []string{"billing.invoices.id", "orders.note"}; !slices.Equal(grants.Granted, want) {
		t.Errorf("granted = %q, want %q", grants.Granted, want)
	}
	s.expectAnswers(t, map[string]string{
		"SELECT * FROM orders WHERE id = 3": "3,2,refunded,gift",
		"SELECT * FROM billing.invoices":    "7",
		"SELECT * FROM emails":              "The view emails is not granted…",
	})
	if again := s.grantColumns(t); len(again.Statements) > 0 {
		t.Errorf("second plan = %q, want no statement", again.Statements)
	}
}

func TestGrantsRevokeRenamedSecretsAndGrantsOnWholeTables(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	clustertest.Exec(t, s.ownerURL, "ALTER TABLE orders RENAME status TO reset_token", `GRANT SELECT ON "User" TO `+s.reader)

	rights, err := s.ReadRoleRights(t.Context(), "shop")
	exposed := []string{"User.email", "User.passwordHash", "orders.reset_token"}
	if err != nil || !slices.Equal(rights.ExposedColumns, exposed) {
		t.Errorf("exposed = %q, %v; want %q", rights.ExposedColumns, err, exposed)
	}
	if grants := s.grantColumns(t); !slices.Equal(grants.Revoked, exposed) {
		t.Errorf("revoked = %q, want %q", grants.Revoked, exposed)
	}

	rights, err = s.ReadRoleRights(t.Context(), "shop")
	if err != nil || len(rights.ExposedColumns) > 0 || rights.CanWrite || rights.IsPrivileged || rights.VisibleCount != 5 {
		t.Errorf("rights = %+v, %v; want five visible columns and nothing else", rights, err)
	}
}

func TestRoleRightsShowOwnerLoginAndPatternWithTypo(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	typo := Pattern{"*", "users", "emial"}
	s = s.withSettings(func(d *Database) { d.URL, d.Hide = ops.Secret(s.ownerURL), append(d.Hide, typo) })

	rights, err := s.ReadRoleRights(t.Context(), "shop")
	if err != nil || !rights.CanWrite || !slices.Equal(rights.UnusedPatterns, []Pattern{typo}) {
		t.Errorf("rights = %+v, %v; want a role that writes, without a limit, and the unused pattern", rights, err)
	}
}

func TestPatternAcceptsQuotesSchemasAndWildcards(t *testing.T) {
	for text, want := range map[string]Pattern{
		"users.email": {"*", "users", "email"}, `"User"."email"`: {"*", "User", "email"},
		" auth.users.* ": {"auth", "users", "*"}, "email": {}, "users.": {}, "a.b.c.d": {},
	} {
		if got, isValid := ParsePattern(text); got != want || isValid != (want != Pattern{}) {
			t.Errorf("%q = %+v, %v; want %+v", text, got, isValid, want)
		}
	}
}
