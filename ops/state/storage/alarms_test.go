package storage

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// readNotices returns the texts of the messages without a request, in order.
func readNotices(t *testing.T, s *Store) (output string) {
	t.Helper()
	clustertest.WaitUntil(t, "the notices are read", func() bool { // the connection may have ended with a server that the test crashed
		return s.pool.QueryRow(t.Context(), `SELECT coalesce(string_agg(convert_from(body, 'UTF8') || CASE wanted WHEN 1 THEN '' ELSE ' (' || wanted || ')' END, ', ' ORDER BY id), '')
			FROM dbbot.messages WHERE request = 0`).Scan(&output) == nil
	})
	return output
}

// newAlarmCheck returns an update function that evaluates a database with an old backup if down is true, and a healthy one
// otherwise.
func newAlarmCheck(down bool, notifications *atomic.Int64) func(alarm.State, time.Time) AlarmUpdate {
	observation := problem.Problem{Database: "orders", Kind: problem.BackupTooOld}
	if down {
		observation.Summary = "it is old"
	}
	return func(b alarm.State, now time.Time) AlarmUpdate {
		seen := b.Evaluate(alarm.CheckResult{
			Observations: []problem.Problem{observation}, IsWatched: func(string, problem.Kind) bool { return true },
			ChannelOf: func(string) string { return "C0ORDERS" }, NewToken: func() string { return "a token of the first" },
		}, now)
		step := AlarmUpdate{State: seen.State}
		for _, n := range seen.Updates {
			notifications.Add(1)
			step.Messages = append(step.Messages,
				Message{Key: n.Incident.MessageKey(), Kind: NoticeMessage, Recipient: "C0ORDERS", Body: []byte(fmt.Sprint(n.Kind, " ", n.Incident.ID))})
			step.AuditEntry = audit.Entry{Event: audit.AlarmRaised, Database: "orders", Detail: string(n.Kind)}
		}
		return step
	}
}

// An incident is reported once when it begins and once when it ends, however many instances check at the same time. If
// it returns soon, it is the same incident.
func TestConcurrentAlarmUpdatesReportIncidentOnce(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	stores := []*Store{openStore(t, databaseURL), openStore(t, databaseURL)}
	for range 2 {
		for _, down := range []bool{true, false} {
			var notifications atomic.Int64
			runConcurrently(t, func(n int) {
				if err := stores[n%2].UpdateAlarms(t.Context(), newAlarmCheck(down, &notifications)); err != nil {
					t.Error(err)
				}
			})
			on, err := stores[0].ReadAlarmState(t.Context())
			if err != nil || len(on.Open) != map[bool]int{true: 1, false: 0}[down] || on.LastIncidentID != 1 {
				t.Fatalf("state = %+v, %v; want incident 1, open = %v", on, err, down)
			}
			if notifications.Load() != 1 {
				t.Errorf("down = %v: %d notifications, want 1", down, notifications.Load())
			}
		}
	}
	if output := readNotices(t, stores[0]); output != "ended 1 (4)" {
		t.Errorf("notices = %q, want one ended incident in version 4", output)
	}
	var events []string
	for e := range verifiedEntries(t, stores[0]) {
		events = append(events, e.Event+" "+e.Detail)
	}
	if got := strings.Join(events, ","); got != "alarm began,alarm ended,alarm back,alarm ended" {
		t.Errorf("audit = %s, want began, ended, back, ended", got)
	}
}

// The server crashes when an incident begins or ends. Afterwards the incident is either open or closed, and was
// reported as often as it changed.
func TestAlarmUpdateSurvivesServerCrashAtCommit(t *testing.T) {
	databaseURL := clustertest.Start(t, nil).URL("postgres")
	s := openStore(t, databaseURL)
	crash := func() { killBackend(t, openBackend(t, databaseURL)) }
	var notifications atomic.Int64
	for range 2 {
		for _, down := range []bool{true, false} {
			ctx := withCommitHook(t, crash)
			// If the restart takes long, a later check stores the update.
			clustertest.WaitUntil(t, "the update is stored", func() bool { return s.UpdateAlarms(ctx, newAlarmCheck(down, &notifications)) == nil })
		}
	}
	if output := readNotices(t, s); output != "ended 1 (4)" {
		t.Errorf("notices = %q, want one ended incident in version 4", output)
	}
}

