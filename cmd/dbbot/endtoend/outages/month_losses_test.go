package outages

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/ops"
)

const customersSQL = "SELECT concat(id, ' ', name) FROM customers ORDER BY id"

// addCustomersForBackup gives the next backup rows that no earlier one has.
func (m *month) addCustomersForBackup() {
	m.exec(m.app, "INSERT INTO customers (name) SELECT 'Ada' FROM generate_series(1, 10)")
	m.savedCustomers = m.queryTexts(m.app, customersSQL)
}

// loseAndRestoreRows follows "Rows were deleted" in the manual. The application adds more rows than it has lost.
func (m *month) loseAndRestoreRows() {
	m.exec(m.app, "DELETE FROM customers WHERE id % 2 = 0",
		"INSERT INTO customers (name) SELECT 'Ada' FROM customers, generate_series(1, 2) LIMIT 50")
	remaining := m.queryTexts(m.app, customersSQL)

	offer := m.awaitNextMessage("/db restore has answered", func() { m.typeCommand(monthEngineer, "restore") })
	copyCard := m.pressFirstButton(offer)
	m.pressFirstButton(copyCard)

	present := m.queryTexts(m.app, customersSQL)
	missing := ops.Filter(slices.Concat(m.savedCustomers, remaining), func(row string) bool {
		return !slices.Contains(present, row)
	})
	m.failOnHarm(describeDifference("missing customers", missing, []string{}))
}

// pressFirstButton returns the card of the request that the button has made, once that has ended, or else the answer.
func (m *month) pressFirstButton(message workspace.Message) workspace.Message {
	button := worldtest.FindFirstButtonName(message.Blocks)
	next := m.awaitNextMessage(button+" has had an effect", func() { m.pressButton(monthEngineer, message, button) })
	if next.Ephemeral {
		return next
	}

	request := m.findLastRestoreRequest()
	if m.hasRow("requests WHERE state = 'pending' AND id = " + request) {
		m.approveRequest(request)
	} else {
		m.approvals = append(m.approvals, request+" ")
	}

	m.waitUntilIdle()
	if !m.hasRow("requests WHERE state = 'succeeded' AND id = " + request) {
		m.fail("request " + request + " has not succeeded")
	}
	return m.listCards(request)[0]
}

func (m *month) findLastRestoreRequest() string {
	const lastSQL = "SELECT coalesce(max(id), 0) FROM dbbot.requests WHERE command ~ '^(restore|rewind) '"
	return m.queryTexts(m.stateConn, lastSQL)[0]
}

// awaitNextMessage repeats an action until the engineer has the card of a new restore, or an answer about one.
func (m *month) awaitNextMessage(effect string, act func()) (next workspace.Message) {
	listAnswers := func() []workspace.Message {
		return ops.Filter(m.space.Messages(monthChannel, monthEngineer), func(message workspace.Message) bool {
			return message.Ephemeral && strings.HasPrefix(worldtest.FindFirstButtonName(message.Blocks), "Restore ")
		})
	}
	earlierAnswers := len(listAnswers())
	earlierRequest := m.findLastRestoreRequest()

	hasNextMessage := func() bool {
		messages := listAnswers()[earlierAnswers:]
		if request := m.findLastRestoreRequest(); request != earlierRequest {
			messages = m.listCards(request)
		}

		if len(messages) > 0 {
			next = messages[len(messages)-1]
		}
		return len(messages) > 0
	}
	m.repeatUntil(effect, hasNextMessage, act)
	return next
}
