package rehearse

import (
	"context"
	"slices"
	"time"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// Reading the locks takes much longer than an INSERT of one row. So dbbot does not read them after each statement of a
// seed file, and that time is not the file's.

const (
	// minRepeats is how many statements of one form a transaction must have before some of them are not traced.
	minRepeats = 20
	// maxUntracedTime limits how late dbbot notices a lock that only some values cause, for example through a trigger.
	maxUntracedTime = 50 * time.Millisecond
)

// findRepeats returns, by their indexes, the writes that differ only in their values from many earlier ones, each with
// the index of the last of those. It omits the last one of a series, whose trace shows what the others have done.
func findRepeats(file script.Script) map[int]int {
	repeats := map[int]int{}
	var end int
	for first := 0; first < len(file.Statements); first = end {
		end = len(file.Statements)
		if file.Mode != script.InTransaction {
			end = file.AtomicGroupEnd(first)
		}

		earlier := map[uint64][]int{}
		for i := first; i < end; i++ {
			form, isWrite := fingerprintWrite(file.Statements[i])
			if !isWrite {
				clear(earlier)
			}
			if same := earlier[form]; len(same) >= minRepeats {
				repeats[i] = same[len(same)-1]
			} else {
				delete(repeats, i-1)
			}
			earlier[form] = append(earlier[form], i)
		}
		delete(repeats, end-1)
	}
	return repeats
}

// fingerprintWrite refuses statements that may delete rows, because the linter names the count of each.
func fingerprintWrite(s script.Statement) (form uint64, isWrite bool) {
	insert := s.Node.GetInsertStmt()
	update := s.Node.GetUpdateStmt()
	if (insert == nil && update == nil) || insert.GetWithClause() != nil || update.GetWithClause() != nil {
		return 0, false
	}
	form, err := pg.FingerprintToUInt64(s.Text)
	return form, err == nil
}

// addRepeat gives the statement that has just run the locks and scans of an earlier one, if it need not be traced.
func (f *fileRunner) addRepeat(took time.Duration) (isAdded bool) {
	done := f.currentStep().Statements
	model, isRepeat := f.repeats[len(done)]
	f.untracedTime += took - f.trace.Copy.roundTrip
	if !isRepeat || f.untracedTime > maxUntracedTime || hasNewLock(done[model]) || hasNewLock(done[len(done)-1]) {
		f.untracedTime = 0
		return false
	}

	trace := done[model].Trace
	trace.HeldModes = done[len(done)-1].Trace.HeldModes
	trace.WrittenRows = nil
	f.addStatement(Statement{Traced: true, Trace: trace, Took: took})
	return true
}

func hasNewLock(s Statement) bool {
	return slices.ContainsFunc(s.Trace.Locks, func(l locking.Lock) bool { return l.Mode != "" })
}

// measureOwnTime returns the time since the runner was created, without the reading of locks and the network.
func (f *fileRunner) measureOwnTime() time.Duration {
	return time.Since(f.createdAt) - time.Duration(f.overhead.Load())
}

// limitOwnTime returns a context that ends when the files that run next have used up the limit.
func (f *fileRunner) limitOwnTime(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	end := f.measureOwnTime() + limit
	go func() {
		defer cancel()
		for left := limit; left > 0 && ops.Sleep(ctx, left); {
			left = end - f.measureOwnTime()
		}
	}()
	return ctx, cancel
}
