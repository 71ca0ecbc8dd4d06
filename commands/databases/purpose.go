package databases

import (
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/backends"
)

// purposeWarnings tell approvers what the application loses with such a session.
var purposeWarnings = map[postgres.Purpose]string{
	postgres.Listener:       "Its client misses them until it listens again.",
	postgres.AdvisoryHolder: "Another worker can then take the lock, and run the same jobs.",
	postgres.AdvisoryWaiter: "It may be a standby worker, which then cannot take over.",
}

// FormatSignalCommand returns what people type to signal a session for which there is no button.
func FormatSignalCommand(signal backends.Signal, target ops.Target, pid int) string {
	return fmt.Sprintf("/db %s %d %s", signal, pid, command.QuoteArg(target.Database))
}

// ExplainMissingButton returns a line with the way to end a session that has a purpose, and none for other sessions.
func ExplainMissingButton(target ops.Target, s postgres.Session) []answer.Text {
	isOwn := strings.HasPrefix(s.Application, ops.DbbotUser) // no command ends these
	if s.Purpose == "" || isOwn {
		return nil
	}

	typed := answer.LiteralSpan(FormatSignalCommand(backends.TerminateSession, target, s.PID))
	return []answer.Text{
		answer.Textf("Session %d %s, maybe on purpose. To end it anyway, type %v.", s.PID, s.Purpose.Describe(), typed),
	}
}

// refuseButton is for a session that has got its purpose since the button was shown.
func refuseButton(database ops.Target, target backends.SignalTarget) *ops.Error {
	return &ops.Error{
		Message: fmt.Sprintf("Session %d %s, so no button ends it.", target.PID, target.Purpose.Describe()),
		Hint:    "To do it anyway, type " + FormatSignalCommand(target.Signal, database, target.PID),
	}
}

// warnOfPurpose returns nil for an ordinary session.
func warnOfPurpose(purpose postgres.Purpose) answer.Text {
	if purpose == "" {
		return nil
	}
	return answer.Textf("This session %s. %s", purpose.Describe(), purposeWarnings[purpose])
}

// DescribeStandbys returns a note about the sessions that wait for an advisory lock, or no line.
func DescribeStandbys(locks postgres.Locks) []answer.Text {
	if len(locks.Standbys) == 0 {
		return nil
	}

	longest := locks.Standbys[0]
	note := answer.Textf("Session %d has waited %s for an advisory lock of session %d, as standby workers do.",
		longest.PID, longest.Waited, longest.BlockerPIDs[0])
	if len(locks.Standbys) > 1 {
		note = answer.Textf("%v In all, %d sessions wait for such locks.", note, len(locks.Standbys))
	}
	return []answer.Text{note}
}
