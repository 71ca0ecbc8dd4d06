package clock

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/trend"
	"github.com/dbbot/dbbot/ops/testkit/approvaltest"
)

// fakeStateDB is a StateDB in memory. Its clock is set by the test.
type fakeStateDB struct {
	*approvaltest.MemoryStore
	task.Store
	now               time.Time
	mu                sync.Mutex // for the fields below
	registeredAt      map[string]time.Time
	lastHandled       map[string]time.Time
	alarms            alarm.State
	supplements       map[approval.RequestID][]byte // supplements of the cards
	messageKeys       map[string]bool               // keys of the messages
	messages          []string
	samples           []trend.Reading // the last samples
	statementReadings map[string][]trend.StatementReading
	auditEntries      []audit.Entry
	createErr         error       // error of the next CreateRequestUnlessSlotHandled
	updateAlarmsErr   error       // error of UpdateAlarms
	isStalled         func() bool // may be nil
}

func (f *fakeStateDB) RegisterSchedule(ctx context.Context, key, expression string) (since, now time.Time, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return since, now, err
	}
	if _, known := f.registeredAt[key+expression]; !known {
		f.registeredAt[key+expression] = f.now
	}
	if since = f.registeredAt[key+expression]; f.lastHandled[key].After(since) {
		since = f.lastHandled[key]
	}
	return since, f.now, nil
}

func (f *fakeStateDB) MarkSlotHandled(_ context.Context, slot storage.ScheduleSlot) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slot.Due.After(f.lastHandled[slot.Key]) {
		f.lastHandled[slot.Key] = slot.Due
	}
	return nil
}

func (f *fakeStateDB) CreateRequestUnlessSlotHandled(
	ctx context.Context, slot storage.ScheduleSlot, ask func(time.Time) (approval.Transition, error),
) (approval.Request, bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.createErr; err != nil {
		f.createErr = nil
		return approval.Request{}, false, err
	}
	if !slot.Due.After(f.lastHandled[slot.Key]) {
		return approval.Request{}, false, nil
	}
	q, created, err := f.CreateRequest(ctx, ask)
	if err == nil && created {
		f.lastHandled[slot.Key] = slot.Due
	}
	return q, created, err
}

func (f *fakeStateDB) AddMessageUnlessSlotHandled(
	_ context.Context, slot storage.ScheduleSlot, m storage.Message, _ audit.Entry,
) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slot.Due.After(f.lastHandled[slot.Key]) {
		f.lastHandled[slot.Key] = slot.Due
		f.recordMessage(m)
	}
	return nil
}

func (f *fakeStateDB) AddMessage(_ context.Context, m storage.Message, _ audit.Entry) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.recordMessage(m)
	return nil
}

func (f *fakeStateDB) RecordAuditEntry(_ context.Context, entry audit.Entry) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.auditEntries = append(f.auditEntries, entry)
	return nil
}

func (f *fakeStateDB) ListAuditEntries(context.Context, audit.Filter) ([]audit.Entry, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.auditEntries), nil
}

func (f *fakeStateDB) CountPostponedMessages(context.Context) (int, error) {
	return 0, nil
}

func (f *fakeStateDB) IsDeliveryStalled(context.Context, time.Duration) (bool, error) {
	return f.isStalled != nil && f.isStalled(), nil
}

func (f *fakeStateDB) FindLastNoticeKey(_ context.Context, prefix string) (newest string, _ error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for key := range f.messageKeys {
		if strings.HasPrefix(key, prefix) && key > newest {
			newest = key
		}
	}
	return newest, nil
}

func (f *fakeStateDB) FindMessage(_ context.Context, key string) (storage.Message, error) {
	return storage.Message{Key: key, Recipient: "C0ORDERS"}, nil
}

func (f *fakeStateDB) AddSamples(_ context.Context, samples []trend.Reading) error {
	f.samples = samples
	return nil
}

func (f *fakeStateDB) AddStatementReading(_ context.Context, database string, reading trend.StatementReading) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	reading.At = f.now
	f.statementReadings[database] = append(f.statementReadings[database], reading)
	return nil
}

func (f *fakeStateDB) ListStatementReadings(_ context.Context, database string) ([]trend.StatementReading, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.statementReadings[database], nil
}

func (f *fakeStateDB) ListAllStatementReadings(ctx context.Context, database string) ([]trend.StatementReading, error) {
	return f.ListStatementReadings(ctx, database)
}

func (f *fakeStateDB) FindLastStatementReadings(context.Context) (map[string]time.Time, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	last := map[string]time.Time{}
	for database, readings := range f.statementReadings {
		last[database] = readings[len(readings)-1].At
	}
	return last, nil
}

func (f *fakeStateDB) ReadAlarmState(context.Context) (alarm.State, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.alarms.ReadAt = f.now
	return f.alarms, nil
}

func (f *fakeStateDB) FindCard(_ context.Context, id approval.RequestID) (storage.Message, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return storage.Message{ID: int64(id), RequestID: id, Body: f.supplements[id]}, nil
}

func (f *fakeStateDB) SupplementCard(
	_ context.Context, card storage.Message, body []byte, notices ...storage.Message,
) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !bytes.Equal(f.supplements[card.RequestID], card.Body) {
		return nil
	}
	f.supplements[card.RequestID] = body
	for _, m := range notices {
		f.recordMessage(m)
	}
	return nil
}

func (f *fakeStateDB) UpdateAlarms(ctx context.Context, update func(alarm.State, time.Time) storage.AlarmUpdate) error {
	if err := cmp.Or(ctx.Err(), f.updateAlarmsErr); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	step := update(f.alarms, f.now)
	f.alarms = step.State
	for _, m := range step.Messages {
		f.recordMessage(m)
	}
	return nil
}

func (f *fakeStateDB) recordMessage(m storage.Message) {
	if m.Recipient == "" {
		return
	}
	var messages bot.MessageBody
	if err := json.Unmarshal(m.Body, &messages); err != nil {
		f.messages = append(f.messages, err.Error())
		return
	}
	how := ": "
	switch {
	case f.messageKeys[m.Key]:
		how = ", update: "
	case m.Kind == storage.ReplyMessage:
		how = ", thread reply: "
	}
	f.messageKeys[m.Key] = true
	f.messages = append(f.messages, m.Recipient+how+strings.ReplaceAll(messages.View.FormatText(), "\n\n", " / "))
}

// takeMessages returns the messages since its last call.
func (f *fakeStateDB) takeMessages() string {
	messages := strings.Join(f.messages, "\n")
	f.messages = nil
	return messages
}
