package reverse_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// formatNamed returns "edited parcels [2]" for each count.
func formatNamed(outcome saved.Outcome) string {
	return strings.Join(ops.Map(outcome.Named, func(c saved.Count) string {
		name := strings.TrimSuffix(c.Table.Describe()+"."+c.Column, ".")
		return strings.TrimSpace(fmt.Sprint(c.Reason, " ", name, " ", c.Keys, " ", c.Rule))
	}), ", ")
}

const subscriptionsSQL = `CREATE TABLE subscriptions (
		id int PRIMARY KEY,
		status text DEFAULT 'trial',
		price int,
		cap int CONSTRAINT within_cap CHECK (price <= cap),
		cancelled_at timestamptz,
		"updatedAt" timestamptz,
		touched timestamptz,
		code text UNIQUE,
		partner int REFERENCES subscriptions);
	INSERT INTO subscriptions (id, status, price, cap, code) SELECT n, 'active', 100, 100000, n
		FROM generate_series(1, 4) n;
	UPDATE subscriptions SET partner = 7 - id WHERE id > 2;
	CREATE TABLE cards (id int PRIMARY KEY, code text REFERENCES subscriptions (code) ON UPDATE SET NULL);
	CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql
		AS $$ BEGIN NEW.touched := clock_timestamp(); RETURN NEW; END $$;
	CREATE TRIGGER touch BEFORE UPDATE ON subscriptions FOR EACH ROW EXECUTE FUNCTION touch();`

func TestRowFixAndMigrationHaveOneRule(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	const rowsSQL = "SELECT string_agg(concat_ws(' ', id, status, price), ', ' ORDER BY id) FROM subscriptions"
	const allActive = "1 active 100, 2 active 100, 3 active 100, 4 active 100"

	for name, c := range map[string]struct{ sql, later, named, rows string }{
		"an edited and a refused row stop no other": {
			sql:   "UPDATE subscriptions SET price = 50, status = 'cheap'",
			later: "UPDATE subscriptions SET price = 60 WHERE id = 1; UPDATE subscriptions SET cap = 70 WHERE id = 2",
			named: "refused subscriptions [2] within_cap, edited subscriptions [1]",
			rows:  "1 cheap 60, 2 cheap 50, 3 active 100, 4 active 100",
		},
		"a value that the statement had left the same belongs to it": {
			sql:   "UPDATE subscriptions SET price = 100, status = 'cheap' WHERE id < 3",
			later: "UPDATE subscriptions SET price = 60 WHERE id = 1",
			named: "edited subscriptions [1]",
			rows:  "1 cheap 60, 2 active 100, 3 active 100, 4 active 100",
		},
		"a later time in an assigned column is an edit": {
			sql:   "UPDATE subscriptions SET status = 'cancelled', cancelled_at = now()",
			later: "UPDATE subscriptions SET cancelled_at = '2100-01-01' WHERE id = 2",
			named: "edited subscriptions [2]",
			rows:  "1 active 100, 2 cancelled 100, 3 active 100, 4 active 100",
		},
		"a later time of a trigger or of the last edit is none": {
			sql:   `UPDATE subscriptions SET status = 'cancelled', "updatedAt" = now()`,
			later: `UPDATE subscriptions SET cap = 500, "updatedAt" = '2100-01-01' WHERE id = 2`,
			rows:  allActive,
		},
		"rows in the converted unit are named": {
			sql: "UPDATE subscriptions SET price = price * 100",
			later: "INSERT INTO subscriptions (id, price) VALUES (5, 9900), (6, NULL); " +
				"UPDATE subscriptions SET cap = 20000",
			named: "under conversion subscriptions.price [5]",
			rows:  allActive + ", 5 trial 9900, 6 trial",
		},
		"rows outside the condition are not in the converted unit": {
			sql:   "UPDATE subscriptions SET price = price * 2 WHERE code LIKE '1%' AND price > 0",
			later: "INSERT INTO subscriptions (id, price) VALUES (5, 99); UPDATE subscriptions SET cap = 500",
			rows:  allActive + ", 5 trial 99",
		},
		"an added amount is no conversion": {
			sql:   "UPDATE subscriptions SET price = price + 10",
			later: "INSERT INTO subscriptions (id, price) VALUES (5, 99)",
			rows:  allActive + ", 5 trial 99",
		},
		"rows that refer to each other return beside a refused one": {
			sql:   "DELETE FROM subscriptions",
			later: "INSERT INTO subscriptions (id, code) VALUES (5, '1')",
			named: "taken subscriptions [1]",
			rows:  "2 active 100, 3 active 100, 4 active 100, 5 trial",
		},
		"no foreign key empties a later reference": {
			sql:   "UPDATE subscriptions SET code = 'x' || id, status = 'renamed' WHERE id < 3",
			later: "INSERT INTO cards VALUES (1, 'x2')",
			named: "referenced subscriptions [2]",
			rows:  "1 active 100, 2 renamed 100, 3 active 100, 4 active 100",
		},
	} {
		for kind, run := range map[string]func(*history, string) change{
			"row fix":   (*history).runFix,
			"migration": (*history).runMigrationAlone,
		} {
			t.Run(name+": "+kind, func(t *testing.T) {
				t.Parallel()
				h := &history{shop: newShop(t, subscriptionsSQL)}
				done := run(h, c.sql)
				clustertest.Exec(t, h.url, c.later)

				outcome, _ := done.undo(h)
				if got := formatNamed(outcome); got != c.named {
					t.Errorf("named %q, want %q", got, c.named)
				}
				if got := clustertest.QueryText(t, h.url, rowsSQL); got != c.rows {
					t.Errorf("rows = %s, want %s", got, c.rows)
				}
			})
		}
	}
}

