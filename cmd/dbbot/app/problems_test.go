package app

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// problemRow says how to cause and repair one kind of problem.
type problemRow struct {
	pattern  string   // matches what every place says about the problem
	settings []string // lines for the database in dbbot.yml
	pasted   string   // an error that the problem causes; the default is an unrelated one

	isOnlyWarningInStatus bool // although its alarm is urgent

	prepare       problemStep // before dbbot starts; may be nil
	cause, repair problemStep
}

func TestEachKindOfProblemHasARow(t *testing.T) {
	for _, d := range problem.ListKinds() {
		if _, hasRow := problemRows[d.Kind]; !hasRow {
			t.Errorf("problemRows lacks the kind %s", d.Kind)
		}
	}
}

func TestProblemIsEverywhereAfterRestartAndNowhereAfterRepair(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()

	for kind, row := range problemRows {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, kind, row)
			w.start()
			w.createAgentToken()

			row.cause(w)
			w.checkUntilAlarmIs(true)

			restart(w)
			w.expectInAllPlaces(true)

			row.repair(w)
			w.checkUntilAlarmIs(false)
			w.expectInAllPlaces(false)
		})
	}
}

// checkUntilAlarmIs runs the background checks until the alarm is open or over. A derived kind has none.
func (w *world) checkUntilAlarmIs(wantsOpen bool) {
	if w.kind.Definition().IsDerived {
		return
	}

	clustertest.WaitUntil(w.t, fmt.Sprint("the alarm is open: ", wantsOpen), func() bool {
		w.runChecks()
		return w.hasAlarm() == wantsOpen
	})
	w.waitUntilIdle()
}

// listPlaces returns a reader for each place that the problem concerns.
func (w *world) listPlaces() map[string]func() (string, error) {
	definition := w.kind.Definition()
	places := map[string]func() (string, error){"home tab": w.readHomeTab, "MCP": w.readStatusAsAgent}
	if !definition.IsDerived && definition.Urgency != problem.Silent {
		places["channel"] = w.readOpenAlarms
	}

	questions := []string{
		"status shop",
		"timeline shop",
		cmp.Or(w.row.pasted, `ERROR: invalid input syntax for type uuid: "7"`),
	}
	if w.kind.IsUrgent() && !w.row.isOnlyWarningInStatus {
		questions = append(questions, "how big is the database")
	}
	if slices.Contains(definition.Subjects, problem.Backups) {
		questions = append(questions, "backup list shop")
	}
	if slices.Contains(definition.Subjects, problem.Migrations) {
		questions = append(questions, "migrate status shop")
	}

	for _, question := range questions {
		places[question] = func() (string, error) { return w.ask(question) }
	}
	return places
}

// pastEventPattern matches the lines of a timeline about problems that have ended.
var pastEventPattern = regexp.MustCompile(`.* It is OK again\.`)

func (w *world) expectInAllPlaces(wantsOpen bool) {
	pattern := regexp.MustCompile("(?i)" + w.row.pattern)

	var readers sync.WaitGroup // at the same time, they share a reading of the database
	for place, read := range w.listPlaces() {
		readers.Go(func() {
			text, err := read()
			isShown := pattern.MatchString(pastEventPattern.ReplaceAllString(text, ""))
			if err != nil || isShown != wantsOpen {
				w.t.Errorf("%s: want a match of %s: %t, got %v:\n%s", place, pattern, wantsOpen, err, text)
			}
		})
	}
	readers.Wait()
}

func (w *world) ask(question string) (string, error) {
	view, err := w.app.Bot.AnswerTerminalQuestion(w.t.Context(), ops.Person{}, question)
	return view.FirstAnswer().FormatText(), err
}

// readOpenAlarms returns the messages that people can acknowledge.
func (w *world) readOpenAlarms() (text string, _ error) {
	for _, message := range w.slack.Messages(problemChannel, "") {
		if strings.Contains(string(message.Blocks), incidents.Acknowledge) {
			text += programtest.MessageText(message)
		}
	}
	return text, nil
}

func (w *world) readHomeTab() (text string, err error) {
	ana := ops.PersonID{Team: "T0DEMO", User: problemUser}
	w.app.Bot.HandleHomeVisit(w.t.Context(), bot.HomeVisit{
		Who: ana, IdempotencyKey: rand.Text(), ReceivedAt: time.Now(),
	})

	// A redrawing that has begun later takes the place of this one, and may not have ended yet.
	clustertest.WaitUntil(w.t, "the home tab is complete", func() bool {
		var home struct{ Blocks json.RawMessage }
		err = json.Unmarshal(w.slack.Home(problemUser, w.slackAppID), &home)
		text = programtest.BlocksText(home.Blocks)
		return !strings.Contains(text, "dbbot is still reading")
	})
	return text, err
}

func (w *world) readStatusAsAgent() (string, error) {
	const call = `{"jsonrpc": "2.0", "id": 1, "method": "tools/call",
		"params": {"name": "read", "arguments": {"command": "status"}}}`

	request := httptest.NewRequestWithContext(w.t.Context(), "POST", "http://localhost/mcp", strings.NewReader(call))
	request.Header.Set("Authorization", "Bearer "+w.agentToken)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Accept", "application/json, text/event-stream")
	response := httptest.NewRecorder()
	w.app.agents.ServeHTTP(response, request)

	var reply struct {
		Result struct {
			Content []struct{ Text string }
			IsError bool
		}
	}
	err := json.Unmarshal(response.Body.Bytes(), &reply)
	if err != nil || reply.Result.IsError || len(reply.Result.Content) == 0 {
		return "", fmt.Errorf("the agent got no status: %s", response.Body)
	}
	return reply.Result.Content[0].Text, nil
}

func (w *world) createAgentToken() {
	w.typeCommand("agent")
	clustertest.WaitUntil(w.t, "the agent has a token", func() bool {
		texts := ops.Map(w.slack.Messages(problemChannel, problemUser), programtest.MessageText)
		w.agentToken = regexp.MustCompile(`dbbot_agent_\w+`).FindString(strings.Join(texts, " "))
		return w.agentToken != ""
	})
}
