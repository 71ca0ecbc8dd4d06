package toolhistory

import (
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestStatementPatternMatchesOnlyStatementsOnHistories(t *testing.T) {
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))
	plain := TableName{Schema: "public", Name: "versions"}
	inSchema := TableName{Schema: "meta", Name: "versions"}

	for _, tt := range []struct {
		configured TableName
		statement  string
		want       bool
	}{
		{TableName{}, `SELECT id FROM "_prisma_migrations"`, true},
		{TableName{}, `SELECT id FROM orders`, false},
		{plain, `SELECT version, dirty FROM "public"."versions" LIMIT $1`, true},
		{plain, `INSERT INTO versions (version) VALUES ($1)`, true},
		{plain, `SELECT versions FROM versions_of_pages`, false},
		{plain, `SELECT id FROM wiki.versions`, false},
		{inSchema, `DELETE FROM meta.versions`, true},
		{inSchema, `DELETE FROM versions`, false},
		{TableName{Name: `a(\b`}, `SELECT 1 FROM "a(\b"`, true},
	} {
		var got bool
		pattern := HistoryStatementPattern(tt.configured)
		err := conn.QueryRow(t.Context(), "SELECT $1::text ~* $2::text", tt.statement, pattern).Scan(&got)
		if err != nil || got != tt.want {
			t.Errorf("%+v: got %t, %v", tt, got, err)
		}
	}
}

func TestTablesOfGooseAndDbmateAreHistories(t *testing.T) {
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))
	countSQL := "SELECT count(*) FROM (" + HistoriesSQL(TableName{Name: "versions"}) + ") found"

	for table, want := range map[string]int{
		"goose_db_version (id int, version_id bigint, is_applied boolean)": 1,
		"versions (id int, version_id bigint, is_applied boolean)":         1,
		"schema_migrations (version varchar)":                              1,
		"versions (version varchar(128))":                                  1,
		"versions (version varchar, page varchar)":                         0,
		"versions (version int)":                                           0,
		"versions (version_id bigint)":                                     0,
	} {
		_, err := conn.Exec(t.Context(), "ROLLBACK; BEGIN; CREATE TABLE "+table)
		testkit.FailOnError(t, err)

		var got int
		if err := conn.QueryRow(t.Context(), countSQL).Scan(&got); err != nil || got != want {
			t.Errorf("%s: histories = %d, %v, want %d", table, got, err, want)
		}
	}
}

func TestConfiguredNameIsAHistoryOnlyInItsSchema(t *testing.T) {
	for _, tt := range []struct {
		schema, name string
		configured   TableName
		want         bool
	}{
		{"app", "schema_migrations", TableName{}, true},
		{"public", "versions", TableName{}, false},
		{"public", "versions", TableName{Name: "versions"}, true},
		{"wiki", "versions", TableName{Name: "versions"}, false},
		{"meta", "versions", TableName{Schema: "meta", Name: "versions"}, true},
		{"public", "versions", TableName{Schema: "meta", Name: "versions"}, false},
	} {
		if got := IsHistory(tt.schema, tt.name, tt.configured); got != tt.want {
			t.Errorf("IsHistory(%+v) = %t", tt, got)
		}
	}
}
