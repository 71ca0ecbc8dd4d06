package rehearse

import (
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestLintCountsRowsWhoseNumbersSequenceWouldReturnAgain(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE carts (id bigserial PRIMARY KEY); INSERT INTO carts SELECT FROM generate_series(1, 10)", "ANALYZE")
	planner := openForPlans(t, url)
	for sql, want := range map[string]string{
		"ALTER SEQUENCE carts_id_seq RESTART WITH 5":                   "severe 6 rows of carts conflict: the sequence will return their id again, so that the next INSERT fails.",
		"ALTER SEQUENCE carts_id_seq RESTART":                          "severe 10 rows of carts conflict: the sequence will return their id again, so that the next INSERT fails.",
		"ALTER SEQUENCE carts_id_seq CACHE 5":                          "",
		"SELECT setval('carts_id_seq', (SELECT max(id) FROM carts))":   "",
		"SELECT setval('carts_id_seq', max(id) + 1, false) FROM carts": "",
		"SELECT setval(pg_get_serial_sequence('carts', 'id'), 9)":      "severe 1 row of carts conflicts: the sequence will return their id again, so that the next INSERT fails.",
	} {
		step, reported := parseSteps(sql), ""
		for _, f := range lint.Check(step, readPlanFacts(t, planner, step)) {
			if f.Rule == "rows-in-the-way" || f.Rule == "numbers-begin-anew" {
				reported += string(f.Level) + " " + f.Message
			}
		}
		if reported != want {
			t.Errorf("%s\ngot  %s\nwant %s", sql, reported, want)
		}
	}
}
