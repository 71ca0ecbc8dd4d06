package outages

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const (
	monthChannel  = "C0ORDERS"
	monthEngineer = "U0ANA"

	// repeatActionDelay is how long people wait for a reaction. On a busy machine, dbbot can miss Slack's three seconds.
	repeatActionDelay = 5 * time.Second
)

// listMessages returns what everybody sees in the channel.
func (m *month) listMessages() []workspace.Message { return m.space.Messages(monthChannel, "U0GUS") }

// listStoredMessages returns the messages in the channel whose rows in dbbot's outbox meet a condition.
func (m *month) listStoredMessages(condition string) []workspace.Message {
	stamps := m.queryTexts(m.stateConn, "SELECT stamp FROM dbbot.messages WHERE "+condition)
	return ops.Filter(m.listMessages(), func(message workspace.Message) bool { return slices.Contains(stamps, message.TS) })
}

func (m *month) listCards(request string) []workspace.Message {
	return m.listStoredMessages("kind = 'card' AND request = " + request)
}

func filterByButton(messages []workspace.Message, button string) []workspace.Message {
	return ops.Filter(messages, func(message workspace.Message) bool {
		return worldtest.FindButtonInBlocks(message.Blocks, button) != nil
	})
}

// repeatUntil repeats a person's action until it has had its effect.
func (m *month) repeatUntil(effect string, hasEffect func() bool, act func()) {
	m.waitUntil(effect, func() bool {
		act()
		if !clustertest.Poll(m.t.Context(), repeatActionDelay, hasEffect) {
			m.waitUntilIdle()
		}
		return hasEffect()
	})
}

func (m *month) typeCommand(user, words string) {
	_, err := m.space.Slash(m.t.Context(), user, monthChannel, "/db "+words)
	testkit.FailOnError(m.t, err)
}

// pressButton ignores errors, because the message may just have changed. Callers check the effect.
func (m *month) pressButton(user string, message workspace.Message, button string) {
	_, _ = m.space.Act(m.t.Context(), user, monthChannel, message.TS,
		worldtest.FindButtonInBlocks(message.Blocks, button))
}

// decide presses a button of a card, and fills in the form if one opens. It returns when dbbot has recorded the attempt.
func (m *month) decide(user, request, button string) {
	cards := filterByButton(m.listCards(request), button)
	if len(cards) != 1 {
		m.fail("want one card of request " + request + " with the button " + button)
	}

	lastEntry := m.queryTexts(m.stateConn, "SELECT seq FROM dbbot.audit_head")[0]
	submittedForm := m.findForm(user).ID
	submitFormAndCheck := func() bool {
		if form := m.findForm(user); form.ID != "" && form.ID != submittedForm {
			submittedForm = form.ID
			_, state := worldtest.BuildFormState(form, "shop")
			encoded, _ := json.Marshal(state)                            // maps of strings can always be encoded
			_, _ = m.space.Submit(m.t.Context(), user, form.ID, encoded) // a later form may have replaced it
		}
		return m.hasRow("audit WHERE seq > " + lastEntry + " AND request = " + request + " AND member = " + ops.QuoteLiteral(user))
	}
	m.repeatUntil(user+" has pressed "+button, submitFormAndCheck, func() { m.pressButton(user, cards[0], button) })
}

func (m *month) findForm(user string) (form worldtest.View) {
	if views := m.space.Views(user); len(views) > 0 {
		testkit.FailOnError(m.t, json.Unmarshal(views[len(views)-1], &form))
	}
	return form
}

// askerCount people take turns with the questions, so that nobody reaches the rate limit.
const askerCount = 20

func formatAskerID(turn int) string { return "U0ASKER" + strconv.Itoa(turn%askerCount) }

func addAskers(cfg *workspace.Config) {
	channel := &cfg.Channels[slices.IndexFunc(cfg.Channels, func(c workspace.Channel) bool { return c.ID == monthChannel })]
	for turn := range askerCount {
		id := formatAskerID(turn)
		cfg.People = append(cfg.People, workspace.Person{ID: id, Name: strings.ToLower(id), RealName: id})
		channel.Members = append(channel.Members, id)
	}
}

// ask returns the complete answer to a question.
func (m *month) ask(question string) (text string) {
	user := formatAskerID(m.questionCount)
	m.questionCount++

	listAnswers := func() []workspace.Message {
		return ops.Filter(m.space.Messages(monthChannel, user), func(message workspace.Message) bool { return message.Ephemeral })
	}
	earlierCount := len(listAnswers())
	m.typeCommand(user, question+" shop")

	clustertest.Poll(m.t.Context(), minSettleTimeout, func() bool {
		if answers := listAnswers(); len(answers) > earlierCount {
			text = programtest.MessageText(answers[len(answers)-1])
		}
		return text != "" && !strings.Contains(text, bot.WaitingText)
	})
	return text
}
