package requests_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func sampleRequestStore() *FakeRequestStore {
	return &FakeRequestStore{Requests: []approval.Request{
		PendingRequest(func(r *approval.Request) { r.ID, r.Requester, r.Reason = 43, LeeID, "" }, MarkRunning),
		PendingRequest(),
		PendingRequest(func(r *approval.Request) { r.ID = 41; r.Target.Database = "reporting" }, MarkApproved),
		PendingRequest(func(r *approval.Request) { r.ID = 40 }, MarkEnded(approval.Succeeded, ""), addOutcome),
	}}
}

func askRequests(t *testing.T, s requests.RequestReader, asker command.Asker, words string) (answer.View, error) {
	t.Helper()
	tools := Tools{Targets: []ops.Target{{Database: "orders", Environment: "production"}, {Database: "reporting", Environment: "production"}}, Requests: s}
	call, err := AllCommands(tools).ParseLine(words)
	if err != nil {
		return answer.View{}, err
	}
	return call.Answer(t.Context(), asker, call.Targets[:min(len(call.Targets), 1)]) // as if they might not read the second
}

func TestRequestListsAndDetailsMatchGoldenFile(t *testing.T) {
	anyone := command.Asker{Person: ops.Person{ID: AnaID, AccountKind: ops.FullMember}, CheckPermission: func(ops.Risk, ops.Target) (bool, string) { return true, "" }}
	var all strings.Builder
	for _, words := range []string{"requests", "requests mine", "requests all", "requests OPEN", "request 42", "request #40"} {
		view, err := askRequests(t, sampleRequestStore(), anyone, words)
		if err != nil {
			t.Fatal(words, err)
		}
		all.WriteString("=== " + words + "\n" + view.FormatShortAndDetails() + "\n\n")
		for _, b := range view.Buttons {
			if b.Name != answer.Refresh && b.Name != answer.Share {
				t.Errorf("%s: got button %q, want only Refresh and Share", words, b.Name)
			}
		}
	}
	ExpectGolden(t, "requests.golden", all.String())
}

func TestEndedRequestLinksCardWithoutMentioningButtons(t *testing.T) {
	over := &FakeRequestStore{Requests: []approval.Request{PendingRequest(MarkEnded(approval.Rejected, "not now"))}}
	anyone := command.Asker{CheckPermission: func(ops.Risk, ops.Target) (bool, string) { return true, "" }}
	view, err := askRequests(t, over, anyone, "request 42")
	if text := view.FormatText(); err != nil || !strings.Contains(text, "Open card (https://demo.example/42)") || strings.Contains(text, "buttons") {
		t.Errorf("got %v\n%s\nwant a link to the card and no note about buttons", err, text)
	}
}

func TestRequestsRefusesBadArgumentsAndUnreadableRequests(t *testing.T) {
	nobody := command.Asker{CheckPermission: func(_ ops.Risk, target ops.Target) (bool, string) {
		return false, "Only leads can read " + target.Database + "."
	}}
	away := sampleRequestStore()
	away.Err = errors.New("away")
	tests := []struct {
		name, words, want string
		from              requests.RequestReader
	}{
		{"no state", "requests", "dbbot stores no requests here, because its configuration does not allow changes.", nil},
		{"no state", "request 1", "dbbot stores no requests here, because its configuration does not allow changes.", nil},
		{"another word", "requests closed", "“closed” is not a list of requests.", sampleRequestStore()},
		{"not a number", "request last", "“last” is not a request number.", sampleRequestStore()},
		{"not a possible one", "request 0", "“0” is not a request number.", sampleRequestStore()},
		{"unknown", "request 99", "There is no request #99.", sampleRequestStore()},
		{"of a database that one may not read", "request 42", "Only leads can read orders.", sampleRequestStore()},
		{"away", "requests", "away", away},
		{"away", "request 42", "away", away},
	}
	for _, tt := range tests {
		if _, err := askRequests(t, tt.from, nobody, tt.words); err == nil || err.Error() != tt.want {
			t.Errorf("%s: error = %v, want %s", tt.name, err, tt.want)
		}
	}
}

// filterRecorder remembers the filter of the last list.
type filterRecorder struct {
	*FakeRequestStore
	filter approval.Filter
}

func (f *filterRecorder) ListRequests(ctx context.Context, filter approval.Filter) ([]approval.Request, error) {
	f.filter = filter
	return f.FakeRequestStore.ListRequests(ctx, filter)
}

