package lint

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

var textExamples = []ruleExample{
	{
		rule: "other-tool",
		reported: []string{
			"-- +goose Up\nCREATE TABLE t (a int);\n-- +goose Down\nDROP TABLE t;",
			"-- migrate:up\nCREATE TABLE t (a int);\n\n-- migrate:down\nDROP TABLE t;",
			"-- +migrate Up\nSELECT 1;\n--+migrate down\nSELECT 2;",
			"-- Up Migration\nCREATE TABLE t (a int);\n-- Down Migration\nDROP TABLE t;",
			"-- !Ups\r\nCREATE TABLE t (a int);\r\n\r\n-- !Downs\r\nDROP TABLE t;",
		},
		accepted: []string{
			"-- Down\nDROP TABLE small;", "-- Up\nCREATE TABLE t (a int);\n-- Down\n-- DROP TABLE t;", "-- up\nSELECT 1;",
			"-- +goose Up\nCREATE TABLE t (a int);", "--liquibase formatted sql\n--changeset ana:1\nCREATE TABLE t (a int);",
			"-- goose bumps\nCREATE TABLE t (a int);",
			"-- we migrate: up to here\nSELECT 1;",
		},
	},
}

var waitExamples = []ruleExample{
	{
		rule:     "table-held",
		reported: []string{"ALTER TABLE held ADD COLUMN x int", "CREATE INDEX ON held (note)"},
		accepted: []string{"COMMENT ON TABLE held IS 'x'", "INSERT INTO held (id) VALUES (1)", "ALTER TABLE big ADD COLUMN x int", "CREATE INDEX CONCURRENTLY i ON held (note)"},
	},
}

// TestTableHeldFindingNamesSessionOrPreparedTransaction expects the session in the finding, so that people can end it.
func TestTableHeldFindingNamesSessionOrPreparedTransaction(t *testing.T) {
	found := findingsOfRule("table-held", checkFiles(sampleFacts(), "ALTER TABLE held ADD COLUMN x int; ALTER TABLE held ADD COLUMN y int"))
	if len(found) != 1 || found[0].Holder == nil || found[0].Holder.PID != 42 || found[0].Message != "Session 42 (psql) of ana has locked held for 3 min." {
		t.Errorf("got %s %+v, want one finding that names session 42", formatFindings(found), found)
	}
	prepared := sampleFacts()
	held := prepared.Tables["public.held"]
	held.Holders = []schema.Holder{{Modes: []string{locking.RowExclusive}, TransactionAge: 26 * time.Hour}}
	prepared.Tables["public.held"] = held
	if found := findingsOfRule("table-held", checkFiles(prepared, "DROP INDEX held_note")); len(found) != 1 || !strings.HasPrefix(found[0].Message, "A prepared transaction has locked held for 1 day 2 h") {
		t.Errorf("got %v, want one finding about the prepared transaction", formatFindings(found))
	}
}

func TestTernUpDownSeparatorIsSevereFinding(t *testing.T) {
	found := findingsOfRule("other-tool", checkFiles(sampleFacts(), "CREATE TABLE t (a int);\n---- create above / drop below ----\nDROP TABLE t;"))
	if len(found) != 1 || found[0].Level != Severe || !found[0].LosesData || found[0].Line != 2 {
		t.Errorf("got %v, want one severe loss of data in line 2", formatFindings(found))
	}
}
