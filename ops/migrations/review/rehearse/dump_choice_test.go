package rehearse

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// installFakeDumps puts programs on the PATH that only print their version.
func installFakeDumps(t *testing.T, majors ...int) {
	t.Helper()
	var dirs []string
	for _, major := range majors {
		dir := t.TempDir()
		script := fmt.Appendf(nil, "#!/bin/sh\necho 'pg_dump (PostgreSQL) %d.1'\n", major)
		for _, name := range []string{"pg_dump", "pg_dumpall", "pg_restore"} {
			testkit.FailOnError(t, os.WriteFile(filepath.Join(dir, name), script, 0o700))
		}
		dirs = append(dirs, dir)
	}
	t.Setenv("PATH", strings.Join(append(dirs, os.Getenv("PATH")), string(filepath.ListSeparator)))
}

func TestSchemaIsDumpedWithTheFewestRoundTripsInFormThatServerAccepts(t *testing.T) {
	url := clustertest.NewDatabase(t)
	live := openLive(t, Options{Alias: "orders", URL: ops.Secret(url)})
	defer live.Close()
	installFakeDumps(t, 15, 16, 17, 18, 19)

	const partitions = `CREATE TABLE logs (id int PRIMARY KEY) PARTITION BY LIST (id);
		CREATE TABLE other_logs PARTITION OF logs DEFAULT`
	for _, tt := range []struct {
		addedSQL         string
		wantDumpByServer map[int]int
	}{
		{partitions, map[int]int{15: 18, 17: 18, 18: 18, 19: 19}},
		{"CREATE TABLE a (); CREATE TABLE b () INHERITS (a)", map[int]int{15: 16, 17: 17, 18: 18, 19: 19}},
	} {
		clustertest.Exec(t, url, tt.addedSQL)
		database, err := readRealDatabase(t.Context(), live)
		testkit.FailOnError(t, err)

		for server, want := range tt.wantDumpByServer {
			database.version = server * 10000
			if programs, err := database.findQuickestDump(); err != nil || programs.Major != want {
				t.Errorf("server %d after %s: got %d and %v, want %d", server, tt.addedSQL, programs.Major, err, want)
			}
		}
	}
}

func TestDumpThatCannotFinishInTimeIsNotAwaited(t *testing.T) {
	testkit.SkipIfShort(t)
	if programs, _ := clients.FindProgramsOrNewer(firstDumpWithBatchedLocks); programs.Major >= 18 {
		t.Skip("this pg_dump reads all sequences at once")
	}
	const sequences = 1000
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE a (); CREATE TABLE b () INHERITS (a)", fmt.Sprintf(
		"DO $$ BEGIN FOR n IN 1..%d LOOP EXECUTE 'CREATE SEQUENCE s' || n; END LOOP; END $$", sequences))
	o := sameServerOptions(t, url)
	network := clustertest.NewNetwork(t, url, 0)
	o.URL = ops.Secret(network.URL)

	rehearse := func() Observation {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Second)
		defer cancel()
		return newTestRehearser(t).Rehearse(ctx, o, openLive(t, o), parseSteps("ALTER TABLE a ADD note text"))
	}
	if near := rehearse(); !near.allStepsPassed() || near.Comparison == nil {
		t.Errorf("got %+v, want a complete rehearsal of a near database", near)
	}

	network.SetRoundTripTime(200 * time.Millisecond)
	earlierRoundTrips := network.RoundTrips()
	distant := rehearse()
	roundTrips := network.RoundTrips() - earlierRoundTrips
	if !strings.Contains(distant.stopText(), "Install pg_dump 18") || roundTrips > sequences/2 {
		t.Errorf("got %+v after %d round trips, want an early stop with advice", distant, roundTrips)
	}
}
