package databases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/backends"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

// SessionEnder reads one session, and ends it or its query. Its errors are *ops.Error. They wrap ops.ErrUnavailable or ops.ErrOutcomeUnclear
// where these apply.
type SessionEnder interface {
	ReadBackend(ctx context.Context, database string, pid int) (b backends.Backend, exists bool, err error)
	SignalSession(ctx context.Context, database string, target backends.SignalTarget, sent func()) (backends.TargetState, error)
	AwaitTargetState(ctx context.Context, database string, target backends.SignalTarget) (backends.TargetState, error)
}

func CancelQueryCommand(sessions SessionEnder) command.Command {
	return command.ChangeCommand(sessionSignalChange{
		sessions: sessions, signal: backends.CancelQuery,
		TitleFormat: "Cancel the query of session %d",
		effectText: "The query stops with an error and the session stays. " +
			"A longer transaction keeps its locks until the client rolls it back.",
		queryTitle:  "Its query, without values",
		signalPhase: "asking it to stop",
		waitPhase:   "waiting until it stops",
		doneTitles: map[backends.TargetState]string{
			backends.WorkEnded:    "The query of session %d was cancelled",
			backends.SessionEnded: "Session %d has ended",
		},
		doneTexts: map[backends.TargetState]string{
			backends.WorkEnded:    "The query has stopped. The session is still connected.",
			backends.SessionEnded: "dbbot cancelled its query, and the whole session has ended.",
		},
	}.newChange(command.CancelInfo))
}

// TerminateSessionCommand ends a session. PostgreSQL then rolls back the session's open transaction.
func TerminateSessionCommand(sessions SessionEnder) command.Command {
	return command.ChangeCommand(sessionSignalChange{
		sessions: sessions, signal: backends.TerminateSession,
		TitleFormat: "Terminate session %d",
		effectText: "The session ends: its open transaction is rolled back, its locks are released, " +
			"and its client loses the connection. What was committed stays.",
		queryTitle:  "Last statement, without values",
		signalPhase: "asking it to end",
		waitPhase:   "waiting until it ends",
		doneTitles:  map[backends.TargetState]string{backends.SessionEnded: "Session %d was terminated"},
		doneTexts: map[backends.TargetState]string{
			backends.SessionEnded: "The session has ended. Its uncommitted changes are rolled back.",
		},
	}.newChange(command.TerminateInfo))
}

// sessionSignalChange is the common part of cancel and terminate. The texts differ.
type sessionSignalChange struct {
	sessions SessionEnder
	signal   backends.Signal

	TitleFormat string                          // like all texts with %d, gets the pid
	effectText  string                          // shown to approvers
	queryTitle  string                          // title above the session's statement
	signalPhase string                          // phase of the progress before the signal is sent
	waitPhase   string                          // phase of the progress after that
	doneTitles  map[backends.TargetState]string // the states that mean success
	doneTexts   map[backends.TargetState]string
}

// wantedSession is a session as a person or a button named it.
type wantedSession struct {
	target                  ops.Target
	pid                     int
	sessionStart, workStart *time.Time // nil if typed without them
	idleSince               *time.Time
}

// SessionSignalPlan is what people approve. The duration and the number of waiting sessions change while people read, so they are
// only in the view.
type SessionSignalPlan struct {
	Alias         string     `json:"alias"` // the database's name in the configuration
	SystemID      string     `json:"system"`
	Database      string     `json:"database"`
	PID           int        `json:"pid"`
	SessionStart  time.Time  `json:"started"`
	WorkStart     *time.Time `json:"since"` // start of the query, or of the transaction; nil if none was open
	User          string     `json:"user"`
	Application   string     `json:"application"`
	ClientAddress string     `json:"client"`

	IdleSince *time.Time       `json:"idle,omitempty"`    // see backends.SignalTarget
	Purpose   postgres.Purpose `json:"purpose,omitempty"` // only if the command was typed
}

func (s SessionSignalPlan) signalTarget(signal backends.Signal) backends.SignalTarget {
	return backends.SignalTarget{
		Signal: signal, SystemID: s.SystemID, Database: s.Database, PID: s.PID, SessionStart: s.SessionStart, WorkStart: s.WorkStart,
		IdleSince: s.IdleSince, Purpose: s.Purpose,
	}
}

