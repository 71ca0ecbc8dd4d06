package catalogue

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
)

func TestListReturnsBackupsOfDatabaseNewestFirst(t *testing.T) {
	s := openStore(t)
	c := New(s)
	first, third, second := addBackup(t, s, "orders", 1), addBackup(t, s, "orders", 3), addBackup(t, s, "orders", 2)
	other := addBackup(t, s, "orders-eu", 9)
	putFile(t, s, "notes.txt", "somebody's own")
	putFile(t, s, "orders/README/manifest.json", "{}")
	putFile(t, s, "users/"+string(first)+"/manifest.json", "{}") // in the wrong folder
	if got := listBackupIDs(t, c, "orders"); !slices.Equal(got, []backup.ID{third, second, first}) {
		t.Errorf("backups of orders = %q, want its three, newest first", got)
	}
	if got := listBackupIDs(t, c, ""); !slices.Equal(got, []backup.ID{other, third, second, first}) {
		t.Errorf("backups of all databases = %q, want all four, newest first", got)
	}
	if got := listBackupIDs(t, c, "users"); len(got) > 0 {
		t.Errorf("backups of users = %q, want none", got)
	}
}

func TestNewestVerifiedSkipsFailedBackups(t *testing.T) {
	s := openStore(t)
	c := New(s)
	if b, err := c.NewestVerified(t.Context(), "orders"); b != nil || err != nil {
		t.Fatalf("NewestVerified of an empty store = %v, %v; want nil", b, err)
	}
	one, two, three := addBackup(t, s, "orders", 1), addBackup(t, s, "orders", 2), addBackup(t, s, "orders", 3)
	newest := func() backup.ID {
		b, err := c.NewestVerified(t.Context(), "orders")
		if err != nil || b == nil {
			t.Fatalf("NewestVerified = %v, %v; want a backup", b, err)
		}
		return b.ID
	}
	recordVerification(t, c, one)
	if got := newest(); got != one {
		t.Errorf("newest verified = %s, want the only verified backup %s", got, one)
	}
	recordVerification(t, c, two)
	recordVerification(t, c, three, "orders has 4 rows and should have 5")
	if got := newest(); got != two {
		t.Errorf("newest verified = %s, want %s, because the third failed", got, two)
	}
	recordVerification(t, c, two, "cannot be read")
	if got := newest(); got != one {
		t.Errorf("newest verified = %s, want %s, because the second failed too", got, one)
	}
	if b, err := c.Get(t.Context(), three); err != nil || b.PassedVerification() || b.LastVerification.Method != backup.VerifyByRestoring {
		t.Errorf("verification = %+v, %v; want a failed restore", b.LastVerification, err)
	}
}

