package ownership

import (
	"testing"

	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestRecordsIncludeHistoriesOfServicesButNoTablesWithTheirNames(t *testing.T) {
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))
	const countSQL = "SELECT count(*) FROM pg_class WHERE relname = 'migrations' AND oid IN ("

	for want, sql := range []string{
		"BEGIN; CREATE SCHEMA storage CREATE TABLE migrations (); SET search_path = ''",
		"CREATE ROLE supabase_storage_admin; ALTER TABLE storage.migrations OWNER TO supabase_storage_admin",
	} {
		_, err := conn.Exec(t.Context(), sql)
		testkit.FailOnError(t, err)

		var got int
		err = conn.QueryRow(t.Context(), countSQL+RecordsSQL(toolhistory.TableName{})+")").Scan(&got)
		if err != nil || got != want {
			t.Errorf("after %s: records = %d, %v, want %d", sql, got, err, want)
		}
	}
}

func TestOwnerOfConfiguredHistoryIsTheOwnerOfTheApplication(t *testing.T) {
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))
	_, err := conn.Exec(t.Context(), `BEGIN; CREATE ROLE shop; CREATE ROLE analyst;
		CREATE SCHEMA AUTHORIZATION shop CREATE TABLE versions (version bigint, dirty boolean);
		CREATE SCHEMA AUTHORIZATION analyst CREATE TABLE days () CREATE TABLE versions (version text)`)
	testkit.FailOnError(t, err)

	for configured, want := range map[toolhistory.TableName]string{
		{}:                                 "analyst",
		{Name: "versions"}:                 "shop",
		{Schema: "shop", Name: "versions"}: "shop",
	} {
		var got string
		err := conn.QueryRow(t.Context(), "SELECT ("+OwnerSQL(configured)+")::regrole::text").Scan(&got)
		if err != nil || got != want {
			t.Errorf("owner with the history %q = %q, %v, want %q", configured, got, err, want)
		}
	}
}

func TestTablesOfSeveralRolesCountTogetherForTheOwnerOfTheDatabase(t *testing.T) {
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))
	_, err := conn.Exec(t.Context(), `BEGIN; CREATE ROLE analyst; CREATE ROLE shop; CREATE ROLE dbbot_restore;
		DO $$ BEGIN EXECUTE format('ALTER DATABASE %I OWNER TO shop', current_database()); END $$;
		CREATE SCHEMA AUTHORIZATION analyst CREATE TABLE days () CREATE TABLE weeks ();
		CREATE SCHEMA AUTHORIZATION shop CREATE TABLE orders ();
		CREATE SCHEMA AUTHORIZATION dbbot_restore CREATE TABLE items ();
		CREATE TABLE of_superuser ()`)
	testkit.FailOnError(t, err)

	var got string
	err = conn.QueryRow(t.Context(), "SELECT ("+OwnerSQL(toolhistory.TableName{})+")::regrole::text").Scan(&got)
	if err != nil || got != "shop" {
		t.Errorf("owner = %q, %v, want shop", got, err)
	}
}
