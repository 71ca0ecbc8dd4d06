// Package tasktest has a task.Store in memory, and the tests that every such store must pass. Read store.go first.
package tasktest

import (
	"context"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops/rules/task"
)

// MemoryStore keeps its records for ever. The zero value is ready for use.
type MemoryStore struct {
	Clock func() time.Time // nil for the real time

	mu     sync.Mutex
	values map[task.ID]string
}

func (m *MemoryStore) ReadTaskRecord(ctx context.Context, id task.ID) (string, time.Time, error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	now := time.Now()
	if m.Clock != nil {
		now = m.Clock()
	}
	return m.values[id], now, ctx.Err()
}

func (m *MemoryStore) ListTaskRecords(ctx context.Context, kind string, version int) (map[string]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	found := map[string]string{}
	for id, value := range m.values {
		if id.Kind == kind && id.Version == version {
			found[id.Key] = value
		}
	}
	return found, ctx.Err()
}

func (m *MemoryStore) WriteTaskRecord(ctx context.Context, change task.Change) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	stored, isStored := m.values[change.ID]
	isUnexpected := isStored && change.Expected != nil && *change.Expected != stored
	if isUnexpected || ctx.Err() != nil {
		return false, ctx.Err()
	}

	if m.values == nil {
		m.values = map[task.ID]string{}
	}
	m.values[change.ID] = change.Value
	return true, nil
}
