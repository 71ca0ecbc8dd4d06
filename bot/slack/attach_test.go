package slack

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestAttachFilesUploadsIntoCardsThread(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	at := w.postCard(ordersChannel, "1:card")
	content := strings.Repeat("select 'é', 1;\n", 5000)
	attachment := chat.Attachment{Name: "plan.sql", Title: "The whole plan", Content: []byte(content)}
	if err := w.client.AttachFiles(t.Context(), at, attachment); err != nil {
		t.Fatal(err)
	}
	m := w.lastMessage("U0BEN", "C0ORDERS", at.Timestamp)
	if m.ThreadTS != at.Timestamp || len(m.Files) != 1 || m.Files[0]["name"] != "plan.sql" || m.Files[0]["title"] != "The whole plan" {
		t.Fatalf("Ben sees %+v, want plan.sql in the thread", m)
	}
	got, err := http.Get(fmt.Sprint(m.Files[0]["url_private"]))
	if err != nil {
		t.Fatal(err)
	}
	defer got.Body.Close()
	if body, err := io.ReadAll(got.Body); err != nil || string(body) != content {
		t.Errorf("the file has %d bytes, want %d; %v", len(body), len(content), err)
	}
}

func TestStreamedFileReachesDirectMessages(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	const content = "id\n1\n"
	attachment := chat.Attachment{Name: "rows.csv", Stream: strings.NewReader(content), StreamSize: len(content)}
	if err := w.client.AttachFiles(t.Context(), chat.MessageLocation{Channel: "U0BEN"}, attachment); err != nil {
		t.Fatal(err)
	}

	channel, err := w.client.openDirectMessagesIfPerson(t.Context(), "U0BEN")
	if err != nil {
		t.Fatal(err)
	}
	if m := w.lastMessage("U0BEN", channel, ""); len(m.Files) != 1 || m.Files[0]["name"] != "rows.csv" {
		t.Errorf("Ben sees %+v, want rows.csv", m)
	}
}

func TestUploadIsNotLimitedByCallTimeout(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(respondWith(200, "OK"))
	defer server.Close()
	client := newHTTPClient()
	client.client.Timeout = time.Nanosecond

	request, err := http.NewRequestWithContext(withoutCallTimeout(t.Context()), http.MethodPost, server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Do(request)
	if err == nil {
		err = response.Body.Close()
	}
	if err != nil {
		t.Errorf("error = %v, want none", err)
	}
}

// Nobody sees anything before the last step, so the earlier steps can be repeated. After an error of the last step, the outcome is unknown.
func TestInterruptedSlackUploadIsRetryableUntilLastStep(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, nil)
	at := w.postCard(ordersChannel, "1:card")
	attach := func() error {
		attachment := chat.Attachment{Name: "plan.sql", Title: "a", Content: []byte("select 1")}
		return w.client.AttachFiles(t.Context(), at, attachment)
	}
	for _, f := range []workspace.CallFault{
		{Method: "files.getUploadURLExternal", DropAfter: true},
		{Method: "files.getUploadURLExternal", Status: 502},
	} {
		w.FailCalls(f)
		if later, ok := errors.AsType[*chat.RetryLaterError](attach()); !ok || later.Delay != unreachableRetryDelay {
			t.Errorf("%+v: error = %v, want a retry after unreachableRetryDelay", f, later)
		}
	}
	if n := len(w.Thread("C0ORDERS", at.Timestamp, "U0BEN")); n != 1 {
		t.Errorf("the thread has %d messages, want the card alone", n)
	}
	w.FailCalls(workspace.CallFault{Method: "files.completeUploadExternal", DropAfter: true})
	if err := attach(); !errors.Is(err, chat.ErrOutcomeUnknown) {
		t.Errorf("after the last step: %v, want ErrOutcomeUnknown", err)
	}
}

// If the upload host fails, nobody has seen anything. No error contains the upload URL, because everybody who has it can upload.
func TestFailedUploadIsRetryableAndHidesUploadURL(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	for what, answer := range map[string]http.HandlerFunc{"500": respondWith(500, ""), "too large": respondWith(413, ""), "broken off": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }} {
		r.setResponse("files.getUploadURLExternal",
			respondWith(200, `{"ok":true,"file_id":"F1","upload_url":"`+r.url+`/upload/top-secret"}`))
		r.setResponse("top-secret", answer)
		err := r.AttachFiles(t.Context(), chat.MessageLocation{Channel: "C0ORDERS", Timestamp: "1.1"},
			chat.Attachment{Name: "plan.sql", Title: "a", Content: []byte("select 1")})
		if later, ok := errors.AsType[*chat.RetryLaterError](err); !ok || later.Delay != unreachableRetryDelay ||
			strings.Contains(formatErrorChain(err), "top-secret") {
			t.Errorf("%s: %v, want a retry, without the upload URL", what, formatErrorChain(err))
		}
	}
	if n := r.countCalls("files.completeUploadExternal"); n != 0 {
		t.Errorf("the upload was completed %d times, want 0", n)
	}
	r.setResponse("files.getUploadURLExternal",
		respondWith(200, `{"ok":true,"file_id":"F1","upload_url":"http://`+clustertest.UnusedAddress(t)+`/upload/top-secret"}`))
	err := r.AttachFiles(t.Context(), chat.MessageLocation{Channel: "C0ORDERS", Timestamp: "1.1"},
		chat.Attachment{Name: "plan.sql", Title: "a", Content: []byte("select 1")})
	if err == nil || strings.Contains(formatErrorChain(err), "top-secret") {
		t.Errorf("unreachable upload host: %v, want an error without the upload URL", formatErrorChain(err))
	}
}

// formatErrorChain returns the text of an error with everything that it wraps.
func formatErrorChain(err error) string {
	if err == nil {
		return ""
	}
	if several, ok := any(err).(interface{ Unwrap() []error }); ok { // not errors.As, which would also find a wrapped one
		text := err.Error()
		for _, cause := range several.Unwrap() {
			text += "; " + formatErrorChain(cause)
		}
		return text
	}
	return err.Error() + "; " + formatErrorChain(errors.Unwrap(err))
}

// Everybody can write our metadata, so LocateMessage ignores messages that others have posted.
func TestLocateMessageIgnoresOtherUsersMessages(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	message := func(user string) string {
		return `{"ok":true,"messages":[{"user":"` + user + `","ts":"1.1",
			"metadata":{"event_type":"dbbot","event_payload":{"key":"` + hashKey("1:card") + `"}}}]}`
	}
	for user, want := range map[string]bool{"U0DBBOT": true, "U0EVE": false} {
		r.setResponse("conversations.history", respondWith(200, message(user)))
		if _, found, err := r.LocateMessage(t.Context(), ordersChannel, "1:card", time.Now()); found != want || err != nil {
			t.Errorf("posted by %s: found = %v, %v; want %v", user, found, err, want)
		}
	}
}
