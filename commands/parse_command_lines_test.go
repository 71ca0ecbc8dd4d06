package commands_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
)

// TestPastedShellCommandsLeadToMatchingQuestions checks that dbbot understands what people copy from a terminal, with everything around it.
func TestPastedShellCommandsLeadToMatchingQuestions(t *testing.T) {
	t.Parallel()
	expectCommands(t, map[string]string{
		"npx prisma migrate status orders":                             "migrate status orders",
		"pnpm prisma migrate status --schema=db/schema.prisma orders":  "migrate status orders",
		"supabase inspect db locks --linked":                           "locks orders reporting",
		"npx supabase inspect db unused-indexes":                       "indexes orders reporting",
		"supabase inspect db long-running-queries --db-url postgres:x": "activity orders reporting",
		"pg_isready -h db.example.com -p 5432":                         "diagnose orders reporting",
		"pg_restore -d orders latest.dump":                             "backup list orders",
		"supabase is slow":                                             "slow orders reporting",
		"migrate status orders":                                        "migrate status orders",
	})
}

// TestPastedShellCommandsOnlySuggestChanges checks that dbbot only suggests a change if the line was meant for another program.
func TestPastedShellCommandsOnlySuggestChanges(t *testing.T) {
	t.Parallel()
	c := AllCommands(Tools{Targets: ShopTargets, Apps: []command.App{{Name: "web", Target: Orders}}})
	for line, want := range map[string]string{
		"npx prisma migrate deploy": "migrate up orders|migrate up reporting",
		"$ DATABASE_URL=postgres://app:pw@db/orders npx prisma@6 migrate deploy":              "migrate up orders|migrate up reporting",
		"npx dotenv -e .env.production -- prisma migrate deploy":                              "migrate up orders|migrate up reporting",
		"prisma migrate resolve --rolled-back 20260110120000_gift_notes orders":               "migrate resolve 20260110120000_gift_notes rolled-back orders",
		"prisma migrate resolve --applied=0_init orders":                                      "migrate resolve 0_init applied orders",
		"supabase migration repair --status reverted 20260110120000 orders":                   "migrate resolve 20260110120000 rolled-back orders",
		"npx supabase db push --db-url postgres://x orders":                                   "migrate up orders",
		"migrate -path db/migrations -database postgres://app:pw@db/orders?x=1 -verbose up 2": "migrate up 2 orders|migrate up 2 reporting",
		"migrate -source file://db -database postgres://x force 4 orders":                     "migrate force 4 orders",
		"pg_dump -Fc -f orders.dump orders":                                                   "backup now orders",
		"vercel rollback":                                                                     "deploy rollback web",
		"yarn vercel@latest promote https://web-1.vercel.app":                                 "deploy promote web",
		"prisma migrate dev --name gifts":                                                     "",
		"npx prisma migrate reset --force":                                                    "",
		"supabase db reset --linked":                                                          "",
		"psql postgres://app:pw@db/orders":                                                    "",
	} {
		for _, words := range expectSuggestions(t, c, line, want) {
			if call, err := c.ParseLine(words); err != nil || call.Change == nil || FormatBoundCall(call) == "" {
				t.Errorf("%q: suggestion %q gives %v, want a change", line, words, err)
			}
		}
		_, err := c.ParseLine(line)
		refused, _ := errors.AsType[*ops.Error](err)
		if report := refused != nil && strings.Contains(refused.Hint, "contains a password or key"); report != strings.Contains(line, ":pw@") {
			t.Errorf("%q: error = %v, want a warning only if the line has a password", line, err)
		}
	}
}
