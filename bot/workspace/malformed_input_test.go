package workspace

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/bot/workspace/validator"
)

func TestWorkspaceServerKeepsRespondingAfterHandlerPanic(t *testing.T) {
	t.Parallel()
	var broken atomic.Bool
	w := startWorkspace(t, func(cfg *Config) {
		cfg.Now = func() time.Time {
			if broken.CompareAndSwap(true, false) {
				panic(http.ErrAbortHandler) // net/http recovers from this panic without a log entry
			}
			return time.Now()
		}
	})
	b := w.connect()
	id := b.openModalForAna(newModal("One", nil))
	link := b.newResponseURL("U0ANA", "C0GENERAL")
	for _, path := range []string{"/api/chat.postMessage", link, "/page/view", "/control/submit"} {
		broken.Store(true)
		w.sendHTTP("POST", path, `{"channel":"C0GENERAL","text":"hi"}`, "Content-Type", "application/json",
			"Authorization", "Bearer "+testBotToken)
		broken.Store(true)
		w.sendHTTP("POST", path, `{"as":"U0ANA","user":"U0ANA","view_id":"`+id+`","event":"submit"}`, "Content-Type",
			"application/json")
		broken.Store(false)
		if got := w.callAPI("auth.test"); got["ok"] != true { // this call would wait forever if the lock were still held
			t.Fatalf("after a panic in %s: %v, want ok", path, got)
		}
	}
}

// malformedJSONGenerator draws unexpected JSON: wrong types, huge and negative numbers, deep and empty values.
func malformedJSONGenerator() *rapid.Generator[any] {
	leaf := rapid.OneOf(
		rapid.SampledFrom([]any{
			nil, true, false, 0, -1, 1e300, "", " ", "C0GENERAL", "D0ANA", "U0ANA", "U0BOT", "G0SECRET", "S0LEADS", "F0", "0", "-1",
			"9999999999.999999", "\x00", "<!channel>", "\u202e", strings.Repeat("é", 5000), "[", "{}", "[]", "null", "[null]", "[[]]", `{"type":1}`,
		}),
		rapid.Map(rapid.String(), func(s string) any { return s }),
	)
	names := rapid.SampledFrom([]string{"type", "text", "blocks", "elements", "element", "options", "option_groups", "rows", "items", "block_id", "action_id", "id", "title", "x"})
	typeNames := append(validator.BlockTypes(), validator.ElementTypes()...)
	types := rapid.Map(rapid.SampledFrom(typeNames), func(s string) any { return s })
	return rapid.Deferred(func() *rapid.Generator[any] {
		return rapid.OneOf(leaf, types,
			rapid.Map(rapid.SliceOfN(malformedJSONGenerator(), 0, 3), func(list []any) any { return list }),
			rapid.Map(rapid.MapOfN(names, malformedJSONGenerator(), 0, 4), func(object map[string]any) any { return object }))
	})
}

func sortedNames[T any](shapes map[string]T) []string {
	var out []string
	for name := range shapes {
		out = append(out, name)
	}
	slices.Sort(out)
	return out
}