func TestRowsWrittenUnderAnUndoneRuleAreNamed(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	const laterSQL = `INSERT INTO subscriptions (id) VALUES (5);
		INSERT INTO subscriptions (id, status) VALUES (6, 'paid');
		UPDATE subscriptions SET price = 1 WHERE id = 1`
	const missesTrigger = "under trigger subscriptions [1 5 6] touch"

	for sql, want := range map[string]string{
		"ALTER TABLE subscriptions ALTER status SET DEFAULT 'basic'": "under default subscriptions.status [5]",
		"ALTER TABLE subscriptions ALTER status DROP DEFAULT":        "under default subscriptions.status [5]",
		"DROP TRIGGER touch ON subscriptions":                        missesTrigger,
		"ALTER TABLE subscriptions DISABLE TRIGGER touch":            missesTrigger,

		"CREATE OR REPLACE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'": missesTrigger,

		"ALTER FUNCTION touch SET search_path = ''":                    "",
		"ALTER TRIGGER touch ON subscriptions RENAME TO stamp":         "",
		"ALTER TABLE subscriptions ALTER status SET DEFAULT 'trial'":   "",
		"ALTER TABLE subscriptions ADD note text DEFAULT 'none'":       "",
		"CREATE INDEX ON subscriptions (price); CREATE TABLE plans ()": "",
	} {
		t.Run(sql, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, subscriptionsSQL)
			s.migrate(sql)
			clustertest.Exec(t, s.url, laterSQL)

			forecast := formatNamed(s.undo(nil).Rows)
			if result := formatNamed(s.readOutcome()); forecast != want || result != want {
				t.Errorf("named %q, then %q; want %q", forecast, result, want)
			}
		})
	}
}

func TestLaterRowsThatMeetTheConditionOfAConversionAreNamed(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	s := newShop(t, subscriptionsSQL)
	s.migrate("UPDATE subscriptions SET price = price * 100 WHERE status = 'active' AND length(code) = 1")
	clustertest.Exec(t, s.url, "INSERT INTO subscriptions (id, status, price) VALUES (5, 'active', 1), (6, 'trial', 1)")

	const want = "under conversion subscriptions.price [5]"
	forecast := formatNamed(s.undo(nil).Rows)
	if result := formatNamed(s.readOutcome()); forecast != want || result != want {
		t.Errorf("named %q, then %q; want %q", forecast, result, want)
	}
}

