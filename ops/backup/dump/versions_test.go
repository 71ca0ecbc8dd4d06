package dump

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// listOtherServerVersions returns the servers of other versions. DBBOT_OTHER_POSTGRES lists the folders with their programs, separated
// by colons.
func listOtherServerVersions(t *testing.T) (all []privateserver.Binaries) {
	t.Helper()
	for _, dir := range filepath.SplitList(os.Getenv("DBBOT_OTHER_POSTGRES")) {
		found := regexp.MustCompile(`/(\d+)/bin$`).FindStringSubmatch(dir)
		if found == nil {
			t.Fatalf("DBBOT_OTHER_POSTGRES has %s, want a path like …/17/bin", dir)
		}
		major, _ := strconv.Atoi(found[1])
		all = append(all, privateserver.Binaries{Dir: dir, Major: major})
	}
	if len(all) == 0 {
		t.Skip("DBBOT_OTHER_POSTGRES names no other version of PostgreSQL")
	}
	return all
}

func TestBackupOfOtherPostgresVersionsCanBeRestored(t *testing.T) {
	testkit.SkipIfShort(t)
	for _, binaries := range listOtherServerVersions(t) {
		server, err := privateserver.StartTemporary(t.Context(), privateserver.Options{Binaries: binaries})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = server.StopAndRemoveIfTemporary() })
		t.Setenv("PATH", binaries.Dir+":"+os.Getenv("PATH"))
		url, back := server.URL("postgres"), server.URL("back")
		clustertest.Exec(t, url, append(slices.Clone(shopSQL), largeTableSQL, "CREATE DATABASE back")...)
		for _, parallel := range []int{1, 2} {
			t.Run(strconv.Itoa(binaries.Major)+strings.Repeat(" parallel", parallel-1), func(t *testing.T) {
				w := newFixture(t, url)
				w.ParallelSessions = parallel
				m := w.takeBackup(t)
				w.expectNoSessions(t)
				if m.Server.Major != binaries.Major || m.Archive.Name != "archive.dump.zst.age" || m.Archive.UncompressedSize < 1<<20 {
					t.Errorf("archive = %+v, want the same format for all versions", m.Archive)
				}
				clustertest.Exec(t, url, "DROP DATABASE back", "CREATE DATABASE back")
				w.restoreInto(t, m, back)
				expectEqualHashes(t, m, back)
				tables := []string{"orders", "empty", "bare", `"Odd ""one"""."a.b c"`, "parts", "large", "pg_largeobject"}
				if got, want := digestTables(t, back, tables...), digestTables(t, url, tables...); !slices.Equal(got, want) {
					t.Errorf("restored rows = %v, want %v", got, want)
				}
			})
		}
		t.Run(strconv.Itoa(binaries.Major)+" omits rows", func(t *testing.T) {
			w := newFixture(t, url)
			p, err := clients.FindProgramsOrNewer(binaries.Major)
			if err != nil {
				t.Fatal(err)
			}
			w.replaceProgramIn(t, p, "pg_dump", `exec "$REAL" "$@" --exclude-table-data=orders`)
			w.expectBackupFails(t, t.Context(), "no data of table public.orders")
		})
	}
}

// If the client programs for a server's version are not installed, the error says so.
func TestBackupPreflightReportsMissingProgramsForServerVersion(t *testing.T) {
	binaries := listOtherServerVersions(t)[0]
	server, err := privateserver.StartTemporary(t.Context(), privateserver.Options{Binaries: binaries})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.StopAndRemoveIfTemporary() })
	w := newFixture(t, server.URL("postgres"))
	_, err = Preflight(t.Context(), w.Options)
	if userErr, ok := errors.AsType[*ops.Error](err); !ok || !strings.Contains(userErr.Message, "PostgreSQL "+strconv.Itoa(binaries.Major)+"'s pg_dump and pg_restore are not installed here, only those of 15") {
		t.Errorf("error = %v, want that the programs of this version are not installed", err)
	}
}
