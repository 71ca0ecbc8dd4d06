package slack

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/commands/answer"
)

// fakeSlack is a Client that is connected to the local workspace, which is as strict as Slack.
type fakeSlack struct {
	testing.TB
	*workspace.Server
	client  *Client
	handler *fakeHandler
	log     *syncBuffer
	stop    func() error
}

// loadDemoWorkspace is the workspace of the demo, with our manifest and the people of the tests.
func loadDemoWorkspace(t testing.TB) workspace.Config {
	t.Helper()
	manifest, err := os.ReadFile(filepath.Join("..", "..", "manifest.yml"))
	if err != nil {
		t.Fatal(err)
	}
	config, err := workspace.Load(workspace.Source{Name: "manifest.yml", Text: manifest}, workspace.DefaultSeed())
	if err != nil {
		t.Fatal(err)
	}
	return config
}

// newFakeSlack starts the client and the workspace. change may modify the configuration of both before.
func newFakeSlack(t testing.TB, change func(*workspace.Config, *Config, *limits)) *fakeSlack {
	t.Helper()
	slack := loadDemoWorkspace(t)
	config := Config{BotToken: "xoxb-demo-1111", AppToken: "xapp-demo-1111", Registry: prometheus.NewRegistry()}
	b := defaultLimits
	b.maxConnectAttempts, b.connectWindow, b.maxRecycleDelay, b.maxReconnectDelay = 1000, time.Second, time.Millisecond, time.Millisecond
	if change != nil {
		change(&slack, &config, &b)
	}
	w := &fakeSlack{TB: t, Server: workspace.New(slack), handler: newFakeHandler(), log: &syncBuffer{}}
	server := httptest.NewServer(w.Handler())
	config.APIURL, config.Log = server.URL+"/api/", slog.New(slog.NewTextHandler(w.log, nil))
	w.client = mustNewClient(t, config, b)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- w.client.Run(ctx, w.handler) }()
	w.stop = sync.OnceValue(func() error {
		cancel()
		return receiveOrFail(t, done, "Run to end")
	})
	t.Cleanup(func() {
		w.stop()
		w.client.http.client.CloseIdleConnections()
		w.Close()
		server.Close()
	})
	return w.waitUntilConnected()
}

// waitUntilConnected waits until all wanted sockets are open.
func (f *fakeSlack) waitUntilConnected() *fakeSlack {
	f.Helper()
	waitUntil(f, "all sockets are open", func() bool {
		s := f.client.ConnectionState()
		return s.OpenSockets >= s.WantedSockets && s.Fault == ""
	})
	return f
}

// typeCommandLine lets somebody type a command, and returns the outcome.
func (f *fakeSlack) typeCommandLine(user, channel, line string) workspace.Answer {
	f.Helper()
	a, err := f.Slash(f.Context(), user, channel, line)
	if err != nil {
		f.Fatal(err)
	}
	return a
}

// invokeCommand types a command that must be acked, and returns what the handler received.
func (f *fakeSlack) invokeCommand(user, channel, line string) bot.Invocation {
	f.Helper()
	if a := f.typeCommandLine(user, channel, line); a.Outcome != workspace.Acked {
		f.Fatalf("%s: outcome = %s, want an ack", line, a.Outcome)
	}
	return receiveOrFail(f, f.handler.invocations, "the command")
}

// lastMessage returns the last message that somebody sees in a channel or thread.
func (f *fakeSlack) lastMessage(user, channel, thread string) workspace.Message {
	f.Helper()
	all := f.Thread(channel, thread, user)
	if len(all) == 0 {
		f.Fatalf("%s sees nothing in %s, want a message", user, channel)
	}
	return all[len(all)-1]
}

var postWithButtons = chat.Post{ButtonToken: "token-1", View: answer.View{
	Title: "Status of orders", Lead: answer.PlainText("All checks OK."),
	Buttons: []answer.Button{{Name: "Refresh"}, {Name: "Share"}},
}}

// isAcked reports whether an envelope has an ack, without waiting for it.
func (f *fakeSlack) isAcked(id string) bool {
	return slices.ContainsFunc(f.Deliveries(), func(d workspace.Delivery) bool { return d.ID == id && d.AckMS > 0 })
}

// sendRawEnvelope sends an envelope of any kind and waits for its ack.
func (f *fakeSlack) sendRawEnvelope(kind, payload string) {
	f.Helper()
	id, err := f.SendRaw("", kind, json.RawMessage(payload))
	if err != nil {
		f.Fatal(err)
	}
	waitUntil(f, "the envelope is acked", func() bool { return f.isAcked(id) })
}

// countLiveSockets counts the sockets on which Slack may send.
func (f *fakeSlack) countLiveSockets() (n int) {
	for _, s := range f.Sockets() {
		if !s.Ending {
			n++
		}
	}
	return n
}