// List names damaged backups and still returns all others.
func TestCatalogueListReportsDamagedBackupsAndReturnsOthers(t *testing.T) {
	s := openStore(t)
	c := New(s)
	complete := addBackup(t, s, "orders", 0)
	later, cut, empty, array, renamed, noArchive, shrunk := addBackup(t, s, "orders", 1), addBackup(t, s, "orders", 2), addBackup(t, s, "orders", 3),
		addBackup(t, s, "orders", 4), addBackup(t, s, "orders", 5), addBackup(t, s, "orders", 6), addBackup(t, s, "orders", 7)
	noGlobals := addBackup(t, s, "orders", 8)
	putFile(t, s, later.FilePath(backup.ManifestFile), `{"Format": 7, "ID": {"as": "nobody knows"}}`)
	putFile(t, s, cut.FilePath(backup.ManifestFile), `{"Format": 1, "ID": "`)
	putFile(t, s, empty.FilePath(backup.ManifestFile), `{}`)
	putFile(t, s, array.FilePath(backup.ManifestFile), `[]`)
	putFile(t, s, renamed.FilePath(backup.ManifestFile), `{"Format": 1, "ID": "`+string(complete)+`", "Archive": {"Name": "archive.dump.zst", "Size": 7}}`)
	putFile(t, s, shrunk.FilePath("archive.dump.zst"), "arch")
	for _, name := range []string{noArchive.FilePath("archive.dump.zst"), noGlobals.FilePath("globals.sql.zst")} {
		if err := s.Delete(t.Context(), name); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 { // first from the store, then from the cache
		all, faults, err := c.List(t.Context(), "orders")
		if err != nil || len(all) != 1 || all[0].ID != complete || len(faults) != 8 {
			t.Fatalf("List = %d backups, faults %q, error %v; want 1 backup and 8 faults", len(all), faults, err)
		}
		for i, want := range map[int]string{
			0: string(later) + " is not a complete backup: " +
				"a newer version of dbbot wrote it (format 7, this version reads up to 2).",
			1: string(cut) + " is not a complete backup: it is damaged.",
			2: string(empty) + " is not a complete backup: it is damaged.",
			3: string(array) + " is not a complete backup: it is damaged.",
			4: "its manifest belongs to " + string(complete),
			5: "its file archive.dump.zst is missing",
			6: "its file archive.dump.zst has 4 bytes and should have 7",
			7: "its file globals.sql.zst is missing",
		} {
			if !strings.Contains(faults[i], want) {
				t.Errorf("fault %d = %q, want %q", i, faults[i], want)
			}
		}
	}
	if _, err := c.Get(t.Context(), cut); err == nil || !strings.Contains(err.Error(), "it is damaged") {
		t.Errorf("Get of a damaged backup = %v, want an error that says so", err)
	}
	if err := c.Delete(t.Context(), cut); err != nil {
		t.Errorf("Delete of a damaged backup = %v, want no error", err)
	}
}

func TestDamagedVerificationOrKeepFileIsReportedButBackupStays(t *testing.T) {
	s := openStore(t)
	c := New(s)
	one, two := addBackup(t, s, "orders", 1), addBackup(t, s, "orders", 2)
	putFile(t, s, one.FilePath(backup.VerificationFile), `{"At": `)
	putFile(t, s, two.FilePath(backup.KeepReasonFile), `nonsense`)
	all, faults, err := c.List(t.Context(), "orders")
	if err != nil || len(all) != 2 || len(faults) != 2 || !strings.Contains(faults[0], backup.VerificationFile) {
		t.Fatalf("List = %d backups, faults %q, error %v; want 2 backups and 2 faults", len(all), faults, err)
	}
	if all[1].LastVerification != nil || all[0].KeepReason == nil {
		t.Errorf("verification = %+v, keep reason = %+v; want no verification and a keep reason",
			all[1].LastVerification, all[0].KeepReason)
	}
	recordVerification(t, c, two)
	recordVerification(t, c, addBackup(t, s, "orders", 3))
	if err := c.Delete(t.Context(), two); !errors.Is(err, errDeletionRefused) {
		t.Errorf("Delete of a kept backup = %v, want a refusal", err)
	}
}

func TestUnknownBackupIDReturnsErrMissing(t *testing.T) {
	c := New(openStore(t))
	for _, id := range []backup.ID{"", "orders", "orders-20261101-030000-0001", "../../etc-20261101-030000-0001"} {
		_, get := c.Get(t.Context(), id)
		_, hold := c.AcquireReadLease(t.Context(), id, "ana")
		for _, err := range []error{get, hold, c.Delete(t.Context(), id), c.Keep(t.Context(), id, backup.KeepReason{}), c.StopKeeping(t.Context(), id), c.RecordVerificationUnlessWeaker(t.Context(), id, backup.Verification{})} {
			if !errors.Is(err, backup.ErrMissing) {
				t.Errorf("%q: error = %v, want ErrMissing", id, err)
			}
		}
	}
	if remaining := listFileNames(t, c.store); len(remaining) > 0 {
		t.Errorf("files = %q, want none", remaining)
	}
}

// The catalogue reads only objects that have changed.
func TestListingBackupsRereadsOnlyChangedStoreObjects(t *testing.T) {
	s := newCrashingStore(openStore(t), math.MaxInt64)
	c := New(s)
	id := addBackup(t, s, "orders", 1)
	addBackup(t, s, "orders", 2)
	reads := func() int64 {
		s.reads.Store(0)
		listBackupIDs(t, c, "orders")
		return s.reads.Load()
	}
	if first, second := reads(), reads(); first != 2 || second != 0 {
		t.Errorf("reads = %d, then %d; want 2, then 0", first, second)
	}
	recordVerification(t, c, id)
	if n := reads(); n != 1 {
		t.Errorf("reads after one new object = %d, want 1", n)
	}
	if err := s.Store.Delete(t.Context(), id.FilePath(backup.ManifestFile)); err != nil {
		t.Fatal(err)
	}
	listBackupIDs(t, c, "orders")
	if len(c.cache) != 2 { // the manifest of the other backup, and the verification of this one
		t.Errorf("cached objects = %d, want 2", len(c.cache))
	}
}

// A less thorough verification replaces a more thorough one only if it finds a problem.
func TestWeakerVerificationReplacesStrongerOnlyIfItFailed(t *testing.T) {
	s := openStore(t)
	c := New(s)
	id := addBackup(t, s, "orders", 0)
	for _, tt := range []struct {
		method   backup.VerifyMethod
		problems []string
		want     backup.VerifyMethod
	}{
		{backup.VerifyByChecksum, nil, backup.VerifyByChecksum},
		{backup.VerifyByRestoring, nil, backup.VerifyByRestoring},
		{backup.VerifyByReading, nil, backup.VerifyByRestoring},
		{backup.VerifyByChecksum, nil, backup.VerifyByRestoring},
		{backup.VerifyByChecksum, []string{"It is cut."}, backup.VerifyByChecksum},
		{backup.VerifyByReading, nil, backup.VerifyByReading},
	} {
		if err := c.RecordVerificationUnlessWeaker(t.Context(), id, backup.Verification{At: firstBackupTime, Method: tt.method, Problems: tt.problems}); err != nil {
			t.Fatal(err)
		}
		b, err := c.Get(t.Context(), id)
		if err != nil || b.LastVerification.Method != tt.want || b.PassedVerification() != (len(tt.problems) == 0) {
			t.Errorf("after %s with problems %q: verification = %+v, %v; want method %s",
				tt.method, tt.problems, b.LastVerification, err, tt.want)
		}
	}
}
