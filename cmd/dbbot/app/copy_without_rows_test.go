package app

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// waitForReply types a line, and waits for a new message with a text.
func (w *world) waitForReply(line, want string) {
	earlier := len(w.slack.Messages(problemChannel, problemUser))
	w.typeCommand(line)

	clustertest.WaitUntil(w.t, "the reply to "+line+" says: "+want, func() bool {
		messages := w.slack.Messages(problemChannel, problemUser)
		return len(messages) > earlier && strings.Contains(programtest.MessageText(messages[len(messages)-1]), want)
	})
}

func TestCopyAndItsRowsSayWhichRowsAreNotInTheBackup(t *testing.T) {
	w := newRestoringWorld(t, asOwner(`
		CREATE TABLE visitors (id int PRIMARY KEY);
		CREATE TABLE visits (id int PRIMARY KEY, visitor int REFERENCES visitors ON DELETE CASCADE);
		INSERT INTO visitors VALUES (1), (2);
		INSERT INTO visits VALUES (1, 1), (2, 2)`))
	w.config = strings.Replace(w.config, "notify: failures", "notify: failures, without_rows: [visits]", 1)
	w.start()
	const omitted = "The rows of visits are not in this backup."

	name, card := w.copyBackup(w.createBackup(), "")
	expectText(t, card, omitted)
	expectText(t, card, "but dbbot could not compare visits")

	w.exec("DELETE FROM visitors WHERE id = 1")
	w.waitForReply("restore shop copy="+name, omitted)
	w.waitForReply("restore rows "+name+" shop visits", omitted)

	plan, _ := w.carryOut("restore rows " + name + " shop visitors")
	expectText(t, plan, omitted)
}
