package backup

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestManifestWithoutHistoriesStillCountsLaterMigrations(t *testing.T) {
	const olderManifest = `{"Migration": {"Tool": "golang-migrate", "Version": "4"}, "Contents": {"Tables": [
		{"Schema": "public", "Name": "schema_migrations", "Rows": 1},
		{"Schema": "public", "Name": "SequelizeMeta", "Rows": 1},
		{"Schema": "public", "Name": "alembic_version", "Rows": 1}]}}`
	var manifest Manifest
	testkit.FailOnError(t, json.Unmarshal([]byte(olderManifest), &manifest))

	for _, tt := range []struct {
		tool, table string
		entries     []string
		want        string
	}{
		{"golang-migrate", "public.schema_migrations", []string{"6"}, "[{1 [6]}] []"},
		{"Sequelize", `public."SequelizeMeta"`, []string{"a", "b", "c"}, "[{2 []}] []"},
		{"Knex", "public.knex_migrations", []string{"a"}, "[{1 [a]}] []"},
		{"Alembic", "public.alembic_version", []string{"f7"}, "[] [Alembic]"},
	} {
		t.Run(tt.tool, func(t *testing.T) {
			live := toolhistory.Table{
				Tool:         tt.tool,
				Name:         tt.table,
				Rows:         &toolhistory.Rows{Count: len(tt.entries)},
				Entries:      tt.entries,
				IsConfigured: tt.tool == manifest.Migration.Tool,
			}
			comparison := manifest.CompareHistories(toolhistory.State{Tables: []toolhistory.Table{live}})

			var added []toolhistory.Entries
			for _, change := range comparison.Changes {
				added = append(added, change.Added)
			}
			if got := fmt.Sprint(added, comparison.Unread); got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
}
