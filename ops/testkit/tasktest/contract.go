package tasktest

import (
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/testkit"
)

// RunContract tests an empty store.
func RunContract(t *testing.T, store task.Store) {
	counts := task.Kind[int]{Name: "counts", Version: 1}

	t.Run("a missing record is zero", func(t *testing.T) {
		got, err := counts.Read(t.Context(), store, "orders")
		if err != nil || got.IsStored || got.Value != 0 || got.ReadAt.IsZero() {
			t.Errorf("record = %+v, %v, want only the time", got, err)
		}
	})

	t.Run("keys and versions are separate", func(t *testing.T) {
		older := task.Kind[int]{Name: "sizes", Version: 1}
		newer := task.Kind[string]{Name: "sizes", Version: 2}
		testkit.FailOnError(t, older.Write(t.Context(), store, "orders", 1))
		testkit.FailOnError(t, older.Write(t.Context(), store, "orders", 2))
		testkit.FailOnError(t, older.Write(t.Context(), store, "carts", 3))
		testkit.FailOnError(t, newer.Write(t.Context(), store, "orders", "any text: '\x00"))

		got, err := older.ReadAll(t.Context(), store)
		if want := map[string]int{"orders": 2, "carts": 3}; err != nil || !maps.Equal(got, want) {
			t.Errorf("values = %v, %v, want %v", got, err, want)
		}
	})

	t.Run("concurrent updates all count", func(t *testing.T) {
		const writers = 8
		var updating sync.WaitGroup
		for range writers {
			updating.Go(func() {
				if err := counts.Update(t.Context(), store, "carts", func(n *int, _ time.Time) { *n++ }); err != nil {
					t.Error(err)
				}
			})
		}
		updating.Wait()

		got, err := counts.Read(t.Context(), store, "carts")
		if err != nil || !got.IsStored || got.Value != writers {
			t.Errorf("record = %+v, %v, want %d", got, err, writers)
		}
	})
}
