package disasters

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
)

// application has migrations of Prisma. Like PostgREST, it logs in as authenticator, and takes the role of each visitor.
// It remembers what it has written, so that it can judge a restore.
type application struct {
	server     hosted.Server
	folder     programtest.Shop
	migrations []string
	users      []applicationUser

	lastCustomerID, lastInvoiceID int
}

type applicationUser struct {
	id         string
	customerID int
	phone      string
	invoiceIDs []int
}

const applicationTablesSQL = `
CREATE TABLE customers (id serial PRIMARY KEY, user_id uuid NOT NULL UNIQUE, phone text);
CREATE TABLE invoices (id serial PRIMARY KEY, customer_id int NOT NULL REFERENCES customers ON DELETE CASCADE, cents int NOT NULL);
CREATE TABLE payouts (id serial PRIMARY KEY, account text NOT NULL);`

// applicationRulesSQL is in no migration, as if somebody had typed it into the provider's dashboard.
// anon may select from customers and invoices, so only row security protects them. Only privileges protect payouts.
const applicationRulesSQL = `
ALTER TABLE customers ADD FOREIGN KEY (user_id) REFERENCES {users} ON DELETE CASCADE;
CREATE FUNCTION welcome() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
	WITH customer AS (INSERT INTO public.customers (user_id) VALUES (new.id) RETURNING id)
	INSERT INTO public.invoices (customer_id, cents) SELECT id, 0 FROM customer;
	RETURN new;
END $$;
CREATE TRIGGER welcome AFTER INSERT ON {users} FOR EACH ROW EXECUTE FUNCTION welcome();

GRANT SELECT, INSERT, UPDATE ON customers, invoices TO anon, authenticated;
GRANT USAGE ON invoices_id_seq TO authenticated;
REVOKE ALL ON payouts FROM anon, authenticated;
INSERT INTO payouts (account) VALUES ('DE02');

ALTER TABLE customers ENABLE ROW LEVEL SECURITY;
ALTER TABLE invoices ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON customers TO authenticated USING (user_id = {visitor});
CREATE POLICY own ON invoices TO authenticated USING (customer_id IN (SELECT id FROM customers));
ALTER DATABASE {database} SET timezone = 'Asia/Tokyo'`

func installApplication(t *testing.T, server hosted.Server) *application {
	t.Helper()
	a := &application{server: server, folder: programtest.Shop{Dir: t.TempDir()}}
	if !a.isAtSupabase() {
		clustertest.Exec(t, worldtest.AdministratorURL(server), "CREATE ROLE anon", "CREATE ROLE authenticated",
			"CREATE ROLE authenticator LOGIN NOINHERIT IN ROLE anon, authenticated")
		a.addMigration(t, "CREATE TABLE users (id uuid PRIMARY KEY, email text UNIQUE);")
	}
	a.setPasswords(t)

	a.addMigration(t, applicationTablesSQL)
	a.applyAllMigrations(t)
	clustertest.Exec(t, server.OwnerURL(), a.fillInNames(applicationRulesSQL))

	for range 3 {
		a.signUp(t)
	}
	return a
}

func (a *application) isAtSupabase() bool { return a.server.Superuser == "supabase_admin" }

func (a *application) fillInNames(sql string) string {
	users, visitor := "users", "(current_setting('request.jwt.claims')::jsonb ->> 'sub')::uuid"
	if a.isAtSupabase() {
		users, visitor = "auth.users", "auth.uid()"
	}
	return strings.NewReplacer("{users}", users, "{visitor}", visitor, "{database}", a.server.Database).Replace(sql)
}

// setPasswords changes nothing else, so the roles must exist and be allowed to log in.
func (a *application) setPasswords(t *testing.T) {
	t.Helper()
	for _, role := range []string{"authenticator", a.signUpRole()} {
		clustertest.Exec(t, a.server.SuperuserURL(), "ALTER ROLE "+role+" PASSWORD '"+clustertest.SCRAMVerifier(hosted.Password)+"'")
	}
}

func (a *application) signUpRole() string {
	if a.isAtSupabase() {
		return "supabase_auth_admin"
	}
	return a.server.Owner
}

func (a *application) signUpURL() string { return a.loginURL(a.signUpRole()) }

func (a *application) loginURL(role string) string {
	return a.server.Cluster.URLWithLogin(role, hosted.Password, a.server.Database)
}

func formatMigrationName(index int) string { return fmt.Sprintf("202601%02d000000_change", index+1) }

func (a *application) addMigration(t *testing.T, sql string) {
	t.Helper()
	a.folder.WriteFile(t, formatMigrationName(len(a.migrations))+"/migration.sql", sql)
	a.migrations = append(a.migrations, sql)
}

// applyAllMigrations does what Prisma does with an empty schema.
func (a *application) applyAllMigrations(t *testing.T) {
	t.Helper()
	statements := []string{worldtest.PrismaHistorySQL}
	for i, sql := range a.migrations {
		statements = append(statements, sql, worldtest.FormatPrismaHistoryRow(formatMigrationName(i), sql))
	}
	clustertest.Exec(t, a.server.OwnerURL(), statements...)
}

