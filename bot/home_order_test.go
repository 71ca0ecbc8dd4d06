package bot

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

func TestSlowDrawingDoesNotReplaceLaterHomeTab(t *testing.T) {
	f := newHomeFixture(t)
	f.StateDB = nil // its fake serves one visit at a time

	var readCount atomic.Int64
	hasBegun, mayEnd := make(chan struct{}), make(chan struct{})
	f.answer = func(context.Context, command.Asker, []ops.Target) (answer.View, error) {
		title := "repaired"
		if readCount.Add(1) == 1 {
			title = "failed"
			close(hasBegun)
			<-mayEnd
		}
		return answer.View{Parts: []answer.Part{{Section: &answer.Section{Title: title}}}}, nil
	}

	visit := func(key string) {
		f.HandleHomeVisit(t.Context(), HomeVisit{IdempotencyKey: key, Who: personID("U0ANA"), ReceivedAt: time.Now()})
	}

	var slow sync.WaitGroup
	slow.Go(func() { visit("slow") })
	<-hasBegun
	visit("fast")
	close(mayEnd)
	slow.Wait()

	if tab := f.tabs.formatTab("U0ANA"); !strings.Contains(tab, "repaired") {
		t.Errorf("the tab shows:\n%s\nwant the later reading", tab)
	}
}
