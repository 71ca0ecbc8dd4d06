package migrations_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/compare"
)

func TestLostKeyOfMaterializedViewWarnsOfRefresh(t *testing.T) {
	key := compare.LostKey{Table: "public.totals", Parts: []string{"team"}, StopsRefresh: true}
	fixture := newComparedFixture(t, "SELECT 1;", compare.Report{LostKeys: []compare.LostKey{key}})

	text := fixture.Plan(t, "migrate up orders").View.FormatText()
	if !strings.Contains(text, "REFRESH … CONCURRENTLY of this view then fails.") || strings.Contains(text, "Upserts") {
		t.Errorf("got\n%s\nwant a warning about the refresh, and none about upserts", text)
	}
}
