package query

import (
	"log"
	"os"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) {
	if text := os.Getenv(childQueryVariable); text != "" {
		log.Fatal("the query ended before its process was killed: ", runChildQuery(text))
	}
	os.Exit(clustertest.Run(m))
}

// shop is a database as Prisma creates it, with an owner who is no superuser.
type shop struct {
	*Service
	adminURL, ownerURL, readerURL string
	reader                        string
}

var shopSchema = []string{
	`CREATE TABLE "User" (id int PRIMARY KEY, name text, email text, "passwordHash" text, "tokensUsed" int)`,
	`INSERT INTO "User" VALUES (1, 'Ana', 'ana@example.com', 'hash-of-ana', 5), (2, NULL, 'ben@example.com', 'hash-of-ben', 0)`,
	`CREATE TABLE orders (id serial PRIMARY KEY, user_id int REFERENCES "User", status text)`,
	`INSERT INTO orders (user_id, status) VALUES (1, 'paid'), (1, 'paid'), (2, 'refunded')`,
}

// newShop hides "User".email, and grants the other columns after it has run the statements as the owner.
func newShop(t *testing.T, statements ...string) *shop {
	t.Helper()
	s := &shop{adminURL: clustertest.NewDatabase(t)}
	owner, ownerURL := clustertest.NewRole(t, s.adminURL, "owner", "")
	_, watchURL := clustertest.NewRole(t, s.adminURL, "watcher", "IN ROLE pg_monitor, pg_signal_backend")
	s.reader, s.readerURL = clustertest.NewRole(t, s.adminURL, "reader", "")
	s.ownerURL = ownerURL

	database := clustertest.QueryText(t, s.adminURL, "SELECT current_database()")
	clustertest.Exec(t, s.adminURL, "ALTER SCHEMA public OWNER TO "+owner, "GRANT CREATE ON DATABASE "+database+" TO "+owner)
	clustertest.Exec(t, ownerURL, shopSchema...)
	clustertest.Exec(t, ownerURL, statements...)

	s.Service = NewService([]Database{{
		Name: "shop", URL: ops.Secret(s.readerURL), WatchURL: ops.Secret(watchURL), OwnerURL: ops.Secret(ownerURL),
		Hide: []Pattern{{"*", "user", "email"}}, Timeout: 2 * MaxTotalDuration, // the machine may be busy
	}})
	s.grantColumns(t)
	return s
}

func (s *shop) grantColumns(t *testing.T) Grants {
	t.Helper()
	grants, err := s.PlanGrants(t.Context(), "shop")
	if err == nil {
		err = s.ApplyGrants(t.Context(), "shop", grants)
	}
	if err != nil {
		t.Fatalf("grants %q: %v: %v", grants.Statements, err, ops.ErrorMessageWithHint(err, ""))
	}
	return grants
}

// withSettings returns the shop with other settings, in another instance of dbbot.
func (s *shop) withSettings(change func(*Database)) *shop {
	d, other := s.databases["shop"], *s
	change(&d)
	other.Service = NewService([]Database{d})
	return &other
}

func (s *shop) run(t *testing.T, sql string) (Result, error) {
	t.Helper()
	statement, err := Parse(sql)
	if err != nil {
		return Result{}, err
	}
	return s.Run(t.Context(), "shop", statement)
}

// ask returns the rows as "1,Ana;2,NULL", or the message of the error.
func (s *shop) ask(t *testing.T, sql string) string {
	t.Helper()
	result, err := s.run(t, sql)
	if err != nil {
		return err.Error()
	}

	formatValue := func(value *string) string {
		if value == nil {
			return "NULL"
		}
		return *value
	}
	formatRow := func(row []*string) string { return strings.Join(ops.Map(row, formatValue), ",") }
	return strings.Join(ops.Map(result.Rows, formatRow), ";")
}

func (s *shop) expectAnswers(t *testing.T, wantBySQL map[string]string) {
	t.Helper()
	for sql, want := range wantBySQL {
		prefix, isPrefix := strings.CutSuffix(want, "…")
		if got := s.ask(t, sql); got != want && (!isPrefix || !strings.HasPrefix(got, prefix)) {
			t.Errorf("%s\ngot  %s\nwant %s", sql, got, want)
		}
	}
}

func (s *shop) waitForSessions(t *testing.T, condition, want string) {
	t.Helper()
	sql := "SELECT count(*) FROM pg_stat_activity WHERE usename = '" + s.reader + "' AND " + condition
	clustertest.WaitUntil(t, want+" sessions with "+condition, func() bool { return clustertest.QueryText(t, s.adminURL, sql) == want })
}
