package toolhistory

import (
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestRecordsIncludeTheToolsTablesButNoDataWithTheirNames(t *testing.T) {
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))
	listSQL := "SELECT coalesce(string_agg(relname, ' ' ORDER BY relname), '') FROM pg_catalog.pg_class " +
		"WHERE relkind = 'r' AND oid IN (" + RecordsSQL(TableName{}) + ")"
	const knexSQL = "CREATE TABLE knex_migrations (name text, batch int); CREATE TABLE knex_migrations_lock ()"
	const sqitchSQL = "CREATE SCHEMA sqitch CREATE TABLE changes (change_id int, script_hash int) CREATE TABLE tags ()"

	for sql, want := range map[string]string{
		knexSQL:   "knex_migrations knex_migrations_lock",
		sqitchSQL: "changes tags",
		"CREATE TABLE migrations (id int, timestamp bigint, name text)":            "migrations",
		"CREATE TABLE payload_migrations (id serial, name varchar, batch numeric)": "payload_migrations",
		"CREATE TABLE migrations (id int, migration text, batch int)":              "migrations",
		"CREATE TABLE migrations (id int, timestamp timestamptz, name text)":       "",
		"CREATE TABLE migrations (id int, timestamp bigint, name text, bird text)": "",
		"CREATE TABLE migrations (id int, migration text, batch int, tenant int)":  "",
		"CREATE TABLE bird_migrations (name text); CREATE TABLE changes (id int)":  "",
	} {
		t.Run(sql, func(t *testing.T) {
			_, err := conn.Exec(t.Context(), "ROLLBACK; BEGIN; "+sql+"; SET LOCAL search_path = ''")
			testkit.FailOnError(t, err)

			var got string
			testkit.FailOnError(t, conn.QueryRow(t.Context(), listSQL).Scan(&got))
			if got != want {
				t.Errorf("records = %q, want %q", got, want)
			}
		})
	}
}
