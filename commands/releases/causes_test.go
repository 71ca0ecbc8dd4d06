package releases_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops/platform/sentry"
)

// TestMissingColumnErrorIsTracedToItsMigration checks that the missing object in an error leads to its migration, in whatever form the query names the
// table.
func TestMissingColumnErrorIsTracedToItsMigration(t *testing.T) {
	t.Parallel()
	const dropped, waits = "migration 20261201_drop_note dropped orders.note", "migration 20261202_gifts has not run"
	for output, want := range map[string]string{
		"column o.note does not exist":                                               dropped,
		"PrismaClientKnownRequestError: The column `orders.gift` does not exist":     waits,
		`error: column "gift" of relation "orders" does not exist`:                   waits,
		"The column `(not available)` does not exist in the current database.":       waits, // Prisma 7
		"column o.total does not exist":                                              "",
		"column c.orders does not exist":                                             "",
		"error: relation \"carts\" does not exist; ALTER TABLE orders ADD gift text": "",
	} {
		s, _ := NewAppProject(t)
		s.History.Rows = s.History.Rows[:2]
		issue := sentry.Issue{Title: output, Level: "error", FirstSeenAt: Noon.Add(370 * time.Minute), EventCount: 2}
		s.Apps[0].Issues = &FakeIssues{Issues: []sentry.Issue{issue}}
		r, err := newTools(s).FetchDeploymentsMigrationsAndErrors(t.Context(), s.Apps[0])
		found := r.FindCauses(releases.ToCustomerErrors(r.Issues))[0]
		if why := found.DescribeCause().String(); err != nil || found.IsCertain() != (want != "") || !strings.Contains(why, want) {
			t.Errorf("%s: cause = %s, %v, want %q", output, why, err, want)
		}
		if next := r.RemedyButtons(found, Ana); want == waits && (len(next) != 1 || command.FormatCall(next[0].Call) != "migrate up orders") {
			t.Errorf("%s: buttons = %+v, want migrate up orders", output, next)
		}
	}
}
