package disasters

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"

	"github.com/jackc/pgx/v5"
)

// drill is an application, and a dbbot that has only what dbbot init has written. Ana types, and Lee approves.
type drill struct {
	*worldtest.Conversation
	app         *application
	startServer func(testing.TB) hosted.Server
	store       string
	slackVars   map[string]string
	stopDbbot   func()

	requestID int64                 // of Ana's newest request
	replies   []worldtest.PageEvent // the answers and finished cards that Ana has read since the present disaster began
}

func startDrill(t *testing.T, startServer func(testing.TB) hosted.Server) *drill {
	t.Helper()
	d := newDrill(t, startServer)
	d.createConfiguration()
	d.startDbbot()
	d.StopClock()
	d.waitForStateBackup()
	return d
}

func newDrill(t *testing.T, startServer func(testing.TB) hosted.Server) *drill {
	t.Helper()
	w, _ := worldtest.NewEmptyWorld(t, programtest.TakeDatabases(t))
	d := &drill{
		Conversation: worldtest.NewConversation(t, w),
		app:          installApplication(t, startServer(t)),
		startServer:  startServer, store: t.TempDir(), slackVars: map[string]string{},
	}
	for _, name := range []string{"SLACK_API_URL", "SLACK_BOT_TOKEN", "SLACK_APP_TOKEN"} {
		d.slackVars[name], _ = w.LookupEnv(name)
	}
	return d
}

// createConfiguration sets no DBBOT_STATE_URL, so dbbot starts its private server, and backs it up into the same store.
// It returns what init has printed.
func (d *drill) createConfiguration(laterReplies ...programtest.Reply) (screen string) {
	d.T.Helper()
	dir, err := os.MkdirTemp("", "dbbot-") // the path of TempDir is too long for that server's socket
	testkit.FailOnError(d.T, err)
	d.T.Cleanup(func() { _ = os.RemoveAll(dir) })
	testkit.FailOnError(d.T, os.Chmod(dir, 0o755)) // under root, the server runs as another user

	vars := configtest.WithVariables(d.slackVars, "DIRECT_URL", worldtest.AdministratorURL(d.app.server))
	replies := append([]programtest.Reply{{Question: "Set this up?"}}, laterReplies...)
	screen = programtest.RunAtTerminal(d.T, vars, replies,
		"init", dir, "--name", "shop", "--environment", "production", "--migrations", d.app.folder.Dir,
		"--backups", d.store, "--lead", "lee, mia", "--channel", "orders")
	d.T.Log(screen)

	d.World.File = filepath.Join(dir, "dbbot.yml")
	d.World.State = privateserver.PersistentURL(filepath.Join(dir, "postgres")).Reveal()
	written, err := os.ReadFile(d.World.File)
	testkit.FailOnError(d.T, err)
	// Another program of this machine may use the default port.
	programtest.WriteFile(d.T, d.World.File, string(written)+"http: {listen: \"127.0.0.1:0\"}\n")
	return screen
}

func (d *drill) startDbbot() {
	d.T.Helper()
	d.World.Log = &programtest.LockedBuffer{}
	d.stopDbbot = d.World.ServeWithEnvironment(d.T, configtest.NewEnvironment(d.slackVars),
		d.World.OpenListener(d.T, "U0ANA"), 2)
}

func (d *drill) restartAfterInit(exported map[string]string, args []string) {
	d.T.Helper()
	vars := maps.Clone(exported)
	maps.Copy(vars, d.slackVars)
	replies := []programtest.Reply{
		{Question: "for it from now on", Answer: "yes"},
		{Question: "Set their passwords", Answer: "yes"},
		{Question: "role"},
	}
	d.T.Log(programtest.RunAtTerminal(d.T, vars, replies, append(args, filepath.Dir(d.World.File))...))

	d.stopDbbot()
	d.startDbbot()
}

// beginDisaster opens new pages, which close at the end of t.
func (d *drill) beginDisaster(t *testing.T) {
	d.ContinueInSubtest(t)
	d.replies = nil
	d.Person("ana")
	d.Person("lee")
}

// setDistance has an effect only at Neon.
func (d *drill) setDistance(roundTripTime time.Duration) {
	if network := d.app.server.Network; network != nil {
		network.SetRoundTripTime(roundTripTime)
	}
}

func (d *drill) takeBackup() {
	d.T.Helper()
	d.typeInSlack("/db backup now shop")
}

