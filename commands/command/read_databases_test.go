package command

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

// crowdedServer allows eight reads at a time, each of which takes nearly a second. Like the real reader, it continues a read for
// which nobody waits any more. It needs the clock of synctest.
type crowdedServer struct {
	slots     chan struct{}
	reads     sync.WaitGroup
	mu        sync.Mutex
	delivered map[string]int // how many results of each database reached a caller
}

func newCrowdedServer(t *testing.T) *crowdedServer {
	s := &crowdedServer{slots: make(chan struct{}, maxReadsWithoutQueue), delivered: map[string]int{}}
	t.Cleanup(s.reads.Wait)
	return s
}

func (c *crowdedServer) read(ctx context.Context, target ops.Target) Report {
	done := make(chan struct{})
	c.reads.Go(func() {
		c.slots <- struct{}{}
		time.Sleep(900 * time.Millisecond)
		<-c.slots
		close(done)
	})

	select {
	case <-done:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.delivered[target.Database]++
		return newOKReport(target)
	case <-ctx.Done():
		return newUnreadReport(target)
	}
}

func newOKReport(target ops.Target) Report {
	return Report{ReportHeader: postgres.ReportHeader{Target: target, ServerAddress: "db:5432"}}
}

func newUnreadReport(target ops.Target) Report {
	r := newOKReport(target)
	r.Down = &ops.Error{Message: "It was not read in time.", Cause: postgres.ErrNotQueried}
	return r
}

func newShopTargets(count int) (targets []ops.Target) {
	for i := range count {
		targets = append(targets, ops.Target{Database: fmt.Sprintf("shop%02d", i), Environment: "production"})
	}
	return targets
}

func countUnread(reports []Report) int { return len(ops.Filter(reports, Report.isUnread)) }

func TestSecondStatusReadFetchesOnlyDatabasesThatWereStillUnread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, targets, progress := newCrowdedServer(t), newShopTargets(60), NewReadProgress()
		partial := ReadReports(progress.AnswerInTime(t.Context()), targets, server.read)
		if got := countUnread(partial); got != 44 || !progress.WasPartial() {
			t.Fatalf("unread = %d, partial = %t, want 44 and true", got, progress.WasPartial())
		}

		complete := ReadReports(progress.WaitForAll(t.Context(), t.Context()), targets, server.read)
		for i, r := range complete {
			if count := server.delivered[r.Target.Database]; r.Target != targets[i] || r.Down != nil || count != 1 {
				t.Errorf("report %d = %v, down %v, read %d times, want %v read once", i, r.Target, r.Down, count, targets[i])
			}
		}
	})
}

func TestWaitingForAllDatabasesOutlastsCommandTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(NewReadProgress().WaitForAll(t.Context(), t.Context()), StatusTimeout)
		defer cancel()
		if got := countUnread(ReadReports(ctx, newShopTargets(60), newCrowdedServer(t).read)); got != 0 {
			t.Errorf("unread = %d, want 0", got)
		}

		renewed, cancelRenewed := RenewTimeout(ctx)
		defer cancelRenewed()
		if ctx.Err() == nil || renewed.Err() != nil {
			t.Errorf("errors of the old and the renewed context = %v, %v, want a timeout and nil", ctx.Err(), renewed.Err())
		}
	})
}

func TestWaitingForAllDatabasesEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waitCtx, cancel := context.WithTimeout(t.Context(), 2*StatusTimeout)
		defer cancel()
		reports := ReadReports(NewReadProgress().WaitForAll(t.Context(), waitCtx), newShopTargets(60), newCrowdedServer(t).read)
		if got := countUnread(reports); got == 0 || len(reports) != 60 {
			t.Errorf("got %d reports with %d unread, want 60 with some unread", len(reports), got)
		}
	})
}

func TestDatabaseReadThatIgnoresItsContextDoesNotBlockOtherReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		targets, progress, release := newShopTargets(3), NewReadProgress(), make(chan struct{})
		reports := ReadReports(progress.AnswerInTime(t.Context()), targets, func(_ context.Context, target ops.Target) Report {
			if target == targets[1] {
				<-release
			}
			return newOKReport(target)
		})
		close(release)
		synctest.Wait()

		if countUnread(reports) != 1 || !reports[1].isUnread() || !progress.WasPartial() {
			t.Errorf("reports = %+v, partial = %t, want only shop01 unread, and true", reports, progress.WasPartial())
		}
	})
}

func TestIncompleteReadMakesOnlyAnAnswerAboutManyDatabasesPartial(t *testing.T) {
	readIncompletely := func(_ context.Context, target ops.Target) Report {
		r := newOKReport(target)
		r.Incomplete = true
		return r
	}
	for count, want := range map[int]bool{2: false, 60: true} {
		progress := NewReadProgress()
		ReadReports(progress.AnswerInTime(t.Context()), newShopTargets(count), readIncompletely)
		if got := progress.WasPartial(); got != want {
			t.Errorf("%d databases: partial = %t, want %t", count, got, want)
		}
	}
}

func TestDatabaseThatFailsAmongManyIsReadAgainOnlyIfItsServerAnswers(t *testing.T) {
	targets := newShopTargets(60)
	for failingCount, wantDown := range map[int]int{1: 0, 60: 60} {
		var failedOnce sync.Map
		read := func(_ context.Context, target ops.Target) Report {
			r := newOKReport(target)
			if _, hasFailed := failedOnce.LoadOrStore(target, true); !hasFailed && slices.Index(targets, target) < failingCount {
				r.Down = &ops.Error{Message: "It does not answer."}
			}
			return r
		}

		reports := ReadReports(NewReadProgress().WaitForAll(t.Context(), t.Context()), targets, read)
		if got := len(ops.Filter(reports, func(r Report) bool { return r.Down != nil })); got != wantDown {
			t.Errorf("%d fail once: down = %d, want %d", failingCount, got, wantDown)
		}
	}
}

func TestOverviewNamesUnreadDatabasesAsNeitherDownNorOK(t *testing.T) {
	for _, tt := range []struct {
		count, readCount int
		wantLead         string
	}{
		{60, 20, "No problem found in 20 of 60 databases so far."},
		{60, 0, "No database is read yet."},
		{2, 1, "No problem found in 1 of 2 databases so far."},
	} {
		targets := newShopTargets(tt.count)
		unreadCount := tt.count - tt.readCount
		reports := append(ops.Map(targets[:unreadCount], newUnreadReport), ops.Map(targets[unreadCount:], newOKReport)...)
		view := ReportQuestion{Path: "locks"}.ViewOfSeveral("Locks", reports)
		if got := view.Lead.String(); got != tt.wantLead || view.Severity != ops.Unknown {
			t.Errorf("lead = %q, severity = %s, want %q and unknown", got, view.Severity, tt.wantLead)
		}

		rows := view.Parts[len(view.Parts)-1].Table.Rows
		for _, row := range rows[len(rows)-unreadCount:] {
			if got := row[2].String(); got != "not read yet" {
				t.Errorf("state of %s = %q, want not read yet, in the last rows", row[0], got)
			}
		}
		if text := view.FormatText(); strings.Contains(text, "down") {
			t.Errorf("text = %s, want nothing about a database that is down", text)
		}
	}
}
