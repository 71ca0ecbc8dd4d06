package endtoend

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

// drill is an application, and a dbbot that has only what dbbot init has written. Ana types, and Lee approves.
type drill struct {
	*conversation
	app         *application
	startServer func(testing.TB) hosted.Server
	store       string
	slackVars   map[string]string
	stopDbbot   func()

	requestID int64       // of Ana's newest request
	replies   []pageEvent // the answers and finished cards that Ana has read since the present disaster began
}

func startDrill(t *testing.T, startServer func(testing.TB) hosted.Server) *drill {
	t.Helper()
	w, _ := emptyWorld(t, programtest.TakeDatabases(t))
	d := &drill{
		conversation: newConversation(t, w),
		app:          installApplication(t, startServer(t)),
		startServer:  startServer, store: t.TempDir(), slackVars: map[string]string{},
	}
	for _, name := range []string{"SLACK_API_URL", "SLACK_BOT_TOKEN", "SLACK_APP_TOKEN"} {
		d.slackVars[name], _ = w.env(name)
	}

	d.createConfiguration()
	d.startDbbot()
	d.stopClock()
	d.waitForStateBackup()
	return d
}

// createConfiguration sets no DBBOT_STATE_URL, so dbbot starts its private server, and backs it up into the same store.
func (d *drill) createConfiguration() {
	d.t.Helper()
	dir, err := os.MkdirTemp("", "dbbot-") // the path of TempDir is too long for that server's socket
	testkit.FailOnError(d.t, err)
	d.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	testkit.FailOnError(d.t, os.Chmod(dir, 0o755)) // under root, the server runs as another user

	vars := configtest.WithVariables(d.slackVars, "DIRECT_URL", administratorURL(d.app.server))
	d.t.Log(programtest.RunAtTerminal(d.t, vars, []programtest.Reply{{Question: "Create the role"}},
		"init", dir, "--name", "orders", "--environment", "production", "--migrations", d.app.folder.Dir,
		"--backups", d.store, "--lead", "lee, mia", "--channel", "orders"))

	d.world.file = filepath.Join(dir, "dbbot.yml")
	d.world.state = privateserver.PersistentURL(filepath.Join(dir, "postgres")).Reveal()
	written, err := os.ReadFile(d.world.file)
	testkit.FailOnError(d.t, err)
	// Another program of this machine may use the default port.
	programtest.WriteFile(d.t, d.world.file, string(written)+"http: {listen: \"127.0.0.1:0\"}\n")
}

func (d *drill) startDbbot() {
	d.t.Helper()
	d.world.log = &programtest.LockedBuffer{}
	d.stopDbbot = d.world.serveWithEnvironment(d.t, configtest.NewEnvironment(d.slackVars), d.world.openListener(d.t, "U0ANA"), 2)
}

func (d *drill) restartAfterInit(exported map[string]string, args []string) {
	d.t.Helper()
	vars := maps.Clone(exported)
	maps.Copy(vars, d.slackVars)
	replies := []programtest.Reply{
		{Question: "for it from now on", Answer: "yes"},
		{Question: "Set their passwords", Answer: "yes"},
		{Question: "role"},
	}
	d.t.Log(programtest.RunAtTerminal(d.t, vars, replies, append(args, filepath.Dir(d.world.file))...))

	d.stopDbbot()
	d.startDbbot()
}

// beginDisaster opens new pages, which close at the end of t.
func (d *drill) beginDisaster(t *testing.T) {
	d.continueInSubtest(t)
	d.replies = nil
	d.person("ana")
	d.person("lee")
}

// setDistance has an effect only at Neon.
func (d *drill) setDistance(roundTripTime time.Duration) {
	if network := d.app.server.Network; network != nil {
		network.SetRoundTripTime(roundTripTime)
	}
}

func (d *drill) takeBackup() {
	d.t.Helper()
	d.typeInSlack("/db backup now orders")
}

// waitForStateBackup waits for the backup of dbbot's own tables, from its first minute. A team's store has these backups too.
func (d *drill) waitForStateBackup() {
	d.t.Helper()
	clustertest.WaitUntil(d.t, "the store has a backup of dbbot's own tables", func() bool {
		manifests, _ := filepath.Glob(filepath.Join(d.store, "dbbot", "*", backup.ManifestFile)) // the pattern is valid
		return len(manifests) > 0
	})
}

