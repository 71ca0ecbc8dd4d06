package requests

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit"
)

type auditFilterRecorder struct{ filter audit.Filter }

func (a *auditFilterRecorder) ListAuditEntries(_ context.Context, filter audit.Filter) ([]audit.Entry, error) {
	if a.filter.Limit == 0 { // the first one
		a.filter = filter
	}
	return nil, nil
}

func newAuditCommandSet(reader AuditReader) parse.CommandSet {
	targets := []ops.Target{{Database: "orders", Environment: "production"}}
	tools := Tools{Targets: targets, Audit: reader}
	return parse.NewCommandSet(targets, nil, []command.Command{AuditTrailCommand(tools), ApprovalsCommand(tools)})
}

func TestAuditFiltersByTypedPeriod(t *testing.T) {
	for _, tt := range []struct {
		line, wantPeriod string
		wantRequest      int64
	}{
		{"audit 30d", "30d", 0},
		{"audit this month", "this-month", 0},
		{"audit orders for the last 30 days", "30d", 0},
		{"audit This Week orders", "this-week", 0},
		{"audit last week", "1w", 0},
		{"audit last month", "last-month", 0},
		{"audit today", "today", 0},
		{"audit yesterday", "yesterday", 0},
		{"audit of Yesterday on orders", "yesterday", 0},
		{"audit on monday", "monday", 0},
		{"audit last monday", "monday", 0},
		{"audit 2026-11-01", "2026-11-01", 0},
		{"audit on the 30th of december", "30.12.", 0},
		{"audit since yesterday", "since-yesterday", 0},
		{"audit Since 2026-11-01", "since-2026-11-01", 0},
		{"audit since last monday", "since-monday", 0},
		{"audit since the 30th of december", "since-30.12.", 0},
		{"audit since 24h", "24h", 0},
		{"audit from monday", "since-monday", 0},
		{"audit from yesterday", "yesterday", 0},
		{"audit from yesterday until now", "since-yesterday", 0},
		{"audit 2026-11-01 to now", "since-2026-11-01", 0},
		{"audit yesterday and today", "since-yesterday", 0},
		{"audit between 2026-11-01 and 2026-11-05", "since-2026-11-01", 0},
		{"audit 2026-11-01 onwards", "since-2026-11-01", 0},
		{"audit orders 30 december", "30.12.", 0},
		{"audit 2h #42", "2h", 42},
		{"audit 42 this month", "this-month", 42},
		{"audit 30", "", 30},
	} {
		var recorder auditFilterRecorder
		call, err := newAuditCommandSet(&recorder).ParseLine(tt.line)
		if err != nil {
			t.Errorf("%q: error = %v, want none", tt.line, err)
			continue
		}

		earliest, _ := parse.ReadPeriod(tt.wantPeriod, time.Now().UTC())
		if _, err := call.Answer(t.Context(), command.Asker{}, call.Targets); err != nil {
			t.Fatal(err)
		}
		latest, _ := parse.ReadPeriod(tt.wantPeriod, time.Now().UTC())

		got := recorder.filter
		if !isBetween(got, earliest, latest) || got.RequestID != tt.wantRequest {
			t.Errorf("%q: filter = %+v, want %v and request %d", tt.line, got, earliest, tt.wantRequest)
		}
	}
}

func TestAuditRefusesInvalidPeriods(t *testing.T) {
	for _, line := range []string{"audit 0d", "audit -3d", "audit 30x", "audit 2026-13-01"} {
		if call, err := newAuditCommandSet(nil).ParseLine(line); err == nil {
			t.Errorf("%q: call = %+v, want an error", line, call.Call)
		}
	}
}

func TestApprovalsFilterByTypedPeriodAndReadableDatabases(t *testing.T) {
	for line, period := range map[string]string{
		"audit approvals":                        "31d",
		"audit approvals yesterday":              "yesterday",
		"audit approvals orders since yesterday": "since-yesterday",
		"audit approvals this year":              "this-year",
		"who approved what in the last 90 days":  "90d",
		"audit approvals 2026-11-01":             "2026-11-01",
	} {
		var recorder auditFilterRecorder
		call, err := newAuditCommandSet(&recorder).ParseLine(line)
		if err != nil {
			t.Errorf("%q: error = %v, want none", line, err)
			continue
		}

		earliest, _ := parse.ReadPeriod(period, time.Now().UTC())
		if _, err := call.Answer(t.Context(), command.Asker{}, nil); err != nil {
			t.Fatal(err)
		}
		latest, _ := parse.ReadPeriod(period, time.Now().UTC())

		got := recorder.filter
		if !isBetween(got, earliest, latest) || got.Databases == nil || len(got.Databases) > 0 {
			t.Errorf("%q: filter = %+v, want %v and no database", line, got, earliest)
		}
	}
}

// isBetween reports whether a filter has a period as it was read just before or just after the answer.
func isBetween(filter audit.Filter, earliest, latest parse.Period) bool {
	hasStart := !filter.Since.Before(earliest.Start) && !filter.Since.After(latest.Start)
	return hasStart && (filter.Until.Equal(earliest.End) || filter.Until.Equal(latest.End))
}

func TestAuditNamesItsPeriodAlsoAfterRefresh(t *testing.T) {
	asker := command.Asker{Person: ops.Person{TimeZone: "Europe/Berlin"}}
	for line, want := range map[string]string{
		"audit 2026-10-25":                 "No events on Sunday 25 October 2026 (Europe/Berlin)",
		"audit since 25 October 2026":      "No events since 2026-10-24 22:00",
		"audit approvals 2026-10-25":       "0 approvals on Sunday 25 October 2026 (Europe/Berlin)",
		"audit approvals since 2026-10-25": "0 approvals since 2026-10-25 00:00 CEST",
	} {
		commands := newAuditCommandSet(&auditFilterRecorder{})
		typed, err := commands.ParseLine(line)
		testkit.FailOnError(t, err)
		stored, err := commands.Bind(ops.ParseCommandCall(typed.Call.String()))
		testkit.FailOnError(t, err)
		retyped, err := commands.ParseLine(command.FormatCall(typed.Call))
		testkit.FailOnError(t, err)

		for _, call := range []command.BoundCall{typed, stored, retyped} {
			view, err := call.Answer(t.Context(), asker, call.Targets)
			if got := view.FormatText(); err != nil || !strings.Contains(got, want) {
				t.Errorf("%q: got %v\n%s\nwant %q", line, err, got, want)
			}
		}
	}
}

// laterAudit has an entry only after each day.
type laterAudit struct{}

func (laterAudit) ListAuditEntries(_ context.Context, filter audit.Filter) ([]audit.Entry, error) {
	if !filter.Until.IsZero() {
		return nil, nil
	}
	return []audit.Entry{{Event: "agreed"}}, nil
}

func TestEmptyDayBeforeOtherEventsIsRefusedWithThePeriodUntilNow(t *testing.T) {
	commands := newAuditCommandSet(laterAudit{})
	for line, want := range map[string]string{
		"audit approvals 2026-11-01": "audit approvals since-2026-11-01",
		"audit orders monday":        "audit orders since-monday",
		"audit yesterday":            "",
	} {
		call, err := commands.ParseLine(line)
		testkit.FailOnError(t, err)

		got := ""
		if _, err := call.Answer(t.Context(), command.Asker{}, call.Targets); err != nil {
			got = command.FormatCall(ops.ExplainError(err, "").Suggestions[0].Call)
		}
		if got != want {
			t.Errorf("%q: button = %q, want %q", line, got, want)
		}
	}
}