// waitForStateBackup waits for the backup of dbbot's own tables, from its first minute. A team's store has these backups too.
func (d *drill) waitForStateBackup() {
	d.T.Helper()
	clustertest.WaitUntil(d.T, "the store has a backup of dbbot's own tables", func() bool {
		manifests, _ := filepath.Glob(filepath.Join(d.store, "dbbot", "*", backup.ManifestFile)) // the pattern is valid
		return len(manifests) > 0
	})
}

func (d *drill) expectNextMigrationToRun() {
	d.T.Helper()
	column := fmt.Sprintf("note_%d", len(d.app.migrations))
	d.app.addMigration(d.T, "ALTER TABLE customers ADD COLUMN "+column+" text DEFAULT 'new';")
	d.typeInSlack("/db migrate up shop")

	d.app.visit(d.T, d.app.users[0].id, func(v visitor) { v.expectResult("SELECT "+column+" FROM customers", "new") })
}

func (d *drill) typeInSlack(command string) {
	d.T.Helper()
	d.Line = command
	d.SendMessage("ana", command)
	d.waitForAnswerOrFinishRequest()
}

func (d *drill) pressInSlack(button string) {
	d.T.Helper()
	d.Line = "press " + button
	if newest := d.replies[len(d.replies)-1]; worldtest.FindButtonInBlocks(newest.Message.Blocks, button) == nil {
		d.T.Fatalf("%s\nthe newest reply has no such button", d.Line)
	}
	d.ClickButton("ana", button, false)
	d.waitForAnswerOrFinishRequest()
}

// waitForAnswerOrFinishRequest returns after a private answer. Otherwise, it takes Ana's new request to its end.
func (d *drill) waitForAnswerOrFinishRequest() {
	d.T.Helper()
	const newestRequestSQL = "SELECT coalesce(max(id), 0) FROM dbbot.requests WHERE requester_user = 'U0ANA'"
	ana, previousID := d.Person("ana"), d.requestID
	d.PollState("an answer or a request", func(conn *pgx.Conn) error {
		return conn.QueryRow(d.T.Context(), newestRequestSQL).Scan(&d.requestID)
	}, func() bool { return d.requestID > previousID || ana.HasNewMessage(worldtest.LanePrivate) })

	if d.requestID == previousID {
		d.recordReply(ana.WaitForNext(d.T, worldtest.LanePrivate, false, d.Line))
		return
	}
	d.approveRequest()
	d.expectRequestToSucceed()
}

// approveRequest types the database's name if a form asks for it. With the policy of init, each request of Ana needs an approval.
func (d *drill) approveRequest() {
	d.T.Helper()
	lee := d.Person("lee")
	d.waitForCard(lee, "pending")
	d.ClickButton("lee", "Approve", false)

	d.waitForRequestState(func(state string) bool {
		return state != "pending" || lee.HasNewMessage(worldtest.LaneForm)
	})
	if lee.HasNewMessage(worldtest.LaneForm) {
		d.ExpectMessage("lee", worldtest.LaneForm, "", "Approve …")
		d.SubmitForm("lee", "shop")
	}
}

func (d *drill) expectRequestToSucceed() {
	d.T.Helper()
	state := d.waitForRequestState(func(state string) bool {
		return !slices.Contains([]string{"pending", "approved", "running"}, state)
	})

	d.recordReply(d.waitForCard(d.Person("ana"), state))
	if state != "succeeded" {
		d.T.Fatalf("state = %s, want succeeded; dbbot's log:\n%s", state, d.World.Log)
	}
}

func (d *drill) waitForRequestState(isWanted func(state string) bool) (state string) {
	d.T.Helper()
	d.PollState("the next state of the request", func(conn *pgx.Conn) error {
		return conn.QueryRow(d.T.Context(), "SELECT state FROM dbbot.requests WHERE id = $1", d.requestID).Scan(&state)
	}, func() bool { return isWanted(state) })
	return state
}

// waitForCard returns the request's card in the channel, once the card shows the state.
func (d *drill) waitForCard(person *worldtest.Listener, state string) worldtest.PageEvent {
	d.T.Helper()
	want := fmt.Sprintf("… Request #%d · %s …", d.requestID, state)
	return person.WaitForText(d.T, worldtest.LaneChannel.InChannel(d.Channel), d.Line, want)
}

func (d *drill) recordReply(reply worldtest.PageEvent) {
	d.T.Helper()
	d.replies = append(d.replies, reply)
	d.T.Logf("%s\n%s", d.Line, reply.ShownText())
}
