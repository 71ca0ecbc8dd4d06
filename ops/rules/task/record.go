// Package task has the records in which background tasks remember things, across restarts and for all instances.
// Package ops/state/storage stores them, and bot/clock runs the tasks. Read record.go first.
package task

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Kind describes records whose values have the type T. They are stored as JSON, so keep the names of T's fields.
type Kind[T any] struct {
	Name string
	// Version must increase when a stored value would be misread. Each version has its own records. To upgrade, read
	// the former version while the new one has no record.
	Version int
	// TTL is how long a record is kept at least after it was last written. Zero keeps it for ever.
	TTL time.Duration
}

// Record is what a task remembers about one thing, such as a database.
type Record[T any] struct {
	Value    T // zero unless IsStored
	IsStored bool
	ReadAt   time.Time // by the state database's clock

	key    string
	stored string // the JSON, as it was read
}

func (k Kind[T]) Read(ctx context.Context, store Store, key string) (Record[T], error) {
	stored, now, err := store.ReadTaskRecord(ctx, k.newID(key))
	if err != nil {
		return Record[T]{}, err
	}

	value, err := k.decode(stored)
	return Record[T]{Value: value, IsStored: stored != "", ReadAt: now, key: key, stored: stored}, err
}

// ReadAll returns all values by their keys.
func (k Kind[T]) ReadAll(ctx context.Context, store Store) (map[string]T, error) {
	all, err := store.ListTaskRecords(ctx, k.Name, k.Version)
	if err != nil {
		return nil, err
	}

	values := make(map[string]T, len(all))
	for key, stored := range all {
		values[key], err = k.decode(stored)
		if err != nil {
			return nil, err
		}
	}
	return values, nil
}

// Write replaces whatever is stored. Use Update if others may write the record at the same time.
func (k Kind[T]) Write(ctx context.Context, store Store, key string, value T) error {
	encoded, err := json.Marshal(value)
	if err != nil {
		return err
	}

	_, err = store.WriteTaskRecord(ctx, Change{ID: k.newID(key), Value: string(encoded), TTL: k.TTL})
	return err
}

// WriteIfChanged stores the Value of a record from Read. It costs no statement unless the caller has changed it.
func (k Kind[T]) WriteIfChanged(ctx context.Context, store Store, record Record[T]) error {
	encoded, err := json.Marshal(record.Value)
	if err != nil || string(encoded) == record.stored {
		return err
	}
	return k.Write(ctx, store, record.key, record.Value)
}

const maxUpdateAttempts = 10

var errContended = errors.New("others keep changing the record of a task")

// Update lets edit change a value, and stores it if it differs. It calls edit again, with the newer value, if the
// record was written meanwhile. now comes from the state database's clock.
func (k Kind[T]) Update(ctx context.Context, store Store, key string, edit func(value *T, now time.Time)) error {
	for range maxUpdateAttempts {
		isDone, err := k.tryUpdate(ctx, store, k.newID(key), edit)
		if err != nil || isDone {
			return err
		}
	}
	return errContended
}

func (k Kind[T]) tryUpdate(ctx context.Context, store Store, id ID, edit func(*T, time.Time)) (isDone bool, _ error) {
	stored, now, err := store.ReadTaskRecord(ctx, id)
	if err != nil {
		return false, err
	}
	value, err := k.decode(stored)
	if err != nil {
		return false, err
	}

	edit(&value, now)

	encoded, err := json.Marshal(value)
	if err != nil {
		return false, err
	}
	if string(encoded) == stored {
		return true, nil
	}
	return store.WriteTaskRecord(ctx, Change{ID: id, Value: string(encoded), TTL: k.TTL, Expected: &stored})
}

func (k Kind[T]) newID(key string) ID {
	return ID{Kind: k.Name, Version: k.Version, Key: key}
}

func (k Kind[T]) decode(stored string) (value T, _ error) {
	if stored == "" {
		return value, nil
	}
	if err := json.Unmarshal([]byte(stored), &value); err != nil {
		return value, fmt.Errorf("reading a task record of the kind %s: %w", k.Name, err)
	}
	return value, nil
}
