package store

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/backup"
)

const memoryPartSize = 64 << 10

// memoryStore is a correct store in memory. The violations in these tests are changes of it.
type memoryStore struct {
	mu         sync.Mutex
	files      map[string][]byte
	versions   map[string]int
	unfinished map[string]bool
	validName  *regexp.Regexp
}

func newMemoryStore() *memoryStore {
	return &memoryStore{files: map[string][]byte{}, versions: map[string]int{}, unfinished: map[string]bool{}, validName: regexp.MustCompile(`^[\w-][\w.-]*(/[\w-][\w.-]*)*$`)}
}

func (m *memoryStore) validateName(name string) error {
	bad := len(name) > 900 || !m.validName.MatchString(name)
	for part := range strings.SplitSeq(name, "/") {
		bad = bad || len(part) > 200
	}
	if bad {
		return fmt.Errorf("%q is no name", name)
	}
	return nil
}

func (m *memoryStore) Put(ctx context.Context, name string, r io.Reader, _ int64) (int64, error) {
	if err := m.validateName(name); err != nil {
		return 0, err
	}
	var all bytes.Buffer
	for ctx.Err() == nil {
		//nolint:errorlint // a wrapped io.EOF is a failure
		if _, err := io.CopyN(&all, r, memoryPartSize); err == io.EOF {
			break
		} else if err != nil {
			return 0, err
		}
	}
	if err := context.Cause(ctx); err != nil {
		return 0, err
	}
	m.setFile(name, all.Bytes())
	return int64(all.Len()), nil
}

func (m *memoryStore) setFile(name string, content []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.files[name] = content
	m.versions[name]++
}

func (m *memoryStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := m.validateName(name); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	content, ok := m.files[name]
	if !ok {
		return nil, fmt.Errorf("%s: %w", name, backup.ErrMissing)
	}
	from := bytes.NewReader(content)
	return io.NopCloser(readerFunc(func(p []byte) (int, error) {
		if err := context.Cause(ctx); err != nil {
			return 0, err
		}
		return from.Read(p)
	})), nil
}

func (m *memoryStore) List(_ context.Context, prefix string) (found []backup.Object, err error) {
	if prefix != "" && m.validateName(prefix+"x") != nil {
		return nil, fmt.Errorf("%q is no prefix", prefix)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(m.files)) {
		if strings.HasPrefix(name, prefix) {
			found = append(found, backup.Object{Name: name, Size: int64(len(m.files[name])), Modified: time.Now(), ETag: fmt.Sprint(m.versions[name])})
		}
	}
	return found, nil
}

func (m *memoryStore) Delete(ctx context.Context, name string) error {
	if err := m.validateName(name); err != nil || ctx.Err() != nil {
		return fmt.Errorf("%w %w", err, context.Cause(ctx))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.files, name)
	return nil
}

func (m *memoryStore) RemoveUnfinishedUploads(_ context.Context, prefix string, age time.Duration) (removed []string, err error) {
	if prefix != "" && m.validateName(prefix+"x") != nil {
		return nil, fmt.Errorf("%q is no prefix", prefix)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for name := range m.unfinished {
		if strings.HasPrefix(name, prefix) && age == 0 {
			removed = append(removed, name)
			delete(m.unfinished, name)
		}
	}
	slices.Sort(removed)
	return removed, nil
}

func (m *memoryStore) Location() string { return "memory://here" }
func (m *memoryStore) Close() error     { return nil }

// newMemoryFixture returns a fixture for s, which keeps its files in m.
func newMemoryFixture(m *memoryStore, s backup.Store) Fixture {
	return Fixture{
		Store: s, Reopen: func() backup.Store { return s }, PartSize: memoryPartSize,
		AbandonUpload:   func(_ testing.TB, name string) { m.unfinished[name] = true },
		CountUnfinished: func(testing.TB) int { return len(m.unfinished) },
	}
}
