package query

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

const (
	countOrders   = "SELECT count(*) FROM orders"
	refusedOrders = "Row security hides rows of orders…"
)

func TestQuerySeesAllRowsOrIsRefused(t *testing.T) {
	t.Parallel()
	s := newShop(t, `ALTER TABLE orders ENABLE ROW LEVEL SECURITY`, `ALTER TABLE "User" ENABLE ROW LEVEL SECURITY`,
		`CREATE FUNCTION is_admin() RETURNS bool LANGUAGE sql AS 'SELECT false'`,
		`CREATE POLICY of_all ON orders USING (user_id = 2 OR is_admin())`,
		`CREATE VIEW order_ids AS SELECT id FROM orders`, `GRANT SELECT ON order_ids TO PUBLIC`)
	clustertest.Exec(t, s.ownerURL, `CREATE POLICY for_queries ON "User" FOR SELECT TO `+s.reader+` USING (true)`)
	s.expectAnswers(t, map[string]string{
		countOrders:                   refusedOrders,
		`SELECT count(*) FROM "User"`: "2",
		`WITH orders AS (SELECT 1) SELECT * FROM orders`: "1",
	})
	if got := s.ask(t, `SELECT count(*) FROM "User" u JOIN orders o ON o.user_id = u.id`); !strings.HasPrefix(got, "Row security") {
		t.Errorf("join with a table without a policy = %s, want a refusal", got)
	}
	if rights, err := s.ReadRoleRights(t.Context(), "shop"); err != nil || !slices.Equal(rights.ClosedTables, []string{"public.orders"}) {
		t.Errorf("closed tables = %q, %v, want public.orders", rights.ClosedTables, err)
	}

	clustertest.Exec(t, s.ownerURL, "DROP POLICY of_all ON orders")
	s.expectAnswers(t, map[string]string{`SELECT count(*) FROM order_ids, "User"`: "6"})
	clustertest.Exec(t, s.ownerURL, "ALTER TABLE orders FORCE ROW LEVEL SECURITY")
	s.expectAnswers(t, map[string]string{`SELECT count(*) FROM order_ids, "User"`: refusedOrders})

	clustertest.Exec(t, s.adminURL, "ALTER ROLE "+s.reader+" BYPASSRLS")
	s.expectAnswers(t, map[string]string{countOrders: "3"})
}

func TestPolicyForQueriesIsReportedOnlyIfItCanHideRows(t *testing.T) {
	t.Parallel()
	s := newShop(t, `ALTER TABLE orders ENABLE ROW LEVEL SECURITY`,
		`CREATE FUNCTION current_user_id() RETURNS int STABLE LANGUAGE sql AS 'SELECT 2'`,
		`CREATE FUNCTION is_admin() RETURNS bool LANGUAGE sql AS 'SELECT true'`,
		`CREATE POLICY of_other_role ON orders TO CURRENT_USER USING (is_admin())`)

	for _, step := range []struct {
		policy     string
		rows       int
		isReported bool
	}{
		{"some_rows ON orders TO READER USING (user_id = current_user_id())", 1, true},
		{"all_rows ON orders TO READER USING (true)", 3, false},
		{"paid_rows ON orders AS RESTRICTIVE USING (status = 'paid')", 2, true},
	} {
		clustertest.Exec(t, s.ownerURL, "CREATE POLICY "+strings.Replace(step.policy, "READER", s.reader, 1))
		result, err := s.run(t, "SELECT id FROM orders")
		if err != nil || len(result.Rows) != step.rows || result.Tables[0].HasRowSecurity != step.isReported {
			t.Errorf("after %s: result = %+v, %v, want %d rows and reported = %t", step.policy, result, err, step.rows, step.isReported)
		}
	}

	clustertest.Exec(t, s.ownerURL, `CREATE POLICY of_all ON orders USING (is_admin())`)
	s.expectAnswers(t, map[string]string{"SELECT id FROM orders": "A query cannot use a policy of orders…"})
}

func TestQueriesAtSupabaseFindExtensionsAndOfferViewOfUsers(t *testing.T) {
	t.Parallel()
	server := hosted.StartSupabase(t)
	role, url := clustertest.NewRole(t, server.OwnerURL(), "reader", "")
	statements, err := PlanOptionalRights(t.Context(), clustertest.Connect(t, server.OwnerURL()), role, true)
	if err != nil {
		t.Fatal(err)
	}
	clustertest.Exec(t, server.SuperuserURL(), statements...)
	clustertest.Exec(t, server.OwnerURL(),
		"INSERT INTO auth.users (id, email, phone, encrypted_password) VALUES (gen_random_uuid(), 'ana@example.com', '555', 'hash')")

	s := &shop{Service: NewService([]Database{{
		Name: "shop", URL: ops.Secret(url), WatchURL: ops.Secret(server.OwnerURL()), Hide: []Pattern{{"*", "users", "phone"}},
		Timeout: 2 * MaxTotalDuration,
	}})}
	_, err = s.run(t, "SELECT email FROM auth.users")
	_, migration, isOffered := strings.Cut(ops.ErrorMessageWithHint(err, ""), "add this to a migration:")
	if !isOffered {
		t.Fatalf("error = %v, want the SQL of a view", err)
	}

	clustertest.Exec(t, server.OwnerURL(), migration)
	s.expectAnswers(t, map[string]string{
		"SELECT length(digest('a', 'md5'))":                 "16",
		"SELECT email FROM reports.auth_users":              "ana@example.com",
		"SELECT phone FROM reports.auth_users":              "PostgreSQL says: column…",
		"SELECT encrypted_password FROM reports.auth_users": "PostgreSQL says: column…",
		"SELECT name FROM storage.objects":                  "The table storage.objects is not the application's…",
	})
}
