package migrations_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
)

func pressPlanButton(t *testing.T, s *MigrationFixture, offer answer.View) answer.View {
	t.Helper()
	button := offer.Buttons[len(offer.Buttons)-1]
	if button.ID != "migrate plan orders" {
		t.Fatalf("the last button has the id %q, want that of earlier versions", button.ID)
	}
	return Ask(t, s.Tools, Lee, command.FormatCall(button.Call))
}

func reportFailingStatements() compare.Report {
	rare := frequentStatement
	rare.Text = "SELECT phone FROM customers ORDER BY id"
	rare.Calls = 7
	failing := []compare.LiveStatement{rare, frequentStatement}
	return compare.Report{Statements: compare.StatementReport{Total: 5, Checked: 5, Failing: failing}}
}

func TestPlanButtonShowsOnlyWhatOfferLacks(t *testing.T) {
	var manyDrops strings.Builder
	for i := range 30 {
		fmt.Fprintf(&manyDrops, "DROP TABLE t%d;\n", i)
	}

	for name, tt := range map[string]struct {
		fixture *MigrationFixture
		onCard  []string
		added   []string
	}{
		"a harmless column": {
			newTriedCardFixture(t, addGiftNote),
			[]string{"ALTER TABLE orders"},
			[]string{"briefly blocks reads and writes of orders", "18,000 rows", "Rehearsed in a scratch database"},
		},
		"an index": {
			newTriedCardFixture(t, "CREATE INDEX ON orders (total);"),
			[]string{"CREATE INDEX ON orders (total);"},
			[]string{"blocks writes of orders", "Safer: CREATE INDEX CONCURRENTLY"},
		},
		"a loss and failing statements": {
			newComparedFixture(t, "ALTER TABLE orders DROP total;", reportFailingStatements()),
			[]string{"The column total of orders is dropped.", "2 live statements will fail"},
			[]string{"5 of 5 live statements checked", "WHERE id = $1", "ORDER BY id"},
		},
		"a rename": {
			newTriedCardFixture(t, "ALTER TABLE orders DROP total, ADD sum numeric;"),
			[]string{"The column total of orders is dropped."},
			[]string{"If this is a rename", "Rename it only in the code", "blocks reads and writes of orders"},
		},
		"more SQL than the card has room for": {
			newTriedCardFixture(t, manyDrops.String()),
			[]string{"t9, t10,", "t28 and t29 are dropped"},
			[]string{"DROP TABLE t29;"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			offer := requests.OfferView(planRequest(t, tt.fixture, "migrate up orders"), nil)
			plan := pressPlanButton(t, tt.fixture, offer)
			card := offer.FormatText()
			supplement := plan.FirstAnswer().FormatText()

			for _, text := range tt.onCard {
				if !strings.Contains(card, text) || strings.Contains(supplement, text) {
					t.Errorf("want %q only on the card:\n%s\n\n%s", text, card, supplement)
				}
			}
			for _, text := range tt.added {
				if strings.Contains(card, text) || !strings.Contains(supplement, text) {
					t.Errorf("want %q only behind the button:\n%s\n\n%s", text, card, supplement)
				}
			}

			typed := Ask(t, tt.fixture.Tools, Lee, "migrate plan orders")
			if got := plan.Details().FormatText(); got != typed.Details().FormatText() {
				t.Errorf("details =\n%s\nwant those of the typed command", got)
			}
			if got := typed.FirstAnswer().FormatText(); !strings.Contains(got, tt.onCard[0]) {
				t.Errorf("the typed command answers\n%s\nwant %q", got, tt.onCard[0])
			}
		})
	}
}

func TestFailingStatementKeepsItsMarkBesideLossOfData(t *testing.T) {
	s := newComparedFixture(t, "ALTER TABLE orders DROP total;", reportFailingStatements())
	r := planRequest(t, s, "migrate up orders")
	const want = ops.Warning

	for _, card := range []answer.View{requests.OfferView(r, nil), requests.CardView(r, requests.CardFacts{})} {
		part, _ := ops.Find(card.Parts, func(p answer.Part) bool {
			return p.Section != nil && strings.HasPrefix(p.Section.Summary.String(), "2 live statements will fail: ")
		})
		if part.Section == nil || part.Section.Severity != want {
			t.Errorf("got\n%s\nwant a %s that begins with the consequence", card.FormatText(), want)
		}
	}
}

func TestPlanButtonKeepsFindingAboveItsQuery(t *testing.T) {
	s := newTriedCardFixture(t, "ALTER TABLE orders ALTER total SET NOT NULL;")
	s.Facts.CountedRows = map[string]int64{
		"SELECT count(*) FROM (SELECT * FROM public.orders WHERE total IS NULL LIMIT 1000) r": 3,
	}
	offer := requests.OfferView(planRequest(t, s, "migrate up orders"), nil)
	supplement := pressPlanButton(t, s, offer).FirstAnswer().FormatText()

	above, _, hasQuery := strings.Cut(supplement, "Query for these rows")
	if !hasQuery || !strings.Contains(above, "3 rows") {
		t.Errorf("got\n%s\nwant a finding, and then its query", supplement)
	}
}

func TestPlanButtonOfOutdatedOfferShowsWholePlan(t *testing.T) {
	const drop = "ALTER TABLE orders DROP total;"
	working := compare.Report{Statements: compare.StatementReport{Total: 5, Checked: 5}}
	busier := reportFailingStatements()
	busier.Statements.Failing[1].Calls *= 1000

	for name, tt := range map[string]struct {
		atOffer, atClick *MigrationFixture
		text             string
		isShown          bool
	}{
		"the file has changed": {
			atOffer: newTriedCardFixture(t, addGiftNote),
			atClick: newTriedCardFixture(t, drop),
			text:    "total of orders is dropped",
			isShown: true,
		},
		"a statement has begun to fail": {
			atOffer: newComparedFixture(t, drop, working),
			atClick: newComparedFixture(t, drop, reportFailingStatements()),
			text:    "2 live statements will fail",
			isShown: true,
		},
		"only the number of calls has changed": {
			atOffer: newComparedFixture(t, drop, reportFailingStatements()),
			atClick: newComparedFixture(t, drop, busier),
			text:    "2 live statements will fail",
		},
	} {
		offer := requests.OfferView(planRequest(t, tt.atOffer, "migrate up orders"), nil)
		got := pressPlanButton(t, tt.atClick, offer).FirstAnswer().FormatText()
		if strings.Contains(got, tt.text) != tt.isShown {
			t.Errorf("%s: got\n%s\nwant %q: %v", name, got, tt.text, tt.isShown)
		}
	}
}
