package statecmd

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestExportOfPeriodIsVerifiableWithCheckpointOfAnyTime(t *testing.T) {
	t.Parallel()
	a := newInstallation(t)
	a.recordEvents(t, "one")
	a.writeCheckpoint(t, "before")

	a.recordEvents(t, "two", "three")
	since := a.readLastEntry(t).At.Format(time.RFC3339Nano)
	a.writeCheckpoint(t, "within")

	export := a.expectRun(t, 0, "entries 3 to 4, signed by", "audit", "export", "--since", since)
	a.writeFile(t, "period.jsonl", export)
	a.writeFile(t, "changed.jsonl", strings.Replace(export, "of three", "of seven", 1))

	a.recordEvents(t, "five")
	a.writeCheckpoint(t, "after")

	a.vars = map[string]string{} // an auditor has no key
	for _, checkpoint := range []string{"before", "within", "after"} {
		a.expectRun(t, 0, "OK: entries 3 to 4", "audit", "verify", "--file", "period.jsonl", "--checkpoint", checkpoint)
		a.expectRun(t, 1, "TAMPERED", "audit", "verify", "--file", "changed.jsonl", "--checkpoint", checkpoint)
	}
}

func (in *installation) readLastEntry(t *testing.T) audit.Entry {
	t.Helper()
	entries, err := in.store.ListAuditEntries(t.Context(), audit.Filter{Limit: 1})
	testkit.FailOnError(t, err)
	return entries[0]
}

func (in *installation) writeCheckpoint(t *testing.T, name string) {
	t.Helper()
	in.writeFile(t, name, in.key.SignCheckpoint(in.readLastEntry(t), time.Now()).String()+"\n")
}

func TestExportTakesDayOrTimeSinceInUTC(t *testing.T) {
	now := time.Date(2026, 11, 15, 23, 30, 0, 0, time.FixedZone("EST", -5*3600)) // Monday 16 November in UTC
	for command, want := range map[auditExportCommand]string{
		{}:                                   "all of it",
		{Period: "yesterday"}:                "only Sunday 15 November 2026 (UTC)",
		{Period: "Friday"}:                   "only Friday 13 November 2026 (UTC)",
		{Period: "2026-11-01"}:               "only Sunday 1 November 2026 (UTC)",
		{Period: "24h"}:                      "since 2026-11-15 04:30:00 UTC",
		{Since: "yesterday"}:                 "since 2026-11-15 00:00:00 UTC",
		{Since: "2026-11-01"}:                "since 2026-11-01 00:00:00 UTC",
		{Since: "30s"}:                       "since 2026-11-16 04:29:30 UTC",
		{Since: "2026-11-01T03:00:00+01:00"}: "since 2026-11-01 02:00:00 UTC",
	} {
		if period, err := command.parsePeriod(now); err != nil || period.Describe() != want {
			t.Errorf("%+v: got %q, %v, want %q", command, period.Describe(), err, want)
		}
	}

	if _, err := (auditExportCommand{Period: "today", Since: "3d"}).parsePeriod(now); err == nil {
		t.Error("a day with --since was accepted")
	}
}

func TestExportOfOneDayEndsBeforeTheNextAndVerifies(t *testing.T) {
	t.Parallel()
	a := newInstallation(t)
	day := time.Date(2026, 11, 15, 0, 0, 0, 0, time.UTC)
	next := day.AddDate(0, 0, 1)

	last := audit.Entry{Hash: audit.GenesisHash()}
	var chain []audit.Entry
	for _, at := range []time.Time{day.Add(-time.Microsecond), day, next.Add(-time.Microsecond), next} {
		last = audit.Seal(audit.Entry{Seq: last.Seq + 1, At: at, Event: audit.ProcessStarted}, last.Hash, a.key)
		chain = append(chain, last)
	}
	entries := func(yield func(audit.Entry, error) bool) {
		for _, entry := range chain {
			if !yield(entry, nil) {
				return
			}
		}
	}

	var export strings.Builder
	entriesOfDay := audit.SelectPeriod(entries, day, next, a.key)
	_, err := audit.Export(&export, entriesOfDay, 0, a.key)
	testkit.FailOnError(t, err)
	a.writeFile(t, "day.jsonl", export.String())
	a.writeFile(t, "later", a.key.SignCheckpoint(last, next).String()+"\n")

	a.expectRun(t, 0, "OK: entries 2 to 3", "audit", "verify", "--file", "day.jsonl", "--checkpoint", "later")

	for index, changedTime := range map[int]time.Time{1: day.Add(-time.Hour), 2: next} {
		original := chain[index]
		chain[index].At = changedTime
		_, err := audit.Export(io.Discard, entriesOfDay, 0, a.key)
		if _, isFault := errors.AsType[*audit.ChainFault](err); !isFault {
			t.Errorf("entry %d was moved out of the day: error = %v, want a fault of the chain", original.Seq, err)
		}
		chain[index] = original
	}
}

func TestExportOfEmptyDayIsRefusedAndNotRecorded(t *testing.T) {
	t.Parallel()
	a := newInstallation(t)
	a.recordEvents(t, "one")
	last := a.readLastEntry(t)

	a.expectRun(t, 2, "has no entry of Sunday 1 January 2006 (UTC)", "audit", "export", "2006-01-01")
	if got := a.readLastEntry(t); got.Seq != last.Seq {
		t.Errorf("the audit log got the entry %+v", got)
	}
}
