package ownership

import (
	"os"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

func TestQueriesSelectObjectsByTheirOwners(t *testing.T) {
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))
	const objectsSQL = `BEGIN; CREATE ROLE supabase_realtime_admin; CREATE ROLE pgbouncer; CREATE ROLE supabase_fan;
		ALTER SCHEMA public OWNER TO supabase_realtime_admin;
		CREATE TABLE orders (); CREATE TABLE _prisma_migrations (); CREATE TABLE dbbot_migrations (); CREATE VIEW totals AS SELECT 1;
		CREATE TABLE from_dashboard (); ALTER TABLE from_dashboard OWNER TO supabase_realtime_admin;
		CREATE SCHEMA storage AUTHORIZATION supabase_fan CREATE TABLE shelves ();
		CREATE SCHEMA pgbouncer AUTHORIZATION pgbouncer; CREATE TABLE pgbouncer.users ();
		CREATE SCHEMA realtime CREATE TABLE messages (); ALTER TABLE realtime.messages OWNER TO supabase_realtime_admin;
		CREATE SCHEMA dbbot CREATE TABLE requests (); CREATE SCHEMA supabase_migrations CREATE TABLE seed_files ();
		CREATE TABLE reference_systems (); ALTER EXTENSION plpgsql ADD TABLE reference_systems;
		CREATE SCHEMA queues CREATE TABLE mails (); ALTER EXTENSION plpgsql ADD SCHEMA queues; SET search_path = ''`
	if _, err := conn.Exec(t.Context(), objectsSQL); err != nil {
		t.Fatal(err)
	}

	for _, tt := range []struct{ query, kind, want string }{
		{SchemasSQL, "regnamespace", "public queues realtime storage"},
		{RelationsSQL, "regclass", "public._prisma_migrations public.from_dashboard public.orders public.totals storage.shelves"},
	} {
		var got string
		names := `SELECT string_agg(name, ' ' ORDER BY name COLLATE "C") FROM (SELECT oid::` + tt.kind + "::text FROM (" + tt.query + ") o) n (name)"
		if err := conn.QueryRow(t.Context(), names).Scan(&got); err != nil || got != tt.want {
			t.Errorf("selected = %q, %v, want %q", got, err, tt.want)
		}
	}
}

func TestObjectsOfBackupAreClassifiedByTheirOwners(t *testing.T) {
	for _, tt := range []struct {
		schema, schemaOwner, owner string
		want                       bool
	}{
		{"public", "cloud_admin", "cloud_admin", true},
		{"auth", "shop", "shop", true},
		{"auth", "supabase_admin", "postgres", false},
		{"extensions", "postgres", "supabase_admin", false},
		{"", "", "supabase_admin", false},
		{"", "", "postgres", true},
		{"dbbot", "shop", "shop", false},
		{"dbbot_reports", "shop", "shop", true},
	} {
		if got := IsApplicationObject(tt.schema, tt.schemaOwner, tt.owner); got != tt.want {
			t.Errorf("IsApplicationObject(%+v) = %t", tt, got)
		}
	}
}
