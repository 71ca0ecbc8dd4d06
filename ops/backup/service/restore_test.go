package service

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/catalogue"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// takeBackup returns a service for the database, and the id of its first backup.
func takeBackup(t *testing.T, d Database) (*Service, backup.ID) {
	t.Helper()
	s := New(nil, d)
	t.Cleanup(func() { _ = s.Close() })

	manifest, err := s.TakeBackup(t.Context(), d.Name, Origin{}, ignoreProgress)
	if err != nil {
		t.Fatal(err)
	}
	return s, manifest.ID
}

func TestInspectionCopyDoesNotBelongToDatabaseWithShorterName(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	production := newShopDatabase(t)
	production.Name = "billing"
	staging := production
	staging.Name = "billing-staging"
	s, id := takeBackup(t, staging)

	copied := Destination{Name: "billing_staging_copy", DropAt: time.Now().Add(time.Hour)}
	if _, err := s.Restore(t.Context(), staging.Name, id, copied, Origin{}, ignoreProgress); err != nil {
		t.Fatal(err)
	}

	both := New(nil, production, staging)
	defer both.Close()
	for database, want := range map[string]int{production.Name: 0, staging.Name: 1} {
		if copies, err := both.ListInspectionCopies(t.Context(), database); err != nil || len(copies) != want {
			t.Errorf("copies of %s = %+v, %v; want %d", database, copies, err, want)
		}
	}
	if err := s.DropRetainedDatabase(t.Context(), staging.Name, copied.Name); err != nil {
		t.Error(err)
	}
}

// cancellingStore cancels after it has listed a lease, which is the last step of acquiring it.
type cancellingStore struct {
	backup.Store
	cancel context.CancelFunc
}

func (c cancellingStore) List(ctx context.Context, prefix string) ([]backup.Object, error) {
	objects, err := c.Store.List(ctx, prefix)
	if _, hasLease := ops.Find(objects, func(o backup.Object) bool { return strings.Contains(o.Name, "/hold-") }); hasLease {
		c.cancel()
	}
	return objects, err
}

func TestVerificationThatIsCancelledRightAfterItsLeaseEndsAndReleasesIt(t *testing.T) {
	t.Parallel()
	d := newShopDatabase(t)
	s, id := takeBackup(t, d)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	store := cancellingStore{s.stores[d.StoreURL].store, cancel}
	s.stores[d.StoreURL] = storeCatalogue{store, catalogue.New(store)}

	_, err := s.VerifyAndRecord(ctx, d.Name, id, backup.VerifyByChecksum, Origin{}, ignoreProgress)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("error = %v, want the cancellation", err)
	}
	if b, err := s.Get(t.Context(), d.Name, id); err != nil || len(b.Leases) > 0 || b.LastVerification != nil {
		t.Errorf("leases = %v, verification = %v, error = %v; want none", b.Leases, b.LastVerification, err)
	}
}

func TestLongNameOfReplacedDatabaseIsCutBetweenCharacters(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newShopDatabase(t)
	s, id := takeBackup(t, d)

	live := "x" + strings.Repeat("ü", 30)
	clustertest.Exec(t, d.LiveURL.Reveal(), "CREATE DATABASE "+connect.QuoteIdent(live))
	defer clustertest.Exec(t, d.LiveURL.Reveal(), "DROP DATABASE "+connect.QuoteIdent(live)+" WITH (FORCE)")

	preview, err := s.PreviewRestore(t.Context(), d.Name, id, Destination{Name: live, ReplacesLive: true})
	if err != nil {
		t.Fatal(err)
	}
	if got, want := preview.ReplacedDatabase.RetainedName, "x"+strings.Repeat("ü", 21)+"_before_"; !strings.HasPrefix(got, want) {
		t.Errorf("name = %q, want it to begin with %q", got, want)
	}
}

func TestDroppedDatabaseIsNamedAndCanBeRestoredUnderItsName(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newShopDatabase(t)
	s, id := takeBackup(t, d)
	name := clustertest.QueryText(t, d.LiveURL.Reveal(), "SELECT current_database()::text")
	clustertest.Exec(t, strings.Replace(d.LiveURL.Reveal(), "/"+name, "/postgres", 1),
		"DROP DATABASE "+name+" WITH (FORCE)")

	_, err := s.PreviewRestore(t.Context(), d.Name, id, Destination{ReplacesLive: true})
	missing, isMissing := errors.AsType[*MissingDatabaseError](err)
	if !isMissing || missing.Name != name || errors.Is(err, ops.ErrUnavailable) {
		t.Fatalf("preview = %v, want that %s does not exist", err, name)
	}

	_, err = s.Restore(t.Context(), d.Name, id, Destination{Name: missing.Name}, Origin{}, ignoreProgress)
	testkit.FailOnError(t, err)
	testkit.FailOnError(t, s.CheckLiveReplaceable(t.Context(), d.Name))
}
