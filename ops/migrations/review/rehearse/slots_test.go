package rehearse

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

func TestProductionIsRehearsedWhileStagingUsesAllItsSlots(t *testing.T) {
	testkit.SkipIfShort(t)
	url := newShopDatabase(t)
	production, r := sameServerOptions(t, url), newTestRehearser(t)
	staging := production
	production.Environment, staging.Environment = "production", "staging"

	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for i := range maxParallelRehearsals {
		live, endless := openLive(t, staging), fmt.Sprintf("DO $$ BEGIN PERFORM pg_sleep(360%d); END $$", i)
		running.Go(func() {
			r.Rehearse(ctx, staging, live, parseSteps(endless))
			if ctx.Err() == nil {
				t.Error("a rehearsal of staging ended before that of production")
			}
		})
		waitForScratchStatement(t, url, "%"+endless+"%")
	}

	trace := r.Rehearse(t.Context(), production, openLive(t, production), parseSteps("ALTER TABLE orders ADD a int"))
	if trace.refusalText() != "" || trace.stopText() != "" {
		t.Errorf("got %+v, want a complete rehearsal", trace)
	}
}