func (s sessionSignalChange) newChange(about command.CommandInfo) command.Change[wantedSession, SessionSignalPlan] {
	return command.Change[wantedSession, SessionSignalPlan]{
		CommandInfo: about, Parse: parseSession, Plan: s.plan, Run: s.run, InspectOrphaned: s.inspectOrphaned,
	}
}

func parseSession(v command.Values) (w wantedSession, target ops.Target, err error) {
	w.target = v.Databases()[0]
	w.pid, _ = v.Number("pid")
	times := map[string]**time.Time{
		command.SessionStartArg.Name: &w.sessionStart, command.WorkStartArg.Name: &w.workStart, command.IdleSinceArg.Name: &w.idleSince,
	}
	for name, field := range times {
		text := v.Word(name)
		if text == "" {
			continue
		}
		start, err := time.Parse(time.RFC3339Nano, text)
		includesLaterSessions := field == &w.idleSince && time.Until(start) > maxClockDifference
		if err != nil || includesLaterSessions {
			return w, w.target, &ops.Error{
				Message: fmt.Sprintf("“%s=%s” is not a valid time.", name, parse.FormatTypedWords([]parse.Word{{Text: text}})),
				Hint:    "Buttons fill this in. Leave it out when you type the command.",
			}
		}
		*field = &start
	}
	return w, w.target, nil
}

func (s sessionSignalChange) plan(ctx context.Context, w wantedSession) (planned command.PlannedChange[SessionSignalPlan], err error) {
	b, exists, err := s.sessions.ReadBackend(ctx, w.target.Database, w.pid)
	if err != nil {
		return planned, err
	}
	refuse := func(message string) (command.PlannedChange[SessionSignalPlan], error) {
		return planned, &ops.Error{Message: message, Hint: "/db locks " + command.QuoteArg(w.target.Database) + " shows who blocks whom now."}
	}
	if !exists {
		return refuse(fmt.Sprintf("Session %d does not exist on %s.", w.pid, answer.ShortName(w.target.Database)))
	}
	if b.SessionStart != nil && w.sessionStart != nil && !w.sessionStart.Equal(*b.SessionStart) {
		return refuse(fmt.Sprintf("Session %d has ended. Another session now has its number.", w.pid))
	}
	if err := b.SignalRefusal(s.signal); err != nil {
		return planned, err
	}
	target := b.SignalTarget(s.signal)
	hasOtherWork := w.workStart != nil && (target.WorkStart == nil || !w.workStart.Equal(*target.WorkStart))
	if hasOtherWork || w.idleSince != nil && !isIdleSince(b, *w.idleSince) {
		return refuse(fmt.Sprintf("Session %d is now doing something else.", w.pid))
	}

	isFromButton := w.sessionStart != nil || w.idleSince != nil
	if isFromButton && target.Purpose != "" {
		return planned, refuseButton(w.target, target)
	}

	planned.Plan = SessionSignalPlan{
		Alias:         w.target.Database,
		SystemID:      target.SystemID,
		Database:      target.Database,
		PID:           target.PID,
		SessionStart:  target.SessionStart,
		WorkStart:     target.WorkStart,
		User:          b.User,
		Application:   b.Application,
		ClientAddress: b.ClientAddress,
		Purpose:       target.Purpose,
	}
	if w.idleSince != nil {
		planned.Plan.IdleSince = w.idleSince
		s = s.describeAsPool(b, *w.idleSince)
	}
	planned.View = s.PlanView(b)
	planned.DatabaseIdentity = approval.DatabaseIdentity{System: b.SystemID, Database: b.Database}
	return planned, nil
}

func (s sessionSignalChange) run(ctx context.Context, _ approval.Request, p SessionSignalPlan, progress ops.Progress) (answer.View, error) {
	progress(s.signalPhase, 0, 0)
	state, err := s.sessions.SignalSession(ctx, p.Alias, p.signalTarget(s.signal), func() { progress(s.waitPhase, 0, 0) })
	if err != nil {
		return answer.View{}, err
	}
	if s.doneTitles[state] == "" {
		return answer.View{}, fmt.Errorf("session %d: %s is not a result of %s", p.PID, state, s.signal)
	}

	view := answer.View{Title: fmt.Sprintf(s.doneTitles[state], p.PID), Severity: ops.OK, Lead: answer.PlainText(s.doneTexts[state])}
	if p.IdleSince != nil {
		view.Title += ", with its client's other idle sessions"
	}
	return view.WithShortTitle(view.Title), nil
}