// Changes that cause no message are stored too, and survive the same crashes.
func TestAlarmUpdateWithoutMessageIsStored(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	var notifications atomic.Int64
	keep := func(b alarm.State, _ time.Time) AlarmUpdate { b.LastIncidentID += 5; return AlarmUpdate{State: b} }
	if err := errors.Join(s.UpdateAlarms(t.Context(), keep), s.UpdateAlarms(t.Context(), newAlarmCheck(true, &notifications))); err != nil {
		t.Fatal(err)
	}
	if b, err := s.ReadAlarmState(t.Context()); err != nil || b.LastIncidentID != 6 {
		t.Errorf("state = %+v, %v; want last incident 6", b, err)
	}
}

// A button press counts once, and a refusal is recorded in the audit.
func TestAlarmButtonCountsOnceAndRefusalIsAudited(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	var notifications atomic.Int64
	if err := s.UpdateAlarms(t.Context(), newAlarmCheck(true, &notifications)); err != nil {
		t.Fatal(err)
	}
	take := func(b alarm.State, now time.Time) (AlarmUpdate, error) {
		b, _, ok := b.Acknowledge("a token of the first", alarm.Response{Who: ana, At: now})
		if !ok {
			t.Error("Acknowledge found no incident for the token")
		}
		return AlarmUpdate{State: b, AuditEntry: audit.Entry{Event: audit.AlarmAcknowledged, User: ana.User}}, nil
	}
	press := approval.ButtonPress{IdempotencyKey: "1", Token: "a token of the first", Who: ana, Button: "Acknowledge", Channel: "C0ORDERS", MessageTimestamp: "17.1"}
	if err := s.HandleAlarmButton(t.Context(), press, take); err != nil {
		t.Errorf("%v (%v)", err, causeOf(err))
	}
	if err := s.HandleAlarmButton(t.Context(), press, take); !errors.Is(err, approval.ErrDuplicate) {
		t.Errorf("repeated press: error = %v, want ErrDuplicate", err)
	}
	press.IdempotencyKey = "3"
	no := &approval.Refusal{Action: "snooze", Code: "not entitled", UserError: &ops.Error{Message: "no"}}
	if err := s.HandleAlarmButton(t.Context(), press, func(alarm.State, time.Time) (AlarmUpdate, error) { return AlarmUpdate{}, no }); !errors.Is(err, no) {
		t.Errorf("error = %v, want %v", err, no)
	}
	if b, err := s.ReadAlarmState(t.Context()); err != nil || b.Open[0].AcknowledgedBy == nil || b.Open[0].AcknowledgedBy.Who != ana {
		t.Errorf("state = %+v, %v; want the incident acknowledged by Ana", b, err)
	}
	var events []string
	for e := range verifiedEntries(t, s) {
		events = append(events, e.Event+" "+e.User+" "+e.Detail)
	}
	if got := strings.Join(events[1:], ","); got != "alarm taken U0ANA ,click refused U0ANA snooze: not entitled" {
		t.Errorf("audit = %s, want the acknowledgement and the refused click", got)
	}
}

// A message that dbbot gave up is sent again when its text changes, because dbbot may have been invited to the channel
// since.
func TestGivenUpNoticeIsResentWhenItsTextChanges(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	var notifications atomic.Int64
	if err := s.UpdateAlarms(t.Context(), newAlarmCheck(true, &notifications)); err != nil {
		t.Fatal(err)
	}
	m, _, _ := leaseMessage(t, s, 1, longLease)
	if err := errors.Join(s.RedirectMessage(t.Context(), m, "C0DBOPS"), s.GiveUpMessage(t.Context(), m, "not in the channel")); err != nil {
		t.Fatal(err)
	}
	if _, _, ok := leaseMessage(t, s, 1, longLease); ok {
		t.Error("a given-up message was leased, want no lease")
	}
	if err := s.UpdateAlarms(t.Context(), newAlarmCheck(false, &notifications)); err != nil {
		t.Fatal(err)
	}
	if m, _, ok := leaseMessage(t, s, 1, longLease); !ok || m.Recipient != "C0ORDERS" || string(m.Body) != "ended 1" ||
		m.Attempts != 0 {
		t.Errorf("leased = %v, message = %+v; want the new text for C0ORDERS with no attempts", ok, m)
	}
}

func runConcurrently(t *testing.T, do func(n int)) {
	t.Helper()
	var all sync.WaitGroup
	for n := range 6 {
		all.Go(func() { do(n) })
	}
	all.Wait()
}
