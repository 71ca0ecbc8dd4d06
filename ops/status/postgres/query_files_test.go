package postgres

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// privilegedQueries are the queries for which pg_monitor is not enough, because they need a certain table, server or right.
var privilegedQueries = []string{
	"promoted", "ready_passwords", "server_log", "setting_files", "temporary", "unarchived", "wal",
}

// Every server answers every other query without arguments. New query files are tested automatically.
func TestEveryQueryFileRunsWithoutError(t *testing.T) {
	files, err := queryFiles.ReadDir("sql")
	if err != nil {
		t.Fatal(err)
	}
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		r := newTestReader(t, Database{URL: ops.Secret(pgtest.CreateRole(t, pgtest.CreateShop(t, c), "monitor"))})
		for _, file := range files {
			sql, err := queryFiles.ReadFile("sql/" + file.Name())
			if err != nil {
				t.Fatal(err)
			}
			name := strings.TrimSuffix(file.Name(), ".sql")
			if strings.Contains(string(sql), "$1") || slices.Contains(privilegedQueries, name) {
				continue
			}

			// PostgreSQL 14 waits for its statistics collector, which can take seconds on a busy machine.
			var answer Reading[json.RawMessage]
			query := QueryInto(name, &answer).WithTimeout(pgtest.AnswerTimeout)
			if header := r.RunQueries(t.Context(), "orders", query); header.Down != nil || answer.Fault != nil {
				t.Errorf("%s: down = %v, fault = %v, want neither", name, header.Down, answer.Fault)
			}
		}
	})
}
