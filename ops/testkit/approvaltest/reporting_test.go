package approvaltest

import (
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
)

var reportingChecks = []contractCheck{
	{"progress is stored and changes nothing else", func(b *storeTest) {
		r := b.createRunning()
		before := b.Now()
		cancellation, err := b.Peer.ReportProgress(b.Context(), r.ID, r.Fence,
			approval.Progress{Phase: "copying “orders”", Done: 3, Total: 1 << 40})
		if err != nil || cancellation != nil {
			b.Fatalf("cancellation = %+v, %v; want none", cancellation, err)
		}
		got := b.findRequest(r.ID)
		if p := got.Progress; p.Phase != "copying “orders”" || p.Done != 3 || p.Total != 1<<40 || p.At.Before(before) ||
			p.At.After(b.Now()) {
			b.Errorf("progress = %+v, want the report with a time not before %s", p, before)
		}
		got.Progress = r.Progress
		b.checkEqual("request without its progress", got, r)
		if got = b.updateRequest(r.ID, finishRun(r, approval.Succeeded)); got.Progress.Done != 3 {
			b.Errorf("progress after the end = %+v, want it kept", got.Progress)
		}
	}},
	{"only the owning worker may report progress", func(b *storeTest) {
		r := b.createRunning()
		b.updateRequest(r.ID, func(r approval.Request, now time.Time) (approval.Transition, error) { return r.TakeOver(9, now) })
		if _, err := b.Store.ReportProgress(b.Context(), r.ID, r.Fence, approval.Progress{Phase: "late"}); !errors.Is(err, approval.ErrStaleFence) {
			b.Errorf("previous worker: %v, want ErrStaleFence", err)
		}
		if p := b.findRequest(r.ID).Progress; p.Phase != "" {
			b.Errorf("progress = %+v, want none", p)
		}
		if _, err := b.Store.ReportProgress(b.Context(), r.ID, r.Fence+1, approval.Progress{Phase: "mine"}); err != nil {
			b.Errorf("new worker: %v, want no error", err)
		}
	}},
	{"a request that is not running accepts no progress", func(b *storeTest) {
		held := b.createClaimed()
		over := b.createRunning()
		over = b.updateRequest(over.ID, finishRun(over, approval.Failed))
		for _, r := range []approval.Request{held, over} {
			if _, err := b.Store.ReportProgress(b.Context(), r.ID, r.Fence, approval.Progress{Phase: "?"}); !errors.Is(err, approval.ErrStaleFence) {
				b.Errorf("%s: %v, want ErrStaleFence", r.State, err)
			}
			b.checkUnchanged(r)
		}
	}},
	{"a progress report returns the requested cancellation", func(b *storeTest) {
		r := b.createRunning()
		b.updateRequest(r.ID, func(r approval.Request, now time.Time) (approval.Transition, error) {
			return r.RequestCancellation(mia, "too slow", now)
		})
		cancellation, err := b.Peer.ReportProgress(b.Context(), r.ID, r.Fence, approval.Progress{})
		if err != nil || cancellation == nil || cancellation.By != mia.ID || cancellation.Why != "too slow" ||
			cancellation.At.IsZero() {
			b.Errorf("cancellation = %+v, %v; want Mia's, with reason and time", cancellation, err)
		}
	}},
}
