package crashes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const batchedRows = 300_000

// TestBatchesChangeEachRowOnceDespiteKillsAndCancels stops a statement at random rows, and types it again.
func TestBatchesChangeEachRowOnceDespiteKillsAndCancels(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	seeds := []uint64{1}
	if wantsEveryStep() {
		seeds = []uint64{1, 2, 3, 4, 5}
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { interruptBatches(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func interruptBatches(t *testing.T, random *rand.Rand) {
	t.Helper()
	here := []crashCase{{tool: "golang-migrate", at: "batches"}}
	h := newCrashEnvironment(t)
	h.createCaseDatabases(t, here)
	url := here[0].shop.URL
	line := "run UPDATE things SET total = total * 100 " + here[0].name()
	clustertest.Exec(t, url,
		"CREATE TABLE things (id uuid PRIMARY KEY, total bigint DEFAULT 1, visits int DEFAULT 0, is_new bool)",
		fmt.Sprintf("INSERT INTO things SELECT md5(n::text)::uuid FROM generate_series(1, %d) n", batchedRows))
	state := h.connectToState(t)
	shop := clustertest.Connect(t, url)
	stopApplication := startWritingThings(t, url, random.Uint64())

	const changedSQL = "SELECT count(*) FROM things WHERE total > 1"
	instance := h.startInstance("")
	var id int64
	var states []string
	for ended := ""; ended != "succeeded"; {
		id = h.requestOnce(t, state, line, id)
		stopAt := programtest.QueryValue[int64](t, shop, changedSQL) + 1 + random.Int64N(batchedRows/6)
		h.waitUntil("enough rows have changed", func() bool {
			ended = readRequestState(t, state, id)
			return finalStatePattern.MatchString(ended) || programtest.QueryValue[int64](t, shop, changedSQL) >= stopAt
		})

		switch isKilled := random.IntN(2) == 0; {
		case ended == "succeeded":
		case ended != "running":
			t.Fatalf("request %d is %s by itself:\n%s", id, ended, worldtest.LastLines(h.log.String(), 20))
		case isKilled:
			instance.Kill()
			instance = h.startInstance("")
		default:
			h.cancelRequest(t, state, id)
		}
		ended = h.waitForEnd(t, state, id)
		states = append(states, ended)
	}

	visits := stopApplication()
	const resultSQL = "SELECT concat_ws(' ', min(total), max(total), sum(visits)) FROM things WHERE is_new IS NULL"
	want := fmt.Sprint("100 100 ", visits)
	if got := worldtest.QueryText(t, shop, resultSQL); got != want {
		t.Errorf("lowest total, highest total and visits = %s, want %s", got, want)
	}
	t.Log("the requests ended as", states)
	if len(states) < 2 {
		t.Error("no request was interrupted")
	}
}

func readRequestState(t *testing.T, state *pgx.Conn, id int64) string {
	t.Helper()
	return worldtest.QueryText(t, state, fmt.Sprint("SELECT state FROM dbbot.requests WHERE id = ", id))
}

// cancelRequest presses Cancel as Ana until the request has ended.
func (c *crashEnvironment) cancelRequest(t *testing.T, state *pgx.Conn, id int64) {
	t.Helper()
	c.waitUntil(fmt.Sprintf("request %d is cancelled", id), func() bool {
		card, _ := c.findCard(id)
		if button := worldtest.FindButtonInBlocks(card.Blocks, "Cancel"); button != nil {
			_, _ = c.space.Act(t.Context(), "U0ANA", card.Channel, card.TS, button) // the state shows the result
		}
		return readRequestState(t, state, id) != "running"
	})
}

// startWritingThings inserts rows, and updates pairs of rows. Its result stops that, and counts the updates.
func startWritingThings(t *testing.T, url string, seed uint64) func() int {
	t.Helper()
	conn := clustertest.Connect(t, url)
	ctx, cancel := context.WithCancel(t.Context())
	visits := 0
	var writer sync.WaitGroup
	writer.Go(func() {
		const visitSQL = "UPDATE things SET visits = visits + 1 WHERE id = md5('%d')::uuid;"
		const insertSQL = "INSERT INTO things (id, is_new) VALUES (gen_random_uuid(), true); SELECT pg_sleep(0.01);"
		for random := rand.New(rand.NewPCG(seed, 0)); ctx.Err() == nil; visits += 2 {
			sql := fmt.Sprintf(visitSQL+insertSQL+visitSQL, 1+random.IntN(batchedRows), 1+random.IntN(batchedRows))
			if err := conn.PgConn().Exec(context.WithoutCancel(ctx), sql).Close(); err != nil {
				t.Errorf("the application got %v", err)
				return
			}
		}
	})

	stop := func() int {
		cancel()
		writer.Wait()
		return visits
	}
	t.Cleanup(func() { stop() })
	return stop
}
