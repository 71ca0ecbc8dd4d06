package storage

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/testkit"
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
