package releases_test

import (
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestFileThatRanThroughSupabaseAPIMayGainComments(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())
	team := newTeam(t, planner.Supabase)
	clustertest.Exec(t, team.url, addCity, `INSERT INTO supabase_migrations.schema_migrations
		(version, name, statements) VALUES ('3', 'city', ARRAY['`+addCity+`'])`)

	team.merge("city, note", "3_city", "-- For deliveries\n"+addCity+addNote)
	if got := team.check(); got != release.EditedFile {
		t.Errorf("got %q, want a hold for the added statement", got)
	}

	team.merge("city", "3_city", "-- For deliveries\n"+addCity)
	team.expectWorkingRelease()
}