func TestWritesThatCommitWhileAnUndoWaitsStayOrAreNamed(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	const (
		convertSQL = "UPDATE subscriptions SET price = price * 100"
		insertSQL  = "SELECT FROM subscriptions FOR UPDATE; INSERT INTO subscriptions (id, price) VALUES (5, 9900)"
		addSQL     = "INSERT INTO subscriptions (id) VALUES (9)"
		referSQL   = "INSERT INTO subscriptions (id, partner) VALUES (5, 9)"
	)
	runFix := (*history).runFix
	runMigration := (*history).runMigrationAlone

	for i, c := range []struct {
		run                func(*history, string) change
		sql, during, named string
	}{
		{runFix, convertSQL, insertSQL, "under conversion subscriptions.price [5]"},
		{runMigration, convertSQL, insertSQL, "under conversion subscriptions.price [5]"},
		{runFix, addSQL, referSQL, "referenced subscriptions [9]"},
		{runMigration, addSQL, referSQL, "referenced subscriptions [9]"},
		{
			runMigration,
			"ALTER TABLE subscriptions ALTER status SET DEFAULT 'basic'",
			insertSQL,
			"under default subscriptions.status [5]",
		},
		{
			runMigration,
			"ALTER TABLE subscriptions ADD note text",
			"UPDATE subscriptions SET note = 'first'",
			"late subscriptions.note [] dbbot_migrations.kept_2_",
		},
		{
			runMigration,
			"CREATE TABLE plans (name text)",
			"INSERT INTO plans VALUES ('first')",
			"late plans [] dbbot_migrations.kept_2_",
		},
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			s := newShop(t, subscriptionsSQL)
			h := &history{shop: s, application: newApplication(t, s.url, nil)}
			s.onPhase = h.notePhase
			done := c.run(h, c.sql)

			_, err := h.writer.Exec(t.Context(), "BEGIN; "+c.during)
			testkit.FailOnError(t, err)
			var writer sync.WaitGroup
			writer.Go(func() {
				clustertest.Poll(t.Context(), 3*time.Minute, h.isStepWaiting)
				h.commit(h.writer, []write{})
			})

			outcome, _ := done.undo(h)
			writer.Wait()
			if got := formatNamed(outcome); !strings.HasPrefix(got, c.named) {
				t.Errorf("%s: named %q, want %q", c.sql, got, c.named)
			}
		})
	}
}

func TestUniqueColumnReturnsWithoutNotNullIfRowsWereAdded(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	const teamsSQL = `CREATE TABLE teams (id int NOT NULL UNIQUE, owner int, slug text NOT NULL);
		INSERT INTO teams VALUES (1, 1, 'a'), (2, 1, 'b');`

	for _, ruleSQL := range []string{
		"ALTER TABLE teams ADD UNIQUE (slug)",
		"CREATE UNIQUE INDEX ON teams (owner, slug)",
		"CREATE UNIQUE INDEX ON teams (lower(slug))",
		"ALTER TABLE teams ADD PRIMARY KEY (slug)",
	} {
		t.Run(ruleSQL, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, teamsSQL+ruleSQL)
			s.migrate("ALTER TABLE teams DROP slug")
			clustertest.Exec(t, s.url, "INSERT INTO teams VALUES (3, 1), (4, 1)")
			s.mayDiffer = true

			isUnique := slices.ContainsFunc(s.undo(nil).NewRows, func(rows reverse.NewRows) bool {
				return rows.IsUnique
			})
			lacking := s.readOutcome().ListNamed(saved.LacksValue)
			slugs := clustertest.QueryText(t, s.url, "SELECT string_agg(slug, ' ' ORDER BY id) FROM teams")
			if !isUnique || saved.SumRows(lacking) != 2 || slugs != "a b" {
				t.Errorf("got the slugs %s, and %+v; want the old ones, and two rows without one", slugs, lacking)
			}
		})
	}
}

func TestForecastNamesATableThatIsTooLargeToSearchForLateValues(t *testing.T) {
	t.Parallel()
	testkit.SkipIfShort(t)
	s := newShop(t, "")
	s.migrate("CREATE TABLE readings (value numeric)")
	clustertest.Exec(t, s.url, "INSERT INTO readings SELECT 1e131071 FROM generate_series(1, 300000)") // 39 GB as text

	since, err := s.readSince()
	testkit.FailOnError(t, err)
	if late := since.Rows.ListNamed(saved.WrittenLate); len(late) != 1 || !late[0].IsUnknown {
		t.Errorf("late values = %+v, want an unknown number", late)
	}
}
