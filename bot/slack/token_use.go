package slack

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// TokenUseMonitor notices other programs that use the same app-level token. Slack sends each command to only one of all
// connections, so that sometimes the other program would get it. Instances of this installation are expected.
type TokenUseMonitor struct {
	Log             *slog.Logger
	ConnectionState func() ConnectionState
	CountInstances  func(ctx context.Context) (int, error)                     // includes this instance
	PostOnce        func(ctx context.Context, key string, v answer.View) error // posts only one message for all instances

	Recount func() // makes Slack count the connections again

	recountedAt        time.Time
	lastInstanceCount  int
	instancesChangedAt time.Time
	isReported         bool
}

const tokenUseInterval = 15 * time.Second

// instanceSettleDelay is how long Slack may still count the connections of an instance that has stopped.
const instanceSettleDelay = time.Minute

// CountForeignConnections returns the number of connections that belong to no instance. An instance that replaces a connection
// has one more for some seconds.
func CountForeignConnections(s ConnectionState, instances int) int {
	if instances > 1 {
		return max(0, s.ForeignConnections-(instances-1)*s.WantedSockets-1)
	}
	return s.ForeignConnections
}

// MayCountEndedInstance reports whether Connections may include an instance that ended at that time. Slack counts only
// when a socket opens, which can be hours ago.
func (c ConnectionState) MayCountEndedInstance(endedAt time.Time) bool {
	return c.LastHelloAt.Before(endedAt.Add(instanceSettleDelay))
}

// Run checks the connections regularly until ctx ends.
func (t *TokenUseMonitor) Run(ctx context.Context) {
	for ops.Sleep(ctx, tokenUseInterval) {
		if err := t.ReportForeignConnections(ctx); err != nil && ctx.Err() == nil {
			t.Log.Debug("whether another program uses the same token is not known", "cause", err)
		}
	}
}

// ReportForeignConnections posts a warning once if Slack counts too many connections, unless an instance has just come or gone.
func (t *TokenUseMonitor) ReportForeignConnections(ctx context.Context) error {
	instances, err := t.CountInstances(ctx)
	if err != nil || instances == 0 { // after an outage of the state database, not even this instance may be counted
		t.lastInstanceCount = 0 // treat the next count as a change, because some instances may still be missing in it
		return err
	}
	if instances != t.lastInstanceCount {
		t.lastInstanceCount, t.instancesChangedAt = instances, time.Now()
	}
	s := t.ConnectionState()
	foreign := CountForeignConnections(s, instances)
	switch {
	case foreign == 0:
		t.isReported = false
	case !t.isReported && s.LastHelloAt.Sub(t.instancesChangedAt) >= instanceSettleDelay:
		key := "second program " + s.LastHelloAt.UTC().Format(time.DateOnly)
		err = t.PostOnce(ctx, key, secondProgramView(s.Connections, foreign))
		t.isReported = err == nil
	case !t.isReported && t.needsRecount():
		t.recountedAt = time.Now()
		t.Recount()
	}
	return err
}

// needsRecount is true once after the instances have settled. Slack would count again only after hours.
func (t *TokenUseMonitor) needsRecount() bool {
	return time.Since(t.instancesChangedAt) >= instanceSettleDelay && t.recountedAt.Before(t.instancesChangedAt)
}

// RecountConnections replaces one socket, because Slack counts the connections only when one opens.
func (c *Client) RecountConnections() {
	if s, exists := ops.Find(c.status.allSockets(), (*socket).isLive); exists {
		s.handleCloseWarning("refresh_requested")
	}
}

func secondProgramView(connections, foreign int) answer.View {
	lead := fmt.Sprintf("Slack counts %d connections of this app, and %d of them belong to no dbbot of this installation. "+
		"Slack hands each command and each click to one of them: "+
		"part of what people type is answered by the other program, or by nobody.", connections, foreign)

	return answer.View{
		Title: "Another program uses dbbot's Slack token", Severity: ops.Warning,
		Lead: answer.PlainText(lead),
		Parts: []answer.Part{{Section: &answer.Section{
			Title: "What to do", Summary: answer.PlainText("stop the other program, or give it a Slack app of its own"),
			Lines: answer.NonEmptyLines(
				"Often it is a dbbot on somebody's laptop or in staging. “/db ping” counts the connections.",
				"If it is your second instance, each has its own requests and audit log. "+
					"Give both the same state.url."),
		}}},
	}
}