// inspectOrphaned checks the session. If the session is gone, the change counts as done, whoever ended the session.
func (s sessionSignalChange) inspectOrphaned(ctx context.Context, _ approval.Request, p SessionSignalPlan) (command.ChangeOutcome, answer.View, error) {
	state, err := s.sessions.AwaitTargetState(ctx, p.Alias, p.signalTarget(s.signal))
	name := fmt.Sprintf("session %d", p.PID)
	if s.signal == backends.CancelQuery {
		name = "the query of " + name
	}
	switch {
	case err != nil && !errors.Is(err, ops.ErrUnavailable):
		return command.ChangeUnclear, answer.View{}, err
	case err != nil || state == backends.TargetReplaced:
		return command.ChangeUnclear, answer.View{
			Title: "It is not known whether " + name + " has ended",
			Lead:  answer.PlainText("The server does not answer, or a different server does."),
		}, err
	case s.doneTitles[state] != "":
		return command.ChangeDone, answer.View{
			Title: answer.Capitalize(name) + " has ended",
			Lead:  answer.PlainText("It is not known whether dbbot ended it, because dbbot was interrupted."),
		}, nil
	case state == backends.WorkEnded:
		return command.ChangeNotDone, answer.View{
			Title: answer.Capitalize(name) + " was not ended",
			Lead:  answer.PlainText("It is now in a different transaction."),
		}, nil
	}
	return command.ChangeNotDone, answer.View{
		Title: answer.Capitalize(name) + " is still running",
		Lead:  answer.PlainText("It had not ended when dbbot checked."),
	}, nil
}

const (
	maxShownBlocked   = 5    // blocked sessions that a plan lists; it counts the others
	maxPlanQueryRunes = 1500 // characters of the session's statement: as much as people read before they approve
)

// PlanView shows a session to approvers. It shows start times instead of durations, because the card stays the same while it is
// open.
func (s sessionSignalChange) PlanView(b backends.Backend) answer.View {
	view := answer.View{Title: fmt.Sprintf(s.TitleFormat, b.PID), Lead: answer.PlainText(s.effectText)}
	addSection := func(id, title string, summary answer.Text, lines ...answer.Text) {
		view.AddSection(answer.Section{ID: id, Title: title, Summary: summary, Lines: lines})
	}
	addSection("session", "Session", answer.Textf("%v, %v", pidText(b.PID), clientName(cmp.Or(b.User, b.BackendType), b.Application)))

	client := ""
	if b.ClientAddress != "" {
		client = "from " + answer.ShortName(b.ClientAddress) + ", "
	}

	addSection("connected", "Connected", answer.Textf("%s%v", client, momentText(b.SessionStart, "since ", "")))
	addSection("state", "Doing", describeSessionState(b))
	addSection("transaction", "Transaction", momentText(b.TransactionStart, "open since ", "none open"))
	addSection("blocks", "Blocks", describeBlockedCount(b), blockedSessionLines(b)...)
	if warning := warnOfPurpose(s.signal.FindEndedPurpose(b.Purpose)); warning != nil {
		addSection("purpose", "Purpose", warning)
	}
	view.AddCode(s.queryTitle, ops.Printable(string(b.Query), maxPlanQueryRunes))
	view.Short = s.shortPlanView(b)
	return view
}

// shortPlanView says whose session it is, whom it blocks, and what its client loses.
func (s sessionSignalChange) shortPlanView(b backends.Backend) *answer.View {
	short := answer.NewShort(ops.NoSeverity, fmt.Sprintf(s.TitleFormat, b.PID))
	client := clientName(cmp.Or(b.User, b.BackendType), b.Application)
	short.AddParagraph(ops.NoSeverity,
		answer.Figure("Client", answer.Textf("%v", client)),
		answer.Figure("State", describeSessionState(b)),
		answer.Figure("Blocks", describeBlockedCount(b)))

	severity := ops.NoSeverity
	if s.signal == backends.TerminateSession && b.TransactionStart != nil {
		severity = ops.Warning
	}
	short.AddParagraph(severity, answer.PlainText(s.effectText))
	if warning := warnOfPurpose(s.signal.FindEndedPurpose(b.Purpose)); warning != nil {
		short.AddParagraph(ops.Warning, warning)
	}
	short.AddCode(s.queryTitle, ops.Printable(string(b.Query), maxPlanQueryRunes))
	return short
}

func momentText(t *time.Time, before, otherwise string) answer.Text {
	if t == nil {
		return answer.PlainText(otherwise)
	}
	return answer.Textf("%s%v", before, answer.MomentSpan(*t))
}

