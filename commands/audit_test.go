package commands

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/audit"
)

// fakeAudit filters entries like ops/statedb, and records the filters.
type fakeAudit struct {
	entries    []audit.Entry
	lastFilter *audit.Filter
	err        error
}

func (f fakeAudit) ListAuditEntries(_ context.Context, filter audit.Filter) (found []audit.Entry, err error) {
	if f.lastFilter != nil {
		*f.lastFilter = filter
	}
	for _, e := range slices.Backward(f.entries) {
		if (filter.Databases == nil || slices.Contains(filter.Databases, e.Database)) && (filter.RequestID == 0 || filter.RequestID == e.RequestID) &&
			(filter.Actor.User == "" || filter.Actor.Team == e.Team && filter.Actor.User == e.User) && len(found) < filter.Limit {
			found = append(found, e)
		}
	}
	return found, f.err
}

// auditEntries has the audit entries between two and three o'clock.
func auditEntries() (out []audit.Entry) {
	at := noon
	add := func(e audit.Entry) {
		at = at.Add(41 * time.Second)
		e.Seq, e.At, e.Version, e.PolicyDigest = int64(len(out)+1), at, "1.2.3", "9f86d081884c7d65"
		out = append(out, e)
	}
	terminate := func(e audit.Entry) audit.Entry {
		e.Command, e.Risk, e.RequestID, e.Database, e.Environment = "terminate", "destroy", 42, "orders", "production"
		e.System, e.Catalog, e.Digest, e.Channel = "7300000000000000001", "shop", strings.Repeat("ab12", 16), "C0ORDERS"
		return e
	}
	add(audit.Entry{Event: audit.ProcessStarted, WorkerID: 3, Detail: "2 databases"})
	add(terminate(audit.Entry{Event: "asked", ToState: "pending", Team: "T0DEMO", User: "U0ANA", Name: "Ana", Detail: "blocks the checkout"}))
	add(terminate(audit.Entry{Event: "reminded", FromState: "pending", ToState: "pending"}))
	add(terminate(audit.Entry{Event: audit.ClickRefused, FromState: "pending", Team: "T0DEMO", User: "U0ANA", Name: "Ana", Detail: "own request"}))
	add(terminate(audit.Entry{Event: audit.ClickRefused, FromState: "pending", Team: "T0OTHER", User: "U0EVE", Name: "Eve", Detail: "not entitled"}))
	add(terminate(audit.Entry{Event: "agreed", FromState: "pending", ToState: "approved", Team: "T0DEMO", User: "U0LEE", Name: "Lee"}))
	add(terminate(audit.Entry{Event: "started", FromState: "approved", ToState: "running", WorkerID: 3}))
	add(terminate(audit.Entry{Event: "finished", FromState: "running", ToState: "succeeded", WorkerID: 3, Outcome: "succeeded"}))
	add(audit.Entry{Event: audit.CommandRefused, Team: "T0DEMO", User: "U0BEN", Name: "Ben", Command: "terminate", Database: "payroll", Outcome: "refused"})
	add(audit.Entry{Event: audit.Checkpointed, Detail: "of entry 8"})
	return out
}

func TestAuditAnswersMatchGoldenFiles(t *testing.T) {
	all := All(Tools{Targets: shopTargets, Audit: fakeAudit{entries: auditEntries()}})
	expectGolden(t, "audit.golden", askAsText(t, all, "audit"))
	expectGolden(t, "audit_request.golden", askAsText(t, all, "audit #42"))
	expectGolden(t, "audit_nothing.golden", askAsText(t, all, "audit reporting <@U0LEE|lee>"))
}

