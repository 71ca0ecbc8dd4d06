package lint

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrate/lint/locking"
	"github.com/dbbot/dbbot/ops/migrate/lint/schema"
)

var textExamples = []example{
	{
		rule: "other-tool",
		speaks: []string{
			"-- +goose Up\nCREATE TABLE t (a int);\n-- +goose Down\nDROP TABLE t;",
			"-- migrate:up\nCREATE TABLE t (a int);\n\n-- migrate:down\nDROP TABLE t;",
			"-- +migrate Up\nSELECT 1;\n--+migrate down\nSELECT 2;",
			"-- Up Migration\nCREATE TABLE t (a int);\n-- Down Migration\nDROP TABLE t;",
			"-- !Ups\r\nCREATE TABLE t (a int);\r\n\r\n-- !Downs\r\nDROP TABLE t;",
		},
		silent: []string{
			"-- Down\nDROP TABLE small;", "-- Up\nCREATE TABLE t (a int);\n-- Down\n-- DROP TABLE t;", "-- up\nSELECT 1;",
			"-- +goose Up\nCREATE TABLE t (a int);", "--liquibase formatted sql\n--changeset ana:1\nCREATE TABLE t (a int);",
			"-- goose bumps\nCREATE TABLE t (a int);",
			"-- we migrate: up to here\nSELECT 1;",
		},
	},
}

var waitExamples = []example{
	{
		rule:   "table-held",
		speaks: []string{"ALTER TABLE held ADD COLUMN x int", "CREATE INDEX ON held (note)"},
		silent: []string{"COMMENT ON TABLE held IS 'x'", "INSERT INTO held (id) VALUES (1)", "ALTER TABLE big ADD COLUMN x int", "CREATE INDEX CONCURRENTLY i ON held (note)"},
	},
}

// TestWhoHoldsATable expects the session in the finding, so that people can end it.
func TestWhoHoldsATable(t *testing.T) {
	found := ofRule("table-held", check(known(), "ALTER TABLE held ADD COLUMN x int; ALTER TABLE held ADD COLUMN y int"))
	if len(found) != 1 || found[0].Holder == nil || found[0].Holder.PID != 42 || found[0].Message != "Session 42 (psql) of ana has locked held for 3 minutes." {
		t.Errorf("%s %+v", told(found), found)
	}
	prepared := known()
	held := prepared.Tables["public.held"]
	held.Holders = []schema.Holder{{Modes: []string{locking.RowExclusive}, TransactionAge: 26 * time.Hour}}
	prepared.Tables["public.held"] = held
	if found := ofRule("table-held", check(prepared, "DROP INDEX held_note")); len(found) != 1 || !strings.HasPrefix(found[0].Message, "A prepared transaction has locked held for 26 hours") {
		t.Error(told(found))
	}
}

func TestTernsDividingLine(t *testing.T) {
	found := ofRule("other-tool", check(known(), "CREATE TABLE t (a int);\n---- create above / drop below ----\nDROP TABLE t;"))
	if len(found) != 1 || found[0].Severity != Severe || !found[0].LosesData || found[0].Line != 2 {
		t.Error(told(found))
	}
}
