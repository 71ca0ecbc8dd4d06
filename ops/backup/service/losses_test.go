package service

import (
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// lossFixture is a database whose rules keep only the last backup.
type lossFixture struct {
	*Service
	t        *testing.T
	database Database
}

func newLossFixture(t *testing.T) lossFixture {
	testkit.SkipIfShort(t)
	t.Parallel()

	database := newShopDatabase(t)
	database.VerifyPolicy = "never"
	f := lossFixture{Service: New(nil, database), t: t, database: database}
	t.Cleanup(func() { testkit.FailOnError(t, f.Close()) })
	return f
}

func (l lossFixture) backUpAfter(statements ...string) backup.ID {
	l.t.Helper()
	for _, statement := range statements {
		clustertest.Exec(l.t, l.database.LiveURL.Reveal(), statement)
	}

	id, err := takeVerifiedID(l.t.Context(), l.Service, l.database.Name, Origin{By: "schedule"})
	testkit.FailOnError(l.t, err)
	_, _, err = l.Prune(l.t.Context(), l.database.Name, nil)
	testkit.FailOnError(l.t, err)
	return id
}

// expectState takes "deleted", "not kept", "kept", "35 days", or the description of an open loss.
func (l lossFixture) expectState(id backup.ID, want string) {
	l.t.Helper()

	b, err := l.Get(l.t.Context(), l.database.Name, id)
	got := "35 days"
	switch {
	case errors.Is(err, backup.ErrMissing):
		got = "deleted"
	case err != nil:
		l.t.Fatal(err)
	case b.KeepReason == nil:
		got = "not kept"
	case b.IsKeptForLoss():
		got = strings.TrimPrefix(b.DescribeLoss(), "the table ")
	case b.IsKeptWithoutLimit():
		got = "kept"
	case b.KeepReason.Until.Sub(b.KeepReason.At) != backup.EndedLossTTL:
		got = "until " + b.KeepReason.Until.String()
	}

	if got != want {
		l.t.Fatalf("the backup is in the state %q, want %q", got, want)
	}
}

func (l lossFixture) answer(newest backup.ID, table loss.TableName, answer loss.Answer) {
	l.t.Helper()
	answer.By = "U0LEE"
	answer.NewestBackup = string(newest)
	answer.Tables = []loss.TableName{table}

	_, err := l.UpdateLosses(l.t.Context(), l.database.Name, func(record *loss.Record) { record.Accept(answer) })
	testkit.FailOnError(l.t, err)
}

const lostOrders = "orders went from 20 rows to 0"

func TestNewRowsDoNotEndALossButARestoreDoes(t *testing.T) {
	f := newLossFixture(t)
	full := f.backUpAfter()
	f.backUpAfter("TRUNCATE orders")
	f.backUpAfter("INSERT INTO orders SELECT generate_series(21, 60)")
	f.expectState(full, lostOrders)

	live := Destination{ReplacesLive: true}
	_, err := f.Restore(t.Context(), "orders", full, live, Origin{Request: 7}, ignoreProgress)
	testkit.FailOnError(t, err)
	f.backUpAfter()
	f.expectState(full, "35 days")

	expired := backup.KeepReason{By: "restore", Until: time.Now().Add(-time.Minute)}
	testkit.FailOnError(t, f.Keep(t.Context(), "orders", full, expired))
	f.backUpAfter()
	f.expectState(full, "deleted")
}

func TestReleasedBackupIsNotKeptForTheSameLossAgain(t *testing.T) {
	f := newLossFixture(t)
	full := f.backUpAfter()
	f.backUpAfter("TRUNCATE orders")

	testkit.FailOnError(t, f.StopKeeping(t.Context(), "orders", full))
	_, _, err := f.Prune(t.Context(), "orders", nil)
	testkit.FailOnError(t, err)
	f.expectState(full, "deleted")
}

func TestBackupFromBeforeAnApprovedDeletionStaysUntilItIsReleased(t *testing.T) {
	f := newLossFixture(t)
	full := f.backUpAfter()
	deletion := loss.Change{At: time.Now(), Counted: ops.RowBalance{Deleted: map[string]int64{"public.orders": 20}}}
	f.backUpAfter("DELETE FROM orders")

	_, err := f.UpdateLosses(t.Context(), "orders", func(r *loss.Record) { r.ApplyChanges(loss.Changes{deletion}) })
	testkit.FailOnError(t, err)
	f.backUpAfter()
	f.expectState(full, "35 days")

	testkit.FailOnError(t, f.StopKeeping(t.Context(), "orders", full))
	f.backUpAfter()
	f.expectState(full, "deleted")
}

func TestAnswerEndsOnlyTheLossesOfItsAlarm(t *testing.T) {
	f := newLossFixture(t)
	first := f.backUpAfter("CREATE TABLE notes AS SELECT 1 AS id", "CREATE TABLE tags AS SELECT 1 AS id")
	second := f.backUpAfter("DROP TABLE notes")
	f.backUpAfter("DROP TABLE tags")

	f.answer(second, "public.notes", loss.Answer{})
	f.expectState(first, "kept")
	f.expectState(second, "tags disappeared")
}

func TestPartitionedTableShrinksRegularlyUntilThatIsTakenBack(t *testing.T) {
	const (
		fill  = "INSERT INTO events SELECT generate_series(1, 900)"
		purge = "DELETE FROM events WHERE id > 300"
	)
	f := newLossFixture(t)
	full := f.backUpAfter(
		"CREATE TABLE events (id int) PARTITION BY RANGE (id)",
		"CREATE TABLE oldest PARTITION OF events FOR VALUES FROM (-99) TO (1)",
		"CREATE TABLE others PARTITION OF events DEFAULT",
		"INSERT INTO events SELECT generate_series(-99, 0)", fill)
	second := f.backUpAfter("DROP TABLE oldest")
	f.expectState(full, "deleted")

	newest := f.backUpAfter(purge)
	f.expectState(second, "events went from 900 rows to 300")
	f.answer(newest, "public.events", loss.Answer{IsRegular: true, MayRelease: true})
	f.expectState(second, "35 days")

	refilled := f.backUpAfter(fill)
	f.backUpAfter(purge)
	f.expectState(refilled, "deleted")

	watch := func(expected *backup.ExpectedChanges) { expected.RemoveShrinking("public.events") }
	testkit.FailOnError(t, f.UpdateExpectedChanges(t.Context(), "orders", watch))
	refilled = f.backUpAfter(fill)
	f.backUpAfter(purge)
	f.expectState(refilled, "events went from 1,500 rows to 900")
}

func TestLossOfAnOlderVersionEndsWithARestoreOfItsTables(t *testing.T) {
	f := newLossFixture(t)
	full := f.backUpAfter()
	f.backUpAfter("TRUNCATE orders")
	older := backup.KeepReason{At: time.Now(), By: ops.DbbotUser, Why: "newer backups lack public.orders"}
	testkit.FailOnError(t, f.Keep(t.Context(), "orders", full, older))

	isOrders := func(_ loss.Backup, table loss.LostTable) bool { return table.Name == "public.orders" }
	_, err := f.UpdateLosses(t.Context(), "orders", func(record *loss.Record) { record.EndRestored(isOrders) })
	testkit.FailOnError(t, err)
	f.expectState(full, "35 days")
}

func TestRestoreAtTheProviderEndsALossOnlyIfItsRowsAreBack(t *testing.T) {
	f := newLossFixture(t)
	full := f.backUpAfter()
	beforeLoss := time.Now()
	f.backUpAfter("TRUNCATE orders")

	testkit.FailOnError(t, f.RecordRestore(t.Context(), "orders", beforeLoss))
	f.expectState(full, lostOrders)

	clustertest.Exec(t, f.database.LiveURL.Reveal(), "INSERT INTO orders SELECT generate_series(1, 20)")
	testkit.FailOnError(t, f.RecordRestore(t.Context(), "orders", time.Now()))
	f.expectState(full, lostOrders)

	testkit.FailOnError(t, f.RecordRestore(t.Context(), "orders", beforeLoss))
	f.expectState(full, "35 days")
}

func TestRestoreReportsThatItCannotCountTheRowsOfALoss(t *testing.T) {
	f := newLossFixture(t)
	full := f.backUpAfter()
	beforeLoss := time.Now()
	f.backUpAfter("TRUNCATE orders")

	_, err := clustertest.Connect(t, f.database.LiveURL.Reveal()).Exec(t.Context(), "BEGIN; LOCK orders")
	testkit.FailOnError(t, err)
	if err := f.RecordRestore(t.Context(), "orders", beforeLoss); err == nil {
		t.Error("got no error, although the table is locked")
	}
	f.expectState(full, lostOrders)
}

func TestRestoreIntoAnotherDatabaseEndsNoLoss(t *testing.T) {
	f := newLossFixture(t)
	full := f.backUpAfter()
	f.backUpAfter("TRUNCATE orders")

	other := Destination{Name: "copy_" + strings.ToLower(rand.Text())}
	_, err := f.Restore(t.Context(), "orders", full, other, Origin{By: "terminal"}, ignoreProgress)
	testkit.FailOnError(t, err)
	f.expectState(full, lostOrders)
}