func TestRequestListIsLimitedAndFilteredByDatabase(t *testing.T) {
	s := &filterRecorder{FakeRequestStore: sampleRequestStore()}

	_, err := askRequests(t, s, command.Asker{}, "requests all")
	isLimited := s.filter.Limit == command.MaxSearchedRequests
	if err != nil || !isLimited || len(s.filter.Databases) != 1 || s.filter.States != nil {
		t.Errorf("filter = %+v, %v, want the limit, one database and all states", s.filter, err)
	}

	_, err = askRequests(t, s, command.Asker{}, "requests reporting")
	if err != nil || !slices.Equal(s.filter.Databases, []string{"reporting"}) || s.filter.States != nil {
		t.Errorf("filter = %+v, %v, want reporting and all states", s.filter, err)
	}

	for range requests.MaxShownRequests {
		s.Requests = append(s.Requests, PendingRequest())
	}
	view, err := askRequests(t, s, command.Asker{}, "requests all")
	if err != nil || view.Notes[0].String() != "Only the newest 20 are shown. dbbot counts at most 200." || !strings.HasPrefix(view.Lead.String(), "23 requests: ") {
		t.Errorf("got %v, %v, %v, want the newest 20 of 23 requests", view.Lead, view.Notes, err)
	}
}

func TestEmptyRequestListSaysThatThereAreNoRequests(t *testing.T) {
	for words, want := range map[string]string{
		"requests": "No open requests.", "requests mine": "You have made no requests yet.", "requests all": "No requests yet.",
	} {
		if view, err := askRequests(t, &FakeRequestStore{}, command.Asker{}, words); err != nil || view.Lead.String() != want {
			t.Errorf("%s: got %q, %v, want %q", words, view.Lead, err, want)
		}
	}
}

// A terminal shows a long plan completely. In a chat, the plan says what it leaves out.
func TestLongPlanIsTruncatedInChatButNotAtTerminal(t *testing.T) {
	long := answer.View{Title: "Apply 1", Parts: []answer.Part{
		{Code: &answer.Code{Title: "7.sql", Text: strings.Repeat("select 1;\n", 60)}},
		{Code: &answer.Code{Title: "8.sql", Text: strings.Repeat("x", answer.MaxMessageCodeRunes) + "\nselect 2;\n"}},
		{Table: &answer.Table{Title: "Tables", Columns: []answer.Column{{Name: "Table"}}, Rows: slices.Repeat([][]answer.Text{{answer.PlainText("order")}}, 20)}},
	}}
	short, whole := answer.TruncateForMessage(long)
	for want, in := range map[string]string{
		"… 21 more lines in the file in the thread":                 short.Parts[0].Code.Text,
		"… 3 more lines in the file in the thread":                  short.Parts[1].Code.Text,
		"Tables (15 of 20 rows; all are in the file in the thread)": short.Parts[2].Table.Title,
	} {
		if !strings.HasSuffix(in, want) {
			t.Errorf("got %q, want the suffix %q", in, want)
		}
	}
	if whole != long.FormatText() || len(long.Parts[2].Table.Rows) != 20 {
		t.Error("the full text or the original view has changed, want both complete")
	}
	half := answer.Part{Code: &answer.Code{Text: strings.Repeat("x", answer.MaxMessageCodeRunes*2/3)}}
	if both, whole := answer.TruncateForMessage(answer.View{Parts: []answer.Part{half, half}}); whole == "" || both.Parts[1].Code.Text != "… 1 more line in the file in the thread" {
		t.Error("two code blocks got a limit each, want one limit for both")
	}
	if same, whole := answer.TruncateForMessage(answer.View{Parts: []answer.Part{{Code: &answer.Code{Text: "a\nb"}}}}); whole != "" || same.Parts[0].Code.Text != "a\nb" {
		t.Errorf("short view = %v with file %q, want it unchanged and no file", same, whole)
	}
	s := &FakeRequestStore{Requests: []approval.Request{PendingRequest(func(r *approval.Request) { r.PlanView = MarshalView(long) })}}
	everything := command.Asker{AtTerminal: true, CheckPermission: func(ops.Risk, ops.Target) (bool, string) { return true, "" }}
	if view, err := askRequests(t, s, everything, "request 42"); err != nil || strings.Count(view.FormatText(), "select 1;") != 60 {
		t.Errorf("got a truncated plan or %v, want the whole plan at a terminal", err)
	}
}
