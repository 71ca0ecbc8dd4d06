package losses

import (
	"cmp"
	"context"
	"encoding/json"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/ops/loss"
	"github.com/dbbot/dbbot/ops/migrate/history"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/postgres/ask"
	"github.com/dbbot/dbbot/ops/toolhistory"
)

// countTimeout leaves time to pass the dead rows of a large DELETE.
const countTimeout = 10 * time.Second

// estimateRows reads the statistics of the largest tables and of the watched ones, in one round trip.
func (t Tools) estimateRows(ctx context.Context, database string, watched []loss.Table) ([]loss.Estimate, error) {
	var keys []string
	for _, table := range watched {
		keys = append(keys, table.SQLName, strconv.FormatInt(table.OID, 10))
	}

	var estimates postgres.Reading[[]loss.Estimate]
	minRows := strconv.Itoa(loss.MinLargeRows)
	query := postgres.QueryInto("row_estimates", &estimates).WithListArgs(keys).WithArgs(minRows).AsRoutine()
	header := t.Server.RunQueries(ctx, database, query)
	if fault := cmp.Or(header.Down, estimates.Fault); fault != nil {
		return nil, fault
	}

	return estimates.Value, nil
}

// countRows reads each table up to its limit, as the owner if possible. It omits tables that it may not read.
func (t Tools) countRows(ctx context.Context, database string, limits loss.RowsByOID) (loss.RowsByOID, error) {
	_, conns, fault := t.Server.FindDatabase(database)
	if fault != nil {
		return nil, fault
	}

	role := ask.AsReader
	if conns.Owner != nil {
		role = ask.AsOwner
	}

	encoded, err := json.Marshal(limits)
	if err != nil {
		return nil, err
	}

	var counts postgres.Reading[loss.RowsByOID]
	query := postgres.QueryInto("row_counts", &counts).WithRawArgs(encoded).WithTimeout(countTimeout)
	header := t.Server.RunQueriesAs(ctx, database, role, query)
	if fault := cmp.Or(header.Down, counts.Fault); fault != nil {
		return nil, fault
	}

	return counts.Value, nil
}

// findCompleteState returns nil unless the value of a history query has all histories of the watched tools.
func findCompleteState(value any) *toolhistory.State {
	state, isWatched := value.(toolhistory.State)
	if !isWatched || state.ExplainGap() != "" {
		return nil
	}
	return &state
}

// readWatchedHistories reads more than a status does. It returns nil if the role may not read all of them.
func (t Tools) readWatchedHistories(ctx context.Context, database string) (*toolhistory.State, error) {
	source := history.AllTools{ReadsEarlierSums: true}
	var answer postgres.Reading[json.RawMessage]
	header := t.Server.RunQueries(ctx, database, postgres.HistoryQueryInto(source, &answer))
	if fault := cmp.Or(header.Down, answer.Fault); fault != nil {
		return nil, fault
	}

	value, err := source.DecodeForStatus(answer.Value, nil)
	if err != nil {
		return nil, err
	}
	return findCompleteState(value), nil
}
