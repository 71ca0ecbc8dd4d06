package services

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

func TestCopyHasNoHistoriesOfTheProvider(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	supabase := hosted.StartSupabase(t)
	clustertest.Exec(t, supabase.SuperuserURL(), "CREATE SCHEMA realtime AUTHORIZATION supabase_admin")

	// In a restored copy, one role owns everything.
	copyURL := clustertest.NewDatabase(t)
	clustertest.Exec(t, copyURL,
		"CREATE SCHEMA auth CREATE TABLE schema_migrations (version text)",
		"CREATE SCHEMA billing CREATE TABLE schema_migrations (version text)",
		"CREATE SCHEMA realtime CREATE TABLE schema_migrations (version bigint, inserted_at timestamp)",
		"CREATE SCHEMA supabase_migrations CREATE TABLE schema_migrations (version text)",
	)
	copied := fromcopy.Connection{Conn: clustertest.Connect(t, copyURL)}

	tests := []struct {
		server      string
		liveURL     string
		wantSchemas []string
	}{
		{"Supabase", supabase.OwnerURL(), []string{"billing", "supabase_migrations"}},
		{"own", clustertest.NewDatabase(t), []string{"auth", "billing", "realtime", "supabase_migrations"}},
	}
	for _, tt := range tests {
		databases := map[string]runner.Database{"shop": {URL: ops.Secret(tt.liveURL)}}
		_, found, err := runner.New(databases, nil, nil).ReadLiveAndCopiedHistories(t.Context(), "shop", copied)
		testkit.FailOnError(t, err)

		got := ops.Map(found.Tables, func(table toolhistory.Table) string { return table.Name })
		want := ops.Map(tt.wantSchemas, func(schema string) string { return schema + ".schema_migrations" })
		if !slices.Equal(got, want) {
			t.Errorf("%s server: histories = %v, want %v", tt.server, got, want)
		}
	}
}
