package task

import (
	"context"
	"time"
)

// Store keeps the values of records as JSON. Tasks use it through a Kind.
type Store interface {
	// ReadTaskRecord returns an empty value if there is no such record.
	ReadTaskRecord(ctx context.Context, id ID) (value string, now time.Time, err error)
	ListTaskRecords(ctx context.Context, kind string, version int) (valuesByKey map[string]string, err error)
	WriteTaskRecord(ctx context.Context, change Change) (isWritten bool, err error)
}

// ID identifies a record.
type ID struct {
	Kind    string
	Version int
	Key     string
}

// Change creates or replaces a record.
type Change struct {
	ID
	Value    string
	TTL      time.Duration
	Expected *string // unless it is nil, a record with another value stays as it is
}
