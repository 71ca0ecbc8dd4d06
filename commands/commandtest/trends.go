package commandtest

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/ops/status/trend"
)

// FakeTrends has the same history for every database.
type FakeTrends struct {
	History trend.History
	Err     error
	Period  time.Duration
}

func (f *FakeTrends) ReadHistory(_ context.Context, _ string, back time.Duration) (trend.History, error) {
	f.Period = back
	return f.History, f.Err
}
