package postgres

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestStatusMarksHistoryThatToolWouldNotFind(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	for _, step := range []struct {
		sql, searchPath string
		want            bool
	}{
		{"CREATE SCHEMA app", "public", false},
		{"ALTER TABLE schema_migrations SET SCHEMA app", "public", true},
		{"SELECT", "public,app", true},
		{"SELECT", "app,public", false},
		{"CREATE TABLE public.schema_migrations (version bigint, dirty boolean)", "public", true},
	} {
		clustertest.Exec(t, url, step.sql)
		r := newTestReader(t, Database{URL: ops.Secret(url + "&search_path=" + step.searchPath), MigrationTool: migrate.GolangMigrate})
		if got := readStatus(t, r).MigrationHistory; got.Fault != nil || got.Value.MayBeMisplaced != step.want {
			t.Errorf("%s, on the path %s: got %+v, want MayBeMisplaced = %t", step.sql, step.searchPath, got, step.want)
		}
	}
}