func (d *drill) expectNextMigrationToRun() {
	d.t.Helper()
	column := fmt.Sprintf("note_%d", len(d.app.migrations))
	d.app.addMigration(d.t, "ALTER TABLE customers ADD COLUMN "+column+" text DEFAULT 'new';")
	d.typeInSlack("/db migrate up orders")

	d.app.visit(d.t, d.app.users[0].id, func(v visitor) { v.expectResult("SELECT "+column+" FROM customers", "new") })
}

func (d *drill) typeInSlack(command string) {
	d.t.Helper()
	d.line = command
	d.sendMessage("ana", command)
	d.waitForAnswerOrFinishRequest()
}

func (d *drill) pressInSlack(button string) {
	d.t.Helper()
	d.line = "press " + button
	if newest := d.replies[len(d.replies)-1]; findButtonInBlocks(newest.Message.Blocks, button) == nil {
		d.t.Fatalf("%s\nthe newest reply has no such button", d.line)
	}
	d.clickButton("ana", button, false)
	d.waitForAnswerOrFinishRequest()
}

// waitForAnswerOrFinishRequest returns after a private answer. Otherwise, it takes Ana's new request to its end.
func (d *drill) waitForAnswerOrFinishRequest() {
	d.t.Helper()
	const newestRequestSQL = "SELECT coalesce(max(id), 0) FROM dbbot.requests WHERE requester_user = 'U0ANA'"
	ana, previousID := d.person("ana"), d.requestID
	d.pollState("an answer or a request", func(conn *pgx.Conn) error {
		return conn.QueryRow(d.t.Context(), newestRequestSQL).Scan(&d.requestID)
	}, func() bool { return d.requestID > previousID || ana.hasNewMessage(lanePrivate) })

	if d.requestID == previousID {
		d.recordReply(ana.waitForNext(d.t, lanePrivate, false, d.line))
		return
	}
	d.approveRequest()
	d.expectRequestToSucceed()
}

// approveRequest types the database's name if a form asks for it. With the policy of init, each request of Ana needs an approval.
func (d *drill) approveRequest() {
	d.t.Helper()
	lee := d.person("lee")
	d.waitForCard(lee, "pending")
	d.clickButton("lee", "Approve", false)

	d.waitForRequestState(func(state string) bool { return state != "pending" || lee.hasNewMessage(laneForm) })
	if lee.hasNewMessage(laneForm) {
		d.expectMessage("lee", laneForm, "", "Approve …")
		d.submitForm("lee", "orders")
	}
}

func (d *drill) expectRequestToSucceed() {
	d.t.Helper()
	state := d.waitForRequestState(func(state string) bool {
		return !slices.Contains([]string{"pending", "approved", "running"}, state)
	})

	d.recordReply(d.waitForCard(d.person("ana"), state))
	if state != "succeeded" {
		d.t.Fatalf("state = %s, want succeeded; dbbot's log:\n%s", state, d.world.log)
	}
}

func (d *drill) waitForRequestState(isWanted func(state string) bool) (state string) {
	d.t.Helper()
	d.pollState("the next state of the request", func(conn *pgx.Conn) error {
		return conn.QueryRow(d.t.Context(), "SELECT state FROM dbbot.requests WHERE id = $1", d.requestID).Scan(&state)
	}, func() bool { return isWanted(state) })
	return state
}

// waitForCard returns the request's card in the channel, once the card shows the state.
func (d *drill) waitForCard(person *listener, state string) pageEvent {
	d.t.Helper()
	want := fmt.Sprintf("… Request #%d · %s …", d.requestID, state)
	return person.waitForText(d.t, laneChannel.inChannel(d.channel), d.line, want)
}

func (d *drill) recordReply(reply pageEvent) {
	d.t.Helper()
	d.replies = append(d.replies, reply)
	d.t.Logf("%s\n%s", d.line, reply.text())
}

func (l *listener) hasNewMessage(where lane) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.queued[where], func(h pageEvent) bool { return h.event != "changed" })
}
