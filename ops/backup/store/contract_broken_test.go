package store

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestMemoryStoreMeetsBackupStoreContract(t *testing.T) {
	runContract(t, func(*testing.T) Fixture { m := newMemoryStore(); return newMemoryFixture(m, m) })
}

// Each of these stores violates one clause of the contract. The suite must find every one of them.
func TestBackupStoreContractDetectsEachBrokenStore(t *testing.T) {
	testkit.SkipIfShort(t)
	for _, broken := range []map[string]brokenStoreFactory{storesWithBrokenPut, storesWithOtherFaults} {
		for name, of := range broken {
			t.Run(name, func(t *testing.T) {
				for _, c := range slices.Backward(contract) { // the slow clauses are first
					m := newMemoryStore()
					if violatesClause(t, c, newMemoryFixture(m, of(m))) {
						return
					}
				}
				t.Error("all clauses pass, want one to fail")
			})
		}
	}
}

// brokenStoreFactory makes a store that violates the contract.
type brokenStoreFactory func(*memoryStore) backup.Store

var storesWithBrokenPut = map[string]brokenStoreFactory{
	"keeps the data of a failed reader": func(m *memoryStore) backup.Store {
		return customPutStore{m, func(_ context.Context, name string, r io.Reader) (int64, error) {
			content, err := io.ReadAll(r)
			m.setFile(name, content)
			return int64(len(content)), err
		}}
	},
	"ignores cancellation": func(m *memoryStore) backup.Store {
		return customPutStore{m, func(_ context.Context, name string, r io.Reader) (int64, error) {
			return m.Put(context.Background(), name, r, 0)
		}}
	},
	"shows incomplete files": func(m *memoryStore) backup.Store {
		return customPutStore{m, func(ctx context.Context, name string, r io.Reader) (int64, error) {
			first := make([]byte, memoryPartSize)
			n, _ := io.ReadFull(r, first)
			m.setFile(name, first[:n])
			size, err := m.Put(ctx, name, io.MultiReader(bytes.NewReader(first[:n]), r), 0)
			if err != nil {
				_ = m.Delete(context.Background(), name)
			}
			return size, err
		}}
	},
	"truncates after the first part": func(m *memoryStore) backup.Store {
		return customPutStore{m, func(ctx context.Context, name string, r io.Reader) (int64, error) {
			return m.Put(ctx, name, io.LimitReader(r, memoryPartSize), 0)
		}}
	},
	"accepts a truncated stream": func(m *memoryStore) backup.Store {
		return customPutStore{m, func(ctx context.Context, name string, r io.Reader) (int64, error) {
			content, err := io.ReadAll(r)
			if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
				return 0, err
			}
			return m.Put(ctx, name, bytes.NewReader(content), 0)
		}}
	},
	"leaves unfinished uploads": func(m *memoryStore) backup.Store {
		return customPutStore{m, func(ctx context.Context, name string, r io.Reader) (int64, error) {
			size, err := m.Put(ctx, name, r, 0)
			if err != nil {
				m.unfinished[name] = true
			}
			return size, err
		}}
	},
	"hides the reader's error": func(m *memoryStore) backup.Store {
		return customPutStore{m, func(ctx context.Context, name string, r io.Reader) (int64, error) {
			size, err := m.Put(ctx, name, r, 0)
			if err != nil {
				err = errors.New("it failed")
			}
			return size, err
		}}
	},
}

var storesWithOtherFaults = map[string]brokenStoreFactory{
	"lists by folder, not by prefix": func(m *memoryStore) backup.Store {
		return wrongPrefixStore{m, func(prefix string) string { return prefix[:strings.LastIndexByte(prefix, '/')+1] }}
	},
	"lists everything": func(m *memoryStore) backup.Store { return wrongPrefixStore{m, func(string) string { return "" }} },
	"fails to delete a missing file": func(m *memoryStore) backup.Store {
		return customDeleteStore{m, func(ctx context.Context, name string) error {
			if _, err := m.Get(ctx, name); err != nil {
				return err
			}
			return m.Delete(ctx, name)
		}}
	},
	"deletes whole folders": func(m *memoryStore) backup.Store {
		return customDeleteStore{m, func(ctx context.Context, name string) error {
			m.mu.Lock()
			maps.DeleteFunc(m.files, func(file string, _ []byte) bool { return strings.HasPrefix(file, name+"/") })
			m.mu.Unlock()
			return m.Delete(ctx, name)
		}}
	},
	"removes recent uploads":       func(m *memoryStore) backup.Store { return fixedAgeStore{m, 0} },
	"never removes uploads":        func(m *memoryStore) backup.Store { return fixedAgeStore{m, time.Hour} },
	"reads after cancellation":     func(m *memoryStore) backup.Store { return uncancellableStore{m} },
	"accepts invalid names":        func(m *memoryStore) backup.Store { return anyNameStore{m} },
	"has a secret in its location": func(m *memoryStore) backup.Store { return leakyLocationStore{m} },
	"has a constant ETag":          func(m *memoryStore) backup.Store { return constantETagStore{m} },
}
