package loss

import (
	"cmp"
	"context"
	"encoding/json"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/postgres/ask"
)

// countTimeout leaves time to pass the dead rows of a large DELETE.
const countTimeout = 10 * time.Second

type Reader struct {
	Server *postgres.Reader
}

// EstimateRows reads the statistics of the largest tables and of the watched ones, in one round trip.
func (r Reader) EstimateRows(ctx context.Context, database string, watched []Table) ([]Estimate, error) {
	var keys []string
	for _, table := range watched {
		keys = append(keys, table.Name, strconv.FormatInt(table.OID, 10))
	}

	var estimates postgres.Reading[[]Estimate]
	query := postgres.QueryInto("row_estimates", &estimates).WithListArgs(keys).WithArgs(strconv.Itoa(minLargeRows))
	header := r.Server.RunQueries(ctx, database, query)
	if fault := cmp.Or(header.Down, estimates.Fault); fault != nil {
		return nil, fault
	}

	return estimates.Value, nil
}

// CountRows reads each table up to its limit, as the owner if possible. It omits tables that it may not read.
func (r Reader) CountRows(ctx context.Context, database string, limits RowsByOID) (RowsByOID, error) {
	_, conns, fault := r.Server.FindDatabase(database)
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

	var counts postgres.Reading[RowsByOID]
	query := postgres.QueryInto("row_counts", &counts).WithRawArgs(encoded).WithTimeout(countTimeout)
	header := r.Server.RunQueriesAs(ctx, database, role, query)
	if fault := cmp.Or(header.Down, counts.Fault); fault != nil {
		return nil, fault
	}

	return counts.Value, nil
}
