package rows

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/pg/script"
)

func TestScopeOfStatementHasItsObjectsAndNoValues(t *testing.T) {
	for sql, want := range map[string]string{
		`CREATE INDEX CONCURRENTLY ON "Customer" (id) WHERE email = 'ana@example.com'`: "Customer",

		`VACUUM (ANALYZE) public.parcels, billing.invoices`: "parcels billing.invoices",
		`GRANT SELECT ON parcels TO reader`:                 "parcels",
		`DROP TABLE parcels, billing.invoices`:              "parcels billing.invoices",
		`DROP INDEX CONCURRENTLY parcels_note`:              "parcels_note",
		`DROP SCHEMA billing`:                               "billing",
		`COMMENT ON TABLE parcels IS 'of Ana'`:              "parcels",
		`ALTER TABLE parcels ADD note text DEFAULT 'none'`:  "parcels",
		`SELECT setval('parcels_id_seq', 17)`:               "",
	} {
		card := statementCard{wantedStatement: wantedStatement{Statement: script.Parse([]byte(sql)).Statements[0]}}
		if got := strings.Join(card.findScope().Objects, " "); got != want {
			t.Errorf("%s: objects = %q, want %q", sql, got, want)
		}
	}
}
