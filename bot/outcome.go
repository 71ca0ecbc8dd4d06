package bot

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// outcome is the result of an interaction in one word, for the log and the metrics.
type outcome string

const (
	outcomeAnswered      outcome = "answered"
	outcomeRepeated      outcome = "repeated"      // Slack delivered the event again: no reply
	outcomeRateLimited   outcome = "limited"       // too many commands by one person
	outcomeMisunderstood outcome = "misunderstood" // unknown command or button
	outcomeRefused       outcome = "refused"       // not allowed for this person or in this state
	outcomeTimedOut      outcome = "slow"
	outcomeBusy          outcome = "busy"   // too much work at the same time
	outcomeFailed        outcome = "failed" // an error that the operator must look into
)

type outcomeError struct {
	outcome outcome
	error
}

func (o *outcomeError) Unwrap() error { return o.error }

func newOutcomeError(result outcome, message, hint string) error {
	return &outcomeError{result, &ops.Error{Message: message, Hint: hint}}
}

var (
	errDuplicate     = errors.New("seen before")
	errPanic         = errors.New("a panic, logged where it happened")
	errUnknownButton = newOutcomeError(outcomeMisunderstood, "This button is from another version of dbbot.",
		"Run the command again.")
	errAnswerExpired        = newOutcomeError(outcomeMisunderstood, "dbbot no longer has this answer.", "Run the command again.")
	errAnswerOfSomebodyElse = newOutcomeError(outcomeRefused, "This answer belongs to someone else.", "Run the command yourself.")
	errTerminalReadsOnly    = newOutcomeError(outcomeRefused, "In a terminal, dbbot only answers questions.",
		"Use Slack for changes, where others can approve them. See `dbbot --help`.")
	errAgentReadsOnly   = newOutcomeError(outcomeRefused, "This command changes something.", "Request it with the tool ask.")
	errAgentAsksToRead  = newOutcomeError(outcomeRefused, "This command changes nothing, so it needs no request.", "Use the tool read.")
	errAgentAsksForRows = newOutcomeError(outcomeRefused, "This statement changes nothing, so it needs no request.", "Use the tool query.")
	errNotForSeries     = newOutcomeError(outcomeRefused, "Only the command run can belong to a series.", "Request this without the series.")
	errOnlyInSlack      = newOutcomeError(outcomeRefused, "Only a person can do this.", "Type it in Slack.")
	errExternallyShared = newOutcomeError(outcomeRefused, "People from another organisation can read this channel, so dbbot shows nothing here.",
		"Use a channel of your own workspace.")
	errNoSuchRequest = newOutcomeError(outcomeRefused, "This button belongs to no request.",
		"Use the button on the request's own card. See /db requests.")
	errAlreadyAccepted = newOutcomeError(outcomeRepeated, "dbbot has already received this.", "")
	errPressConflict   = newOutcomeError(outcomeBusy, "Your click was not counted, because many people pressed at the same moment.", "Press again.")
	errNothingWritten  = newOutcomeError(outcomeMisunderstood, "The field is empty.", "Write one sentence.")
	errStopping        = newOutcomeError(outcomeBusy, "dbbot is restarting.", "Try again in a minute.")
	errBusy            = newOutcomeError(outcomeBusy, fmt.Sprintf("dbbot is busy: %d questions are waiting for an answer.", maxConcurrentAnswers),
		"Try again in a moment. If this continues, find the database that hangs with /db ping.")
)

// newTimeoutError takes a sentence that says what was not ready in time.
func newTimeoutError(message string, cause error) error {
	return &outcomeError{outcomeTimedOut, &ops.Error{
		Message: message, Hint: "To see what does not answer: /db ping", Cause: cause,
	}}
}

func outcomeOf(err error) outcome {
	if s, ok := errors.AsType[*outcomeError](err); ok {
		return s.outcome
	}
	switch {
	case err == nil:
		return outcomeAnswered
	case errors.Is(err, errDuplicate):
		return outcomeRepeated
	}
	return outcomeFailed
}

// errorView explains an error to a person. reference leads to the cause in the log.
func errorView(err error, reference string) answer.View {
	if refusal, hasHelp := errors.AsType[*refusalWithHelp](err); hasHelp {
		return refusal.view()
	}

	e := ops.ExplainError(err, reference)
	visible, isVisible := errors.AsType[*ops.Error](err)
	if !isVisible {
		visible = &ops.Error{Message: e.Message, Hint: e.Hint}
	}

	view := answer.View{Lead: answer.JoinTexts(" ", visible.MessageText(), visible.HintText())}
	if visible.ListsChoices {
		view.Lead = visible.MessageText()
		for _, choice := range visible.HintText().Lines() {
			view.AddParagraph(ops.NoSeverity, choice)
		}
	}
	view.AddCode("", visible.SQL)
	view.Buttons = append(view.Buttons, ops.Map(e.Suggestions, command.NewSuggestionButton)...)
	return view
}

// metrics uses only labels with few values: command paths and outcomes, never typed text.
type metrics struct {
	requests      *prometheus.CounterVec
	seconds       *prometheus.HistogramVec
	backupEndedAt *prometheus.GaugeVec
}

func newMetrics(registry prometheus.Registerer) *metrics {
	with := promauto.With(registry)
	return &metrics{
		requests: with.NewCounterVec(prometheus.CounterOpts{
			Name: "dbbot_requests_total", Help: "Commands, clicks and home tabs, by command and outcome.",
		}, []string{"command", "outcome"}),
		seconds: with.NewHistogramVec(prometheus.HistogramOpts{
			Name: "dbbot_request_seconds", Help: "From the arrival of a request to its answer being sent.",
			Buckets: []float64{.01, .025, .05, .1, .25, .5, 1, 2, 3, 5, 10, 30, 120},
		}, []string{"command"}),
		backupEndedAt: with.NewGaugeVec(prometheus.GaugeOpts{
			Name: "dbbot_backup_ended_timestamp_seconds", Help: "When a backup ended last that this process ran, by outcome, since 1970.",
		}, []string{"database", "outcome"}),
	}
}

// recordBackupEnd ignores all commands but backups.
func (m *metrics) recordBackupEnd(q approval.Request, state approval.State) {
	if q.Command == command.BackupNowInfo.Path {
		m.backupEndedAt.WithLabelValues(q.Target.Database, string(state)).SetToCurrentTime()
	}
}

// recordInteraction takes an empty command if dbbot did not understand what was typed.
func (m *metrics) recordInteraction(command string, result outcome, duration time.Duration) {
	command = cmp.Or(command, "none")
	m.requests.WithLabelValues(command, string(result)).Inc()
	m.seconds.WithLabelValues(command).Observe(duration.Seconds())
}
