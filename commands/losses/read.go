package losses

import (
	"cmp"
	"context"
	"encoding/json"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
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
	return takeAnswer(t.Server.RunQueries(ctx, database, query), &estimates)
}

// takeAnswer returns the value that a query has stored, or the reason why there is none.
func takeAnswer[T any](header postgres.ReportHeader, reading *postgres.Reading[T]) (none T, _ error) {
	if fault := cmp.Or(header.Down, reading.Fault); fault != nil {
		return none, fault
	}
	return reading.Value, nil
}

// countRows reads each table up to its limit, as the owner if possible. It omits tables that it may not read.
func (t Tools) countRows(ctx context.Context, database string, limits loss.RowsByOID) (loss.RowsByOID, error) {
	role := ask.AsReader
	if _, conns, fault := t.Server.FindDatabase(database); fault == nil && conns.Owner != nil {
		role = ask.AsOwner
	}

	encoded, err := json.Marshal(limits)
	if err != nil {
		return nil, err
	}

	var counts postgres.Reading[loss.RowsByOID]
	query := postgres.QueryInto("row_counts", &counts).WithRawArgs(encoded).WithTimeout(countTimeout)
	return takeAnswer(t.Server.RunQueriesAs(ctx, database, role, query), &counts)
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
	encoded, err := takeAnswer(t.Server.RunQueries(ctx, database, postgres.HistoryQueryInto(source, &answer)), &answer)
	if err != nil {
		return nil, err
	}

	value, err := source.DecodeForStatus(encoded, nil)
	if err != nil {
		return nil, err
	}
	return findCompleteState(value), nil
}