func describeSessionState(b backends.Backend) answer.Text {
	switch {
	case b.State == "active" && b.WaitEventType == "Lock":
		return momentText(b.QueryStart, "running and waiting for a lock, since ", "waiting for a lock")
	case b.State == "active":
		return momentText(b.QueryStart, "running since ", "running")
	case strings.HasPrefix(b.State, "idle in transaction"):
		return momentText(b.StateChange, "idle in a transaction since ", "idle in a transaction")
	case b.State == "":
		return answer.PlainText("no permission to read")
	}
	return momentText(b.StateChange, answer.ShortName(b.State)+" since ", answer.ShortName(b.State))
}

func describeBlockedCount(b backends.Backend) answer.Text {
	switch {
	case b.BlockedFault != nil:
		return answer.PlainText("unknown: " + b.BlockedFault.Message)
	case len(b.Blocked) == 0:
		return answer.PlainText("nobody, when dbbot checked")
	}
	return answer.Textf("%s, the longest for %s, when dbbot checked", ops.FormatCount(len(b.Blocked), "session"), b.Blocked[0].Waited)
}

func blockedSessionLines(b backends.Backend) []answer.Text {
	return answer.TruncateLines(maxShownBlocked, ops.Map(b.Blocked, func(w postgres.LockWait) answer.Text {
		return answer.Textf("%v, waits %s for %v", pidText(w.PID), w.Waited, describeAwaitedLock(w))
	}), "and %d more")
}

// MaxEndableSessions is for how many blocking sessions one answer offers buttons. The first blocks most, and once it has ended,
// people ask again.
const MaxEndableSessions = 3

// endBlockerButtons returns buttons that end the blocking sessions, as far as the asker may do this. Each button names the exact
// session and work that was seen, so that it cannot end anything else.
func endBlockerButtons(asker command.Asker, target ops.Target, tree []*postgres.LockTreeNode) (buttons []answer.Button) {
	for _, root := range tree[:min(len(tree), MaxEndableSessions)] {
		isCycle := root.Wait != nil // PostgreSQL ends one of the sessions by itself
		best := checks.FindBestSessionToEnd(root)
		if !isCycle && best != nil {
			buttons = append(buttons, EndSessionButtons(asker, target, best.Session)...)
		}
	}
	return buttons
}

// EndSessionButtons returns the buttons that end a session or its query. It returns none for a prepared transaction, and none if
// dbbot may not see the session's start time. No button ends the purpose of a session.
func EndSessionButtons(asker command.Asker, target ops.Target, s postgres.Session) (buttons []answer.Button) {
	if s.SessionStart == nil {
		return nil
	}

	canCancel := s.State == "active" && s.QueryStart != nil && backends.CancelQuery.FindEndedPurpose(s.Purpose) == ""
	if canCancel && asker.IsAllowed(ops.RiskOperate, target) {
		buttons = append(buttons, answer.Button{
			Name: fmt.Sprintf("Cancel query %d", s.PID), Call: exactSessionCall(command.CancelInfo.Path, target, s, s.QueryStart),
			Confirm: &answer.Confirm{
				Title: fmt.Sprintf("Cancel the query of session %d?", s.PID), Yes: "Cancel query", No: answer.GoBack,
				Text: "The query stops with an error. The session stays.",
			},
		})
	}
	if s.Purpose == "" && asker.IsAllowed(ops.RiskDestroy, target) {
		buttons = append(buttons, answer.Button{
			Name: fmt.Sprintf("Terminate %d", s.PID), Call: exactSessionCall(command.TerminateInfo.Path, target, s, s.TransactionStart), Style: answer.Danger,
			Confirm: &answer.Confirm{
				Title: fmt.Sprintf("Terminate session %d?", s.PID), Yes: "Terminate", No: answer.GoBack,
				Text: "Its open transaction is rolled back, and its client loses the connection.",
			},
		})
	}
	return buttons
}

// exactSessionCall builds a command that names a session with its start times.
func exactSessionCall(path string, target ops.Target, s postgres.Session, workStart *time.Time) ops.CommandCall {
	args := ops.Args{"pid": s.PID, "database": target.Database, command.SessionStartArg.Name: answer.FormatExactTime(*s.SessionStart)}
	if workStart != nil {
		args[command.WorkStartArg.Name] = answer.FormatExactTime(*workStart)
	}
	return ops.CommandCall{Path: path, Args: args}
}
