package outages

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/proxytest"
)

// Two instances see the second program, and post one message.
func TestForeignUseOfSlackTokenIsPostedOnceByTwoInstances(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	databases := programtest.TakeDatabases(t)
	w, space := worldtest.NewEmptyWorld(t, databases)
	h := &fleet{
		Conversation: worldtest.NewConversation(t, w),
		server:       proxytest.Proxy{URL: databases.ReaderURL("orders")}, state: proxytest.Proxy{URL: w.State},
		config: "../testdata/watch.yml",
	}
	h.Channel = "C0DBOPS"
	h.startInstance()
	h.startInstance()
	text := func() (all []string) {
		for _, m := range space.Thread("C0DBOPS", "", "U0ANA") {
			if strings.Contains(programtest.MessageText(m), "uses dbbot's Slack token") {
				all = append(all, programtest.MessageText(m))
			}
		}
		return all
	}
	for _, a := range h.instances {
		clustertest.WaitUntil(t, "both instances are counted", func() bool {
			n, err := a.State.CountLiveInstances(t.Context())
			return err == nil && n == 2 && a.State.LastInstanceCount() == 2
		})
		w := &slack.TokenUseMonitor{CountInstances: a.State.CountLiveInstances, PostOnce: a.State.PostOnce, ConnectionState: func() slack.ConnectionState {
			return slack.ConnectionState{WantedSockets: 2, Connections: 6, ForeignConnections: 4, LastHelloAt: time.Now().Add(time.Hour)}
		}}
		if err := w.ReportForeignConnections(t.Context()); err != nil {
			t.Error(err)
		}
	}
	clustertest.WaitUntil(t, "the notice is posted", func() bool { return len(text()) > 0 })
	if all := text(); len(all) != 1 {
		t.Errorf("notices = %q, want one", all)
	}
}