// TestMalformedRequestsToWorkspaceNeverCauseServerError checks that the workspace answers every request with JSON and keeps running.
func TestMalformedRequestsToWorkspaceNeverCauseServerError(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, func(cfg *Config) {
		withoutRateLimits(cfg)
		cfg.Periods.Ack = time.Millisecond
		cfg.Apps[0].Scopes = append(cfg.Apps[0].Scopes, "users:read.email", "team:read", "chat:write.customize")
	})
	b := w.connect()
	go func() { // the app reads but never acks
		for err := error(nil); err == nil; _, err = b.tryReadFrame() {
		}
	}()
	ts := w.postAsBot("C0GENERAL", "text", "press", "blocks", asJSON(t, buttonBlocks("Approve")))
	arguments := []string{
		"channel", "ts", "thread_ts", "text", "blocks", "attachments", "metadata", "user", "users", "view", "trigger_id", "view_id", "hash", "limit",
		"cursor", "types", "files", "channel_id", "length", "filename", "name", "timestamp", "message_ts", "as", "action", "state", "event",
		"response_type", "replace_original", "markdown_text", "oldest", "latest", "usergroup", "email", "user_id",
	}
	paths := []string{"/page/say", "/page/action", "/page/view", "/page/home", "/page/options", b.responseURLWithoutAck()}
	for _, name := range sortedNames(apiMethods) {
		paths = append(paths, "/api/"+name)
	}
	rapid.Check(t, func(t *rapid.T) {
		path := rapid.SampledFrom(paths).Draw(t, "path")
		body := rapid.MapOfN(rapid.SampledFrom(arguments), malformedJSONGenerator(), 0, 8).Draw(t, "body")
		for name, value := range map[string]any{"channel": "C0GENERAL", "as": "U0ANA", "message_ts": ts, "ts": ts} {
			if _, drawn := body[name]; !drawn && rapid.Bool().Draw(t, "with "+name) {
				body[name] = value
			}
		}
		raw, err := json.Marshal(body)
		if err != nil {
			t.Fatal(err)
		}
		status, _, answer := w.sendHTTP("POST", path, string(raw), "Content-Type", "application/json; charset=utf-8",
			"Authorization", "Bearer "+testBotToken)
		if status == 0 || status >= 500 || answer != "ok" && !json.Valid([]byte(answer)) {
			t.Fatalf("%s %s: %d %s, want JSON and no server error", path, raw, status, answer)
		}
	})
	if got := w.callAPI("auth.test"); got["ok"] != true {
		t.Errorf("afterwards: %v, want ok", got)
	}
}

// responseURLWithoutAck types a command that the app does not ack, and returns its response URL.
func (as *appSocket) responseURLWithoutAck() string {
	as.Helper()
	if _, err := as.Slash(as.Context(), "U0ANA", "C0GENERAL", "/db ping"); err != nil {
		as.Fatal(err)
	}
	all := as.Deliveries()
	return valueAt(mustDecodeJSON(as, all[len(all)-1].Payload), "response_url").(string)
}

// forbiddenBody is a body that must not be read.
type forbiddenBody struct{ testing.TB }

func (f forbiddenBody) Read([]byte) (int, error) {
	f.Error("the body of an unknown upload was read")
	return 0, io.EOF
}

func TestUnknownUploadGets404UnreadAndFinishedUploadIsNoLongerPending(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	answer := httptest.NewRecorder()
	w.Handler().ServeHTTP(answer, httptest.NewRequest(http.MethodPost, "/upload/made-up", forbiddenBody{t}))
	if answer.Code != http.StatusNotFound {
		t.Errorf("an unknown upload: %d, want 404", answer.Code)
	}
	id := w.uploadFile("a b#c?.txt", "kept once")
	if n := len(w.files.pendingUploads); n != 0 {
		t.Errorf("%d uploads are still pending, want 0", n)
	}
	done := w.postJSON("/api/files.completeUploadExternal", fields{"files": []any{fields{"id": id}}})
	if status, _, body := w.sendHTTP("GET", valueAt(done, "files", 0, "url_private").(string), ""); status != 200 ||
		body != "kept once" {
		t.Errorf("file with special characters in its name: %d %q, want 200 and its content", status, body)
	}
}

// stalledWriter is a response writer whose client has stopped reading. Without a deadline, a write would wait forever.
type stalledWriter struct {
	testing.TB
	http.ResponseWriter
	deadline time.Time
	writes   int
}

func (s *stalledWriter) SetWriteDeadline(at time.Time) error { s.deadline = at; return nil }

func (s *stalledWriter) FlushError() error { return errors.New("timed out") }

func (s *stalledWriter) Write([]byte) (int, error) {
	if s.writes++; s.deadline.IsZero() {
		s.Error("a write to a page has no deadline")
	}
	return 0, errors.New("timed out")
}

func TestEventStreamWritesToStalledPageHaveDeadline(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	k := &stalledWriter{TB: t, ResponseWriter: httptest.NewRecorder()}
	w.serveStream(k, httptest.NewRequest(http.MethodGet, "/page/stream?as=U0ANA", http.NoBody))
	if k.writes == 0 || !k.deadline.IsZero() {
		t.Errorf("%d writes, final deadline %v; want a write and no deadline left", k.writes, k.deadline)
	}
}
