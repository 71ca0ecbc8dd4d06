package approvaltest

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops/rules/approval"
)

// parallelCalls is the number of parallel calls. It is higher than the number of a store's connections.
const parallelCalls = 12

var racingChecks = []contractCheck{
	{"parallel approvals beyond the required count are refused as late", func(b *storeTest) {
		const needed = parallelCalls / 2
		r := b.createRequest(withApprovals(needed))
		b.Work(b)
		errs := b.runParallel(parallelCalls, func(i int, s approval.Store) error {
			_, err := s.UpdateRequest(b.Context(), r.ID, approveBy(newVoter(fmt.Sprintf("U0LEAD%d", i))))
			return err
		})
		codes := b.refusalCodes(errs)
		if countEqual(codes, "") != needed || countEqual(codes, "late") != parallelCalls-needed {
			b.Errorf("refusal codes = %q, want half empty and half late", codes)
		}
		got := b.findRequest(r.ID)
		if got.State != approval.Approved || len(got.Votes) != needed || got.Version != 1+needed {
			b.Errorf("%s, %d votes, version %d; want approved with %d votes",
				got.State, len(got.Votes), got.Version, needed)
		}
		if n := len(b.Events(b, r.ID)); n != 1+needed {
			b.Errorf("got %d audit entries, want %d", n, 1+needed)
		}
		if n := len(b.Refused(b)); n != parallelCalls-needed {
			b.Errorf("%d refusals in the audit, want %d", n, parallelCalls-needed)
		}
		b.checkQueuedRuns(r.ID)
	}},
	{"parallel approvals of one person count once", func(b *storeTest) {
		r := b.createRequest(withApprovals(2))
		errs := b.runParallel(parallelCalls, func(_ int, s approval.Store) error {
			_, err := s.UpdateRequest(b.Context(), r.ID, approveBy(lee))
			return err
		})
		codes := b.refusalCodes(errs)
		if got := b.findRequest(r.ID); got.State != approval.Pending || len(got.Votes) != 1 ||
			countEqual(codes, "voted already") != parallelCalls-1 {
			b.Errorf("%s, votes %+v, %q; want pending with one vote", got.State, got.Votes, codes)
		}
	}},
	{"one rejection beats parallel approvals", func(b *storeTest) {
		r := b.createRequest()
		b.runParallel(parallelCalls, func(i int, s approval.Store) error {
			apply := approveBy(newVoter(fmt.Sprintf("U0LEAD%d", i)))
			if i == parallelCalls/2 {
				apply = rejectBy(mia, "no")
			}
			_, err := s.UpdateRequest(b.Context(), r.ID, apply)
			return err
		})
		if got := b.findRequest(r.ID); got.State != approval.Rejected || got.DecidedBy != mia.ID {
			b.Errorf("%s by %v, want rejected by Mia", got.State, got.DecidedBy)
		}
	}},
	{"of many workers that claim one request, only the last may start it", func(b *storeTest) {
		r := b.createRequest(withoutApproval)
		held := make([]approval.Request, parallelCalls)
		if err := errors.Join(b.runParallel(parallelCalls, func(i int, s approval.Store) (err error) {
			held[i], err = s.UpdateRequest(b.Context(), r.ID, claimBy(int64(100+i)))
			return err
		})...); err != nil {
			b.Fatal(err)
		}
		last := slices.MaxFunc(held, func(x, y approval.Request) int { return int(x.Fence - y.Fence) })
		errs := b.runParallel(parallelCalls, func(i int, s approval.Store) error {
			_, err := s.UpdateRequest(b.Context(), r.ID, startRun(held[i]))
			return err
		})
		for i, err := range errs {
			if first := held[i].Fence == last.Fence; first != (err == nil) || !first && !errors.Is(err, approval.ErrStaleFence) {
				b.Errorf("fence %d of %d: %v, want success for the last fence and ErrStaleFence for others",
					held[i].Fence, last.Fence, err)
			}
		}
		if got := b.findRequest(r.ID); got.State != approval.Running || got.WorkerID != last.WorkerID || got.Fence != parallelCalls {
			b.Errorf("%s, worker %d, fence %d; want running with the last claim", got.State, got.WorkerID, got.Fence)
		}
	}},
	{"a run ends once", func(b *storeTest) {
		r := b.createRunning()
		errs := b.runParallel(parallelCalls, func(i int, s approval.Store) error {
			_, err := s.UpdateRequest(b.Context(), r.ID, finishRun(r, []approval.State{approval.Succeeded, approval.Failed}[i%2]))
			return err
		})
		moved := func(err error) bool { return errors.Is(err, approval.ErrWrongState) }
		if n := len(slices.DeleteFunc(errs, moved)); n != 1 || b.findRequest(r.ID).State.IsOpen() {
			b.Errorf("ended %d times, want 1: %v", n, errs)
		}
	}},
	{"of a parallel start and rejection, exactly one succeeds", func(b *storeTest) {
		r := b.updateRequest(b.updateRequest(b.createRequest().ID, approveBy(lee)).ID, claimBy(7))
		errs := b.runParallel(2, func(i int, s approval.Store) error {
			_, err := s.UpdateRequest(b.Context(), r.ID, []approval.TransitionFunc{startRun(r), rejectBy(mia, "stop")}[i])
			return err
		})
		began, denied := errs[0] == nil, errs[1] == nil
		want := map[bool]approval.State{true: approval.Running, false: approval.Rejected}[began]
		if got := b.findRequest(r.ID); began == denied || got.State != want || got.Version != r.Version+1 {
			b.Errorf("%s, version %d after %d: start %v, reject %v; want one of them applied",
				got.State, got.Version, r.Version, errs[0], errs[1])
		}
	}},
}

// refusalCodes returns the code of each refusal and an empty string for each success. Any other error fails the test.
func (s *storeTest) refusalCodes(errs []error) []string {
	s.Helper()
	codes := make([]string, len(errs))
	for i, err := range errs {
		refusal, refused := errors.AsType[*approval.Refusal](err)
		switch {
		case refused:
			codes[i] = refusal.Code
		case err != nil:
			s.Errorf("got %v, want success or a refusal", err)
			codes[i] = "error"
		}
	}
	return codes
}
