package service

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

const temporaryServerName = "a temporary server"

func newMachine(t *testing.T) *scratchserver.Machine {
	t.Helper()
	machine := scratchserver.NewMachine(true)
	t.Cleanup(func() { testkit.FailOnError(t, machine.Close()) })
	return machine
}

// takeAndVerifyOn fails the test if the backup counts as damaged.
func takeAndVerifyOn(t *testing.T, machine *scratchserver.Machine, d Database) backup.Verification {
	t.Helper()
	s := New(nil, d)
	s.Machine = machine
	defer func() { testkit.FailOnError(t, s.Close()) }()

	taken, err := s.TakeAndVerify(t.Context(), d.Name, Origin{}, ignoreProgress)
	testkit.FailOnError(t, err)
	return *taken.LastVerification
}

// newShopWithRestoreRole returns a database whose restore role cannot see the server's disk.
func newShopWithRestoreRole(t *testing.T, rights string) Database {
	t.Helper()
	d := newShopDatabase(t)
	_, url := clustertest.NewRole(t, d.LiveURL.Reveal(), "restorer", rights)
	d.RestoreURL = ops.Secret(url)
	return d
}

func TestVerificationSendsNothingToLiveServerAndNeedsNoCreateDB(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newShopWithRestoreRole(t, "NOCREATEDB")
	reader, _ := clustertest.NewRole(t, d.LiveURL.Reveal(), "reader", "")
	clustertest.Exec(t, d.LiveURL.Reveal(), "CREATE EXTENSION citext", "CREATE EXTENSION pg_stat_statements",
		"CREATE TABLE people AS SELECT 'Ana'::citext AS name", "ALTER TABLE people ENABLE ROW LEVEL SECURITY",
		"CREATE POLICY own ON people TO "+reader+" USING (true)")
	network := clustertest.NewNetwork(t, d.RestoreURL.Reveal(), 0)
	d.RestoreURL = ops.Secret(network.URLThrough(d.RestoreURL.Reveal()))

	v := takeAndVerifyOn(t, newMachine(t), d)

	if v.Method != backup.VerifyByRestoring || v.Server != temporaryServerName || len(v.IncompleteObjects) > 0 {
		t.Errorf("verification = %+v, want a complete restore on a temporary server", v)
	}
	if notes := strings.Join(v.Notes, " "); strings.Contains(notes, "policy") || network.Connections() > 0 {
		t.Errorf("notes = %q with %d connections, want the policy restored, and none", notes, network.Connections())
	}
}

func TestLiveServerVerifiesOnlyWithKnownRoom(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		rights     string
		diskBytes  int64
		wantReason string
	}{
		"unknown disk":      {"CREATEDB", 0, "Set disk_size"},
		"large disk":        {"CREATEDB", 1 << 40, ""},
		"disk that is full": {"CREATEDB", 20 << 20, "0 bytes left"},
		"no right":          {"NOCREATEDB", 1 << 40, "cannot create databases"},
	} {
		d := newShopWithRestoreRole(t, tt.rights)
		d.DiskBytes = tt.diskBytes

		v := takeAndVerifyOn(t, nil, d)

		isRead := v.Method == backup.VerifyByReading
		namesSetting := strings.Contains(v.NotRestoredReason, "temporary_server is false")
		hasReason := strings.Contains(v.NotRestoredReason, tt.wantReason)
		if isRead != (tt.wantReason != "") || isRead != namesSetting || !hasReason {
			t.Errorf("%s: verification = %+v, want the reason %q", name, v, tt.wantReason)
		}
	}
}

func TestOnlyAnotherServerCountsAsSeparate(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newShopDatabase(t)
	live := d.LiveURL.Reveal()
	alias := clustertest.NewNetwork(t, live, 0).URLThrough(live)

	for url, want := range map[string]bool{alias: false, clustertest.Start(t, nil).URL("postgres"): true} {
		d.RestoreURL, d.HasOtherRestoreAddress = ops.Secret(url), true
		if got := New(nil, d).hasSeparateServer(t.Context(), d.Name, backup.Manifest{}); got != want {
			t.Errorf("separate = %v, want %v", got, want)
		}
	}
}

func TestFailureOfTemporaryServerIsNoDamage(t *testing.T) {
	testkit.SkipIfShort(t)
	testkit.SkipUnlessLinux(t, "limiting a server's memory")
	t.Parallel()
	machine := newMachine(t)
	const endSessions = `PERFORM pg_terminate_backend(pid) FROM pg_stat_activity
		WHERE usename = current_user ORDER BY pid = pg_backend_pid()`

	for _, tt := range []struct {
		sql, wantReason string
		diskBytes       int64
		wantMethod      backup.VerifyMethod
	}{
		{"PERFORM repeat('x', 600000000 + n)", "out of memory", 0, backup.VerifyByReading},
		{endSessions, "It has crashed", 1 << 40, backup.VerifyByRestoring},
	} {
		d := newShopWithRestoreRole(t, "CREATEDB")
		d.DiskBytes = tt.diskBytes
		clustertest.Exec(t, d.LiveURL.Reveal(), `
			CREATE FUNCTION fail(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$
			BEGIN IF current_user = '`+temporaryLogin+`' THEN `+tt.sql+`; END IF;
			RETURN n; END $$`, "ALTER TABLE orders ADD CHECK (fail(id) > 0)")

		v := takeAndVerifyOn(t, machine, d)

		if v.Method != tt.wantMethod || !strings.Contains(strings.Join(v.Notes, " "), tt.wantReason) {
			t.Errorf("verification = %+v, want the method %s with the note %q", v, tt.wantMethod, tt.wantReason)
		}
	}
}