func TestAuditArgumentsBecomeFilters(t *testing.T) {
	for line, want := range map[string]audit.Filter{
		"audit":                         {Databases: []string{"orders", "reporting", ""}},
		"audit orders":                  {Databases: []string{"orders"}},
		"audit <@U0LEE|lee the lead>":   {Databases: []string{"orders", "reporting", ""}, Actor: ops.PersonID{Team: ana.Person.ID.Team, User: "U0LEE"}},
		"audit U0LEE":                   {Databases: []string{"orders", "reporting", ""}, Actor: ops.PersonID{Team: ana.Person.ID.Team, User: "U0LEE"}},
		"audit #42":                     {Databases: []string{"orders", "reporting", ""}, RequestID: 42},
		"audit of request 42":           {},
		"audit 42 on orders please":     {Databases: []string{"orders"}, RequestID: 42},
		"show me the audit of <@W0BEN>": {Databases: []string{"orders", "reporting", ""}, Actor: ops.PersonID{Team: ana.Person.ID.Team, User: "W0BEN"}},
	} {
		var asked audit.Filter
		call, err := All(Tools{Targets: shopTargets, Audit: fakeAudit{lastFilter: &asked}}).ParseLine(line)
		if err != nil || call.Path != "audit" {
			if want.Databases != nil {
				t.Errorf("%q: got command %q, %v, want audit", line, call.Path, err)
			}
			continue
		}
		if _, err := call.Answer(t.Context(), ana, call.Targets); err != nil {
			t.Fatal(err)
		}
		if asked.Limit != requests.MaxAuditEntries || !slices.Equal(asked.Databases, want.Databases) || asked.Actor != want.Actor || asked.RequestID != want.RequestID {
			t.Errorf("%q: filter = %+v, want %+v", line, asked, want)
		}
	}
}

// The audit shows nothing about databases that the asker may not read or that are no longer configured.
func TestAuditShowsOnlyReadableDatabases(t *testing.T) {
	call, err := All(Tools{Targets: shopTargets, Audit: fakeAudit{entries: auditEntries()}}).ParseLine("audit")
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		may          []ops.Target
		wantText     string
		unwantedText string
	}{
		"both":      {shopTargets, "terminate on orders", "payroll"},
		"reporting": {[]ops.Target{reporting}, "started dbbot", "orders"},
		"none":      {nil, "started dbbot", "orders"},
	} {
		view, err := call.Answer(t.Context(), ana, tt.may)
		if text := strings.ToLower(view.FormatText()); err != nil || !strings.Contains(text, tt.wantText) || strings.Contains(text, tt.unwantedText) {
			t.Errorf("%s: got %v\n%s\nwant %q and not %q", name, err, text, tt.wantText, tt.unwantedText)
		}
	}
}

func TestAuditRefusesBadArgumentsAndMissingLog(t *testing.T) {
	tools := Tools{Targets: shopTargets, Audit: fakeAudit{}}
	for _, line := range []string{"audit ordrs", "audit @lee", "audit -3", "audit <#C0ORDERS>"} {
		if call, err := All(tools).ParseLine(line); err == nil {
			t.Errorf("%q: got %+v, want an error", line, call.CommandInfo)
		} else if marked, ok := errors.AsType[*ops.Error](err); !ok || marked.Hint == "" {
			t.Errorf("%q: error = %v, want an ops.Error with a hint", line, err)
		}
	}
	away := &ops.Error{Message: "The state database cannot be reached."}
	for wantText, tools := range map[string]Tools{"There is no audit log": {Targets: shopTargets}, "cannot be reached": {Targets: shopTargets, Audit: fakeAudit{err: away}}} {
		call, err := All(tools).ParseLine("audit")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := call.Answer(t.Context(), ana, shopTargets); err == nil || !strings.Contains(err.Error(), wantText) {
			t.Errorf("error = %v, want %q", err, wantText)
		}
	}
}

func TestTruncatedAuditSaysThatMoreEntriesExist(t *testing.T) {
	var entries []audit.Entry
	for i := range 2 * requests.MaxAuditEntries {
		entries = append(entries, audit.Entry{Seq: int64(i), At: noon, Event: "something new", FromState: "a", ToState: "b"})
	}
	text := askAsText(t, All(Tools{Audit: fakeAudit{entries: entries}}), "audit")
	if !strings.Contains(text, "the newest 15") || strings.Count(text, "Something new") != requests.MaxAuditEntries {
		t.Errorf("answer =\n%s\nwant the newest 15 entries and a note about them", text)
	}
}
