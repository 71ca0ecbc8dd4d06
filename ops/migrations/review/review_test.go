package review

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
)

// fakeDatabase records which calls got SQL.
type fakeDatabase struct {
	report       *compare.Report
	factsErr     error
	callsWithSQL []string
}

func (f *fakeDatabase) Rehearse(_ context.Context, steps []lint.ParsedStep, _ Origin) rehearse.Observation {
	f.callsWithSQL = append(f.callsWithSQL, "Rehearse")
	return rehearse.Observation{Steps: make([]rehearse.Step, len(steps)), Comparison: f.report}
}

func (f *fakeDatabase) ReadFacts(_ context.Context, _ []string, steps []lint.ParsedStep) (schema.Facts, error) {
	if len(steps) > 0 {
		f.callsWithSQL = append(f.callsWithSQL, "ReadFacts")
	}
	return schema.Facts{}, f.factsErr
}

func dropOrders(isResumed bool) []apply.PreparedStep {
	return parseFile("DROP TABLE orders;", isResumed)
}

func parseFile(sql string, isResumed bool) []apply.PreparedStep {
	file := &planner.File{Path: "1_drop.up.sql", SQL: []byte(sql)}
	return apply.ParseSteps([]planner.Step{{Migration: planner.Migration{Name: "1_drop", Up: file}, Resume: isResumed}})
}

func TestSQLReachesDatabaseOnlyAsFarAsRequestAllows(t *testing.T) {
	steps := dropOrders(false)
	for name, tt := range map[string]struct {
		request    Request
		wantCalls  []string
		wantReason bool
	}{
		"rehearsed":      {Request{Steps: steps, CanRehearse: true}, []string{"Rehearse", "ReadFacts"}, false},
		"not configured": {Request{Steps: steps}, []string{"ReadFacts"}, false},
		"reader":         {Request{Steps: steps, CanRehearse: true, IsReaderOnly: true}, []string{"ReadFacts"}, true},
		"resumed":        {Request{Steps: dropOrders(true), CanRehearse: true}, []string{"ReadFacts"}, true},
		"fork":           {Request{Steps: steps, CanRehearse: true, Distrust: gap.New(gap.FromFork)}, nil, true},
	} {
		database := &fakeDatabase{}
		tt.request.Database = database
		got, err := Run(t.Context(), tt.request)
		if err != nil || !slices.Equal(database.callsWithSQL, tt.wantCalls) || !got.Harms.NeedsBackup() {
			t.Errorf("%s: calls = %q, findings = %+v, %v, want %q and lost data", name, database.callsWithSQL, got.Findings, err, tt.wantCalls)
		}
		if got.Gaps.Has(gap.Skipped) != tt.wantReason || got.HasPassedRehearsal() != (name == "rehearsed") {
			t.Errorf("%s: gaps = %+v, rehearsal = %+v", name, got.Gaps, got.Rehearsal)
		}
	}
}

func TestOnlySilentOrRefusingDatabaseEndsReview(t *testing.T) {
	for factsErr, endsReview := range map[error]bool{ops.ErrUnavailable: true, apply.ErrDenied: true, errors.New("no privilege"): false} {
		got, err := Run(t.Context(), Request{Steps: dropOrders(false), Database: &fakeDatabase{factsErr: factsErr}})
		if errors.Is(err, factsErr) != endsReview || errors.Is(got.Gaps.FindError(gap.Facts), factsErr) == endsReview {
			t.Errorf("%v: error = %v, gaps = %+v, want the end of the review: %t", factsErr, err, got.Gaps, endsReview)
		}
	}
}
