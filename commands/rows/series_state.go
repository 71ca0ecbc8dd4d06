package rows

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// seriesPlan is what people approve for a series of statements.
type seriesPlan struct {
	Alias    string   `json:"alias"` // the database's name in the configuration
	SystemID string   `json:"system"`
	Database string   `json:"database"`
	Tables   []string `json:"tables"`
	Rows     int64    `json:"rows"`
	Minutes  int      `json:"minutes"`
}

type requestedSeries struct {
	seriesPlan
	target ops.Target
}

func (s seriesPlan) limits() fix.SeriesLimits {
	return fix.SeriesLimits{Tables: s.Tables, Rows: s.Rows}
}

func seriesUndoTable(series approval.Request) saved.UndoTable {
	return saved.UndoTable{Request: int64(series.ID), RequestedAt: series.RequestedAt}
}

// findOpenSeries returns a series that still allows statements on a database.
func (t Tools) findOpenSeries(ctx context.Context, id approval.RequestID, target ops.Target) (series approval.Request, plan seriesPlan, err error) {
	if t.Requests == nil {
		return series, plan, command.ErrNoRequests
	}
	series, err = t.Requests.FindRequest(ctx, id)
	if err != nil && !errors.Is(err, approval.ErrNotFound) {
		return series, plan, err
	}
	const hint = "Request another series, or this statement without one."
	switch {
	case err != nil || series.Command != approval.SeriesCommand:
		return series, plan, &ops.Error{Message: id.String() + " is not a series.", Hint: "Request one with the command series."}
	case series.Target != target:
		actual, wanted := answer.ShortName(series.Target.Database), answer.ShortName(target.Database)
		message := fmt.Sprintf("%s is a series on %s, not on %s.", id, actual, wanted)
		return series, plan, &ops.Error{Message: message, Hint: hint}
	case series.State == approval.Pending || series.State == approval.Approved:
		return series, plan, &ops.Error{Message: fmt.Sprintf("The series %s has not begun: it is %s.", id, series.State), Hint: "Wait for it."}
	case !series.IsOpenSeries():
		return series, plan, &ops.Error{Message: "The series " + id.String() + " has ended.", Hint: hint}
	case !time.Now().Before(series.SeriesEnd()):
		return series, plan, &ops.Error{Message: "The time of the series " + id.String() + " is over.", Hint: hint, Cause: approval.ErrSeriesTimeOver}
	}
	plan, err = command.DecodePlanOfSameVersion[seriesPlan](series.Plan)
	return series, plan, err
}
