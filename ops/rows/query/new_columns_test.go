package query

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestOnlyNewColumnsThatAreNotHiddenAreGranted(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	clustertest.Exec(t, s.ownerURL, "ALTER TABLE orders ADD never_granted text", "CREATE TABLE closed (id int)")
	old, err := s.ListColumns(t.Context(), "shop")
	if err != nil {
		t.Fatal(err)
	}

	clustertest.Exec(t, s.ownerURL, "ALTER TABLE orders ADD note text, ADD api_token text",
		`ALTER TABLE "User" RENAME email TO contact`, `ALTER TABLE "User" ADD city text`,
		"CREATE SCHEMA billing CREATE TABLE invoices (id int)")
	grants, err := s.GrantNewColumns(t.Context(), "shop", old)
	if want := []string{"billing.invoices.id", "User.city", "orders.note"}; err != nil || !slices.Equal(grants.Granted, want) {
		t.Errorf("granted = %q, %v, want %q", grants.Granted, err, want)
	}
	s.expectAnswers(t, map[string]string{
		"SELECT count(note) FROM orders":        "0",
		"SELECT count(*) FROM billing.invoices": "0",
		`SELECT contact FROM "User"`:            "The column User.contact is not granted…",
	})
}

func TestNewColumnWithNameOfHiddenColumnIsGrantedOnlyOnRequest(t *testing.T) {
	t.Parallel()
	s := newShop(t, "CREATE TABLE api_keys (id int, value text)")
	old, err := s.ListColumns(t.Context(), "shop")
	if err != nil {
		t.Fatal(err)
	}

	clustertest.Exec(t, s.ownerURL, `CREATE TABLE backup AS SELECT id, email, "passwordHash" FROM "User"`,
		"CREATE TABLE copied AS SELECT * FROM api_keys", `ALTER TABLE orders ADD "Email" text`, `ALTER TABLE "User" DROP email`)
	grants, err := s.GrantNewColumns(t.Context(), "shop", old)
	if want := []string{"backup.id", "copied.id"}; err != nil || !slices.Equal(grants.Granted, want) {
		t.Errorf("granted = %q, %v, want %q", grants.Granted, err, want)
	}
	s.expectAnswers(t, map[string]string{"SELECT email FROM backup": "The column backup.email is not granted…"})

	requested := s.grantColumns(t).Granted
	if want := []string{"backup.email", "copied.value", "orders.Email"}; !slices.Equal(requested, want) {
		t.Errorf("granted on request = %q, want %q", requested, want)
	}
}
