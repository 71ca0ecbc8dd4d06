package statedb

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/task"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

func TestStoresOfTaskRecordsFollowTheContract(t *testing.T) {
	t.Parallel()
	t.Run("PostgreSQL", func(t *testing.T) { tasktest.RunContract(t, openStore(t, newStateDatabase(t))) })
	t.Run("memory", func(t *testing.T) { tasktest.RunContract(t, &tasktest.MemoryStore{}) })
}

func TestPruneDeletesOnlyExpiredTaskRecords(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))

	for ttl, wantKept := range map[time.Duration]bool{0: true, time.Hour: true, -time.Hour: false} {
		kind := task.Kind[int]{Name: "counts", Version: 1, TTL: ttl}
		testkit.FailOnError(t, kind.Write(t.Context(), s, "orders", 1))
		testkit.FailOnError(t, s.Prune(t.Context()))

		if got, err := kind.Read(t.Context(), s, "orders"); err != nil || got.IsStored != wantKept {
			t.Errorf("TTL %s: record = %+v, %v, want it kept = %t", ttl, got, err, wantKept)
		}
	}
}

func TestMarksOfOlderVersionsAreReadAndUpdatedButNeverCreated(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	clustertest.Exec(t, databaseURL, `INSERT INTO dbbot.schedules (key, expression, since) VALUES
		('compute ep-1', 'while in use', '2020-01-01Z'), ('merged orders files', 'digest', '2020-01-01Z')`)
	storedAt := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

	later := storedAt.Add(time.Hour)
	testkit.FailOnError(t, s.AdvanceOlderMark(t.Context(), "compute ep-1", later))
	testkit.FailOnError(t, s.AdvanceOlderMark(t.Context(), "compute ep-2", later))
	marks, err := s.ReadOlderMarks(t.Context(), "compute ep-1", "compute ep-2")
	if err != nil || len(marks) != 1 || !marks["compute ep-1"].Equal(later) {
		t.Errorf("marks = %v, %v, want only ep-1 at %s", marks, err, later)
	}

	for _, step := range []struct {
		key, digest string
		isExpected  func(time.Time) bool
	}{
		{"merged orders files", "digest", storedAt.Equal},
		{"merged orders files", "another digest", storedAt.Before},
		{"merged carts files", "digest", time.Time.IsZero},
	} {
		since, err := s.UpdateOlderDigest(t.Context(), step.key, step.digest)
		if err != nil || !step.isExpected(since) {
			t.Errorf("%s, %s: got the wrong time %s, %v", step.key, step.digest, since, err)
		}
	}
}
