package restores_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
)

// pagedRequests numbers its requests from 1.
type pagedRequests struct {
	requests.RequestReader
	all []approval.Request
}

func (p pagedRequests) ListRequests(_ context.Context, f approval.Filter) (found []approval.Request, _ error) {
	for i, r := range slices.Backward(p.all) {
		r.ID = approval.RequestID(i + 1)
		r.State = cmp.Or(r.State, approval.Succeeded)
		r.EndedAt = time.Unix(int64(r.ID), 0)
		isWanted := r.Command == f.Command && slices.Contains(f.States, r.State)
		if isWanted && (f.Before == 0 || r.ID < f.Before) && len(found) < f.Limit {
			found = append(found, r)
		}
	}
	return found, nil
}

func TestDeletionsCountUnlessTheyAreUndone(t *testing.T) {
	deletion := approval.Request{Command: "run", Plan: []byte(`{"sql": "DELETE FROM people"}`)}
	update := approval.Request{Command: "run", Result: &ops.RequestResult{Rows: &ops.RowBalance{}}}
	undo := func(id int) approval.Request {
		return approval.Request{Command: "undo", Plan: fmt.Appendf(nil, `{"of": {"Request": %d}}`, id)}
	}
	series := approval.Request{Command: "series"}
	inSeries := deletion
	inSeries.EncodedCall = ops.CommandCall{Path: "run", Args: ops.Args{approval.SeriesArg: "1"}}.String()
	inBatches := approval.Request{Command: "run", Plan: []byte(`{"batches": {"deletes": ["public.people"]}}`)}
	inStates := func(r approval.Request) (all []approval.Request) {
		for _, r.State = range []approval.State{approval.Failed, approval.Cancelled, approval.Running} {
			all = append(all, r)
		}
		return all
	}

	for name, tt := range map[string]struct {
		requests []approval.Request
		want     []approval.RequestID
	}{
		"not undone":         {[]approval.Request{deletion, update}, []approval.RequestID{1}},
		"undone":             {[]approval.Request{deletion, undo(1)}, nil},
		"the undo is undone": {[]approval.Request{deletion, undo(1), undo(2)}, []approval.RequestID{1}},
		"undone again":       {[]approval.Request{deletion, undo(1), undo(2), undo(3)}, nil},
		"with its series":    {[]approval.Request{series, inSeries, undo(1), inSeries}, []approval.RequestID{4}},
		"rolled back":        {inStates(deletion), nil},
		"unfinished batches": {inStates(inBatches), []approval.RequestID{1, 2, 3}},
		"many requests ago": {
			append([]approval.Request{deletion}, slices.Repeat([]approval.Request{update}, 400)...),
			[]approval.RequestID{1},
		},
	} {
		runs, err := restores.ListRunsSince(t.Context(), pagedRequests{all: tt.requests}, "orders", time.Time{})
		testkit.FailOnError(t, err)
		found, err := restores.SelectDeletions(runs)
		got := ops.Map(found, func(d restores.Deletion) approval.RequestID { return d.Request })
		if err != nil || !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, tt.want)
		}
	}
}
