package clock

import (
	"context"
	"errors"
	"sync"

	"github.com/dbbot/dbbot/bot"
)

// longTasks runs the work of a tick that may outlast it, because it makes plans. The rehearsal of a large schema on a
// distant server takes minutes, and would otherwise begin again in every tick.
type longTasks struct {
	running sync.Map // key → context.CancelFunc
	ended   sync.WaitGroup
}

// run waits for work until the tick ends, and then lets it continue up to the deadline of a plan. It does nothing if the
// work with this key is still running. work must not panic.
func (l *longTasks) run(tickCtx context.Context, key string, work func(context.Context)) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(tickCtx), bot.AnswerTimeout)
	if _, isRunning := l.running.LoadOrStore(key, cancel); isRunning {
		cancel()
		return
	}

	done := make(chan struct{})
	l.ended.Go(func() {
		defer close(done)
		defer l.running.Delete(key)
		defer cancel()
		work(ctx)
	})

	select {
	case <-done:
	case <-tickCtx.Done():
		if errors.Is(tickCtx.Err(), context.Canceled) { // the program is stopping
			cancel()
			<-done
		}
	}
}

// Close cancels the work that has outlasted its tick, and waits for it. No tick may run any more.
func (s *Scheduler) Close() {
	for _, cancel := range s.longTasks.running.Range {
		cancel.(context.CancelFunc)()
	}
	s.longTasks.ended.Wait()
}
