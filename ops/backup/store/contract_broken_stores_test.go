package store

import (
	"context"
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/backup"
)

// failureRecorder is a testing.TB that records failures without failing the real test.
type failureRecorder struct {
	testing.TB
	failed bool
}

func (f *failureRecorder) Error(...any)          { f.failed = true }
func (f *failureRecorder) Errorf(string, ...any) { f.failed = true }
func (f *failureRecorder) Fatal(...any)          { f.failed = true; runtime.Goexit() }
func (f *failureRecorder) Fatalf(string, ...any) { f.failed = true; runtime.Goexit() }

// violatesClause reports whether a clause finds a violation in a store.
func violatesClause(t *testing.T, c contractClause, f Fixture) bool {
	r := &failureRecorder{TB: t}
	done := make(chan struct{})
	go func() {
		defer close(done)
		c.check(r, f)
	}()
	<-done
	return r.failed
}

type customPutStore struct {
	*memoryStore
	put func(ctx context.Context, name string, r io.Reader) (int64, error)
}

func (c customPutStore) Put(ctx context.Context, name string, r io.Reader, _ int64) (int64, error) {
	if err := c.validateName(name); err != nil {
		return 0, err
	}
	return c.put(ctx, name, r)
}

type wrongPrefixStore struct {
	*memoryStore
	prefix func(string) string
}

func (w wrongPrefixStore) List(ctx context.Context, prefix string) ([]backup.Object, error) {
	if prefix != "" && w.validateName(prefix+"x") != nil {
		return w.memoryStore.List(ctx, prefix)
	}
	return w.memoryStore.List(ctx, w.prefix(prefix))
}

type customDeleteStore struct {
	*memoryStore
	delete func(ctx context.Context, name string) error
}

func (c customDeleteStore) Delete(ctx context.Context, name string) error { return c.delete(ctx, name) }

type fixedAgeStore struct {
	*memoryStore
	age time.Duration
}

func (f fixedAgeStore) RemoveUnfinishedUploads(ctx context.Context, prefix string, _ time.Duration) ([]string, error) {
	return f.memoryStore.RemoveUnfinishedUploads(ctx, prefix, f.age)
}

type uncancellableStore struct{ *memoryStore }

func (u uncancellableStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	return u.memoryStore.Get(context.WithoutCancel(ctx), name)
}

type anyNameStore struct{ *memoryStore }

func (a anyNameStore) Get(_ context.Context, name string) (io.ReadCloser, error) {
	return nil, backup.ErrMissing
}

type leakyLocationStore struct{ *memoryStore }

func (leakyLocationStore) Location() string { return "s3://AKIA:hunter2@bucket" }

type constantETagStore struct{ *memoryStore }

func (c constantETagStore) List(ctx context.Context, prefix string) ([]backup.Object, error) {
	all, err := c.memoryStore.List(ctx, prefix)
	for i := range all {
		all[i].ETag = "always"
	}
	return all, err
}
