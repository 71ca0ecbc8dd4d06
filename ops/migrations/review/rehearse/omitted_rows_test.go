package rehearse

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const auditedOrdersSQL = `;
	CREATE TABLE users (id int PRIMARY KEY);
	INSERT INTO users VALUES (1);
	CREATE TABLE logs (id int UNIQUE, user_id int REFERENCES users);
	CREATE INDEX by_user ON logs (user_id);
	CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql
		AS 'BEGIN INSERT INTO logs DEFAULT VALUES; RETURN NULL; END';
	CREATE TRIGGER audit AFTER UPDATE ON orders EXECUTE FUNCTION audit()`

func TestRehearsalOnRowsGivesNoResultThatOmittedRowsCouldChange(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := newShopDatabase(t)
	clustertest.Exec(t, url, auditedOrdersSQL)
	o := Options{
		Alias:            "orders",
		URL:              ops.Secret(url),
		ScratchServerURL: ops.Secret(clustertest.Start(t, nil).URL("postgres")),
		Rows:             &fakeRowSource{tb: t, sql: shopSQL + auditedOrdersSQL, omittedTable: "logs"},
		Tool:             planner.GolangMigrate,
	}
	r := newTestRehearser(t)

	for sql, want := range map[string]string{
		"UPDATE orders SET note = 'y'":                                 "passes",
		"ALTER TABLE orders ADD CHECK (id > 3)":                        "fails",
		"ALTER TABLE logs ADD id int":                                  "fails",
		"ALTER TABLE logs ALTER user_id SET NOT NULL":                  "not tried",
		"CREATE UNIQUE INDEX CONCURRENTLY ON logs (user_id)":           "not tried",
		"REINDEX INDEX by_user":                                        "not tried",
		"DELETE FROM users":                                            "not tried",
		"ALTER TABLE orders ADD FOREIGN KEY (id) REFERENCES logs (id)": "not tried",
	} {
		trace := r.RehearseOnRows(t.Context(), o, planner.Status{Tool: planner.GolangMigrate}, parseSteps(sql))

		got := "passes" + trace.refusalText() + trace.stopText()
		if trace.Failure != nil {
			got = "fails"
		} else if strings.HasPrefix(trace.stopText(), "The backup leaves out the rows of logs") {
			got = "not tried"
		}
		if got != want || strings.Join(trace.Gaps.ListObjects(gap.OmittedRows), "") != "logs" {
			t.Errorf("%s: %s without %q, want %s without logs",
				sql, got, strings.Join(trace.Gaps.ListObjects(gap.OmittedRows), ""), want)
		}
	}
}