func TestRefusedRowsFailVerificationAlthoughAnExtensionIsMissing(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newShopWithRestoreRole(t, "CREATEDB")
	clustertest.Exec(t, d.LiveURL.Reveal(), "CREATE EXTENSION dblink",
		"CREATE TABLE watched (name regclass)", "CREATE TABLE notes (body text)",
		"INSERT INTO watched SELECT reltoastrelid FROM pg_class WHERE relname = 'notes'")
	s := New(nil, d)
	s.Machine = newMachine(t)
	defer func() { testkit.FailOnError(t, s.Close()) }()

	taken, err := s.TakeAndVerify(t.Context(), d.Name, Origin{}, ignoreProgress)

	if !taken.FailedVerification() || !strings.Contains(err.Error(), "public.watched are missing") {
		t.Errorf("verification = %+v, %v; want a failure for the rows of watched", taken.LastVerification, err)
	}
}

func TestObjectForSuperusersDiffersOnlyIfRestoresLackIt(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	machine := newMachine(t)
	d := newShopWithRestoreRole(t, "CREATEDB")
	clustertest.Exec(t, d.LiveURL.Reveal(),
		"CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END'",
		"CREATE EVENT TRIGGER note ON sql_drop EXECUTE FUNCTION note()")

	for url, wantCount := range map[ops.Secret]int{d.RestoreURL: 1, d.LiveURL: 0} {
		d.RestoreURL = url
		v := takeAndVerifyOn(t, machine, d)

		isUntested := strings.Contains(strings.Join(v.Notes, " "), "Not tested")
		if v.Server != temporaryServerName || len(v.IncompleteObjects) != wantCount || isUntested != (wantCount == 0) {
			t.Errorf("verification = %+v, want %d objects that differ, else a note", v, wantCount)
		}
	}
}

func TestBackupsOfProvidersAreVerifiedOnTemporaryServer(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	machine := newMachine(t)

	for _, server := range []hosted.Server{hosted.StartSupabase(t), hosted.StartNeon(t)} {
		v := takeAndVerifyOn(t, machine, newHostedService(t, server).databases["shop"])

		if v.Method != backup.VerifyByRestoring || v.Server != temporaryServerName || len(v.IncompleteObjects) > 0 {
			t.Errorf("verification = %+v, want a restore on a temporary server in which no object differs", v)
		}
	}
}

func TestOnlyExtensionsThatRowsMayNeedRequireAnotherServer(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	machine := newMachine(t)

	for sql, isTemporary := range map[string]bool{
		"CREATE EXTENSION dblink; CREATE VIEW links AS SELECT dblink_get_connections()": true,
		"CREATE EXTENSION earthdistance CASCADE; CREATE TABLE places (at earth)":        true,
		"CREATE EXTENSION xml2; CREATE VIEW valid AS SELECT xml_valid('')":              false,
	} {
		d := newShopDatabase(t)
		clustertest.Exec(t, d.LiveURL.Reveal(), sql)

		v := takeAndVerifyOn(t, machine, d)

		isComplete := v.Method == backup.VerifyByRestoring && len(v.IncompleteObjects) == 0
		if !isComplete || (v.Server == temporaryServerName) != isTemporary {
			t.Errorf("%s: verification = %+v, want a restore without differences; temporary: %v", sql, v, isTemporary)
		}
	}
}

func TestVerificationNamesWhatItHasNotTestedAndWhatARestoreWouldLack(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	machine := newMachine(t)

	for _, tt := range []struct{ sql, wantUntested, wantWarning string }{
		{"CREATE EXTENSION citext; CREATE TABLE people (name citext)", "", ""},
		{"CREATE EXTENSION earthdistance CASCADE; CREATE TABLE places (at earth)", "", "extension earthdistance"},
		{"CREATE EXTENSION xml2; CREATE VIEW valid AS SELECT xml_valid('')", "view public.valid", "extension xml2"},
		{"CREATE EXTENSION postgres_fdw", "extension postgres_fdw", "extension postgres_fdw"},
	} {
		d := newShopWithRestoreRole(t, "CREATEDB")
		clustertest.Exec(t, d.LiveURL.Reveal(), tt.sql)

		v := takeAndVerifyOn(t, machine, d)

		has := func(got, want string) bool { return strings.Contains(got, want) && (got == "") == (want == "") }
		namesBoth := has(strings.Join(v.Untested, ", "), tt.wantUntested) && has(v.RestoreWarning, tt.wantWarning)
		if v.Method != backup.VerifyByRestoring || !namesBoth {
			t.Errorf("%+v: verification = %+v", tt, v)
		}
	}
}