// visitor is a session of the application for one person.
type visitor struct {
	t    *testing.T
	name string
	conn *pgx.Conn
}

// visit calls do with a session of the user, or of anon if userID is empty.
func (a *application) visit(t *testing.T, userID string, do func(v visitor)) {
	t.Helper()
	v := visitor{t: t, name: "anon", conn: clustertest.Connect(t, a.loginURL("authenticator"))}
	defer v.conn.Close(t.Context())

	role, claims := "anon", "{}"
	if userID != "" {
		v.name, role, claims = "user "+userID, "authenticated", `{"sub": "`+userID+`"}`
	}
	v.query(new(string), "SELECT set_config('role', $1, false) || set_config('request.jwt.claims', $2, false)", role, claims)
	do(v)
}

func (v visitor) query(result any, sql string, args ...any) {
	v.t.Helper()
	if err := v.conn.QueryRow(v.t.Context(), sql, args...).Scan(result); err != nil {
		v.t.Fatalf("%s: %s: %v", v.name, sql, err)
	}
}

func (v visitor) expectResult(sql, want string) {
	v.t.Helper()
	var got string
	v.query(&got, "SELECT coalesce(("+sql+")::text, '')")
	if got != want {
		v.t.Errorf("%s: %s = %q, want %q", v.name, sql, got, want)
	}
}

func (v visitor) expectRefusal(sql string) {
	v.t.Helper()
	_, err := v.conn.Exec(v.t.Context(), sql)
	if connect.SQLState(err) != pgerrcode.InsufficientPrivilege {
		v.t.Errorf("%s: %s: error = %v, want a missing privilege", v.name, sql, err)
	}
}

func (a *application) signUp(t *testing.T) {
	t.Helper()
	a.signUpWithoutPhone(t)

	user := &a.users[len(a.users)-1]
	a.visit(t, user.id, func(v visitor) {
		v.query(&user.phone, "UPDATE customers SET phone = '555-' || id RETURNING phone")
	})
}

// signUpWithoutPhone adds a user, who gets a customer from the trigger, and then inserts an invoice.
func (a *application) signUpWithoutPhone(t *testing.T) {
	t.Helper()
	signUpSQL := fmt.Sprintf("INSERT INTO {users} (id, email) VALUES (gen_random_uuid(), '%d@example.com') RETURNING id::text",
		len(a.users)+1)
	user := applicationUser{id: clustertest.QueryText(t, a.signUpURL(), a.fillInNames(signUpSQL))}

	a.visit(t, user.id, func(v visitor) {
		v.query(&user.customerID, "SELECT id FROM customers WHERE user_id = $1", user.id)
		v.query(&user.invoiceIDs, "SELECT array_agg(id) FROM invoices WHERE customer_id = $1", user.customerID)

		var invoiceID int
		v.query(&invoiceID, "INSERT INTO invoices (customer_id, cents) VALUES ($1, 500) RETURNING id", user.customerID)
		user.invoiceIDs = append(user.invoiceIDs, invoiceID)
	})
	if user.customerID <= a.lastCustomerID || user.invoiceIDs[0] <= a.lastInvoiceID {
		t.Errorf("new user = %+v, want ids after customer %d and invoice %d", user, a.lastCustomerID, a.lastInvoiceID)
	}

	a.users = append(a.users, user)
	a.lastCustomerID, a.lastInvoiceID = user.customerID, user.invoiceIDs[len(user.invoiceIDs)-1]
}

// expectToWork lets a new user sign up. Then each user must read exactly their own rows, and anon none.
func (a *application) expectToWork(t *testing.T) {
	t.Helper()
	a.signUp(t)

	for i, user := range a.users {
		emailSQL := a.fillInNames("SELECT coalesce(min(email), '') FROM {users} WHERE id = '" + user.id + "'")
		if got, want := clustertest.QueryText(t, a.signUpURL(), emailSQL), fmt.Sprintf("%d@example.com", i+1); got != want {
			t.Errorf("email of user %s = %q, want %q", user.id, got, want)
		}

		another := a.users[(i+1)%len(a.users)]
		a.visit(t, user.id, func(v visitor) {
			v.expectResult("SELECT string_agg(concat(id, ':', phone), ' ') FROM customers", fmt.Sprintf("%d:%s", user.customerID, user.phone))
			v.expectResult("SELECT '[' || string_agg(id::text, ' ' ORDER BY id) || ']' FROM invoices", fmt.Sprint(user.invoiceIDs))
			v.expectResult("SELECT sum(cents) FROM invoices", "500")
			v.expectRefusal(fmt.Sprintf("INSERT INTO invoices (id, customer_id, cents) VALUES (0, %d, 1)", another.customerID))
			v.expectRefusal("SELECT account FROM payouts")
		})
	}

	a.visit(t, "", func(v visitor) {
		v.expectResult("SELECT count(*) FROM customers", "0")
		v.expectResult("SELECT count(*) FROM invoices", "0")
		v.expectRefusal("SELECT account FROM payouts")
		v.expectResult("SELECT current_setting('timezone')", "Asia/Tokyo")
	})
}
