package workspace

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"
)

type apiMethod struct {
	tokenKind tokenKind
	scopes    []string                          // all are required; run checks the scopes that depend on the kind of channel
	tier      int                               // 1 to 4, as in Slack's documentation; 0 if the method has no tier
	run       func(*Server, *apiRequest) fields // called with mu held
}

type tokenKind string

const (
	noToken     tokenKind = "" // the method needs no token
	botToken    tokenKind = "bot"
	appToken    tokenKind = "app"
	eitherToken tokenKind = "either"
)

// apiRequest is one call of the Web API or of a response URL.
type apiRequest struct {
	*arguments
	startedAt time.Time
	method    string
	app       *app
	token     string
	baseURL   string // scheme and host of the app's request
}

func (a *apiRequest) botPerson(s *Server) *Person { return s.people.byID[a.app.BotUser] }

// Call is a log entry for a call of the Web API or of a response URL. Tokens are masked.
type Call struct {
	ID         string        `json:"id"`
	Method     string        `json:"method"`
	App        string        `json:"app,omitempty"`
	At         time.Time     `json:"at"`
	Took       time.Duration `json:"-"`
	MS         float64       `json:"ms"`
	Status     int           `json:"status"`
	OK         bool          `json:"ok"`
	Error      string        `json:"error,omitempty"`
	RetryAfter int           `json:"retry_after,omitempty"` // seconds
	Request    string        `json:"request"`
	Response   string        `json:"response"`
}

func (s *Server) serveAPI(w http.ResponseWriter, r *http.Request) {
	req := &apiRequest{startedAt: time.Now(), method: r.PathValue("method"), baseURL: requestBaseURL(r)}
	var err error
	req.arguments, err = readArguments(r)
	req.token = requestToken(r, req.arguments)
	s.runAndAnswerCall(w, r, req, err, func() fields { return s.callMethod(req, w.Header()) })
}

// runAndAnswerCall runs a call and answers it. The call does not run if err is set, because its arguments could not be read, or if
// a test injected a fault that replaces it.
func (s *Server) runAndAnswerCall(w http.ResponseWriter, r *http.Request, req *apiRequest, err error, run func() fields) {
	entry := &Call{Method: req.method, Status: http.StatusOK, Request: req.raw}
	fault := s.takeCallFault(req.method, req.token)
	if !s.proceedAfterDelay(r.Context(), fault) {
		entry.Error = "dropped by a test"
		s.recordCall(entry, req.startedAt, nil)
		panic(http.ErrAbortHandler)
	}
	if injected := fault.injectedRefusal(); injected != nil {
		err = injected
	}
	var answer fields
	if err == nil {
		err = s.runLocked(func() { answer = run() })
		if f, refused := errors.AsType[*refusal](err); refused && req.method == responseURLMethod {
			f.httpStatus = cmp.Or(f.httpStatus, http.StatusBadRequest)
		}
	}
	if req.app != nil {
		entry.App = req.app.ID
	}
	body := encodeResponse(w.Header(), entry, answer, err, req.warning)
	plainText := fault.plainTextBody()
	if plainText == "" && err == nil && req.method == responseURLMethod {
		plainText = "ok"
	}
	if plainText != "" {
		body = []byte(plainText)
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	}
	if fault.RetryAfter != "" {
		w.Header().Set("Retry-After", fault.RetryAfter)
	}
	s.recordCall(entry, req.startedAt, body)
	if fault.DropAfter {
		panic(http.ErrAbortHandler) // the connection breaks although the call succeeded
	}
	w.WriteHeader(entry.Status)
	w.Write(body)
}

// callMethod checks token, scopes and rate limit in Slack's order, and then runs the method.
func (s *Server) callMethod(r *apiRequest, header http.Header) fields {
	m, found := apiMethods[r.method]
	if !found {
		panic(&refusal{code: "unknown_method", extraFields: fields{"req_method": r.method}})
	}
	if m.tokenKind != noToken {
		s.authenticate(r, m.tokenKind)
		header.Set("X-OAuth-Scopes", strings.Join(r.app.grantedScopes, ","))
		if r.token == r.app.AppToken {
			header.Set("X-OAuth-Scopes", "connections:write")
		}
		header.Set("X-Accepted-OAuth-Scopes", strings.Join(m.scopes, ","))
		for _, scope := range m.scopes {
			r.requireScope(scope)
		}
		if wait := s.takeMethodAllowance(r.app, r.method, m.tier); wait > 0 {
			panic(newRateLimitRefusal(wait))
		}
	}
	return m.run(s, r)
}

func (a *apiRequest) requireScope(scope string) {
	if a.app.hasScope(scope) {
		return
	}
	panic(&refusal{code: "missing_scope", extraFields: fields{
		"needed": scope, "provided": strings.Join(a.app.grantedScopes, ","),
	}})
}

// encodeResponse returns the response body, sets the response's headers, and stores the outcome in the log entry.
func encodeResponse(header http.Header, entry *Call, answer fields, err error, warning string) []byte {
	if answer == nil {
		answer = fields{}
	}
	if f, isRefused := errors.AsType[*refusal](err); isRefused {
		maps.Copy(answer, f.extraFields)
		entry.Error = f.code
		answer["error"] = f.code
		entry.Status = cmp.Or(f.httpStatus, entry.Status)
		if f.retryAfter > 0 {
			entry.RetryAfter = int(math.Ceil(f.retryAfter.Seconds()))
			header.Set("Retry-After", strconv.Itoa(entry.RetryAfter))
		}
	}
	entry.OK = err == nil
	answer["ok"] = entry.OK
	if warning != "" && entry.OK {
		answer["warning"] = warning
		metadata, _ := answer["response_metadata"].(fields)
		if metadata == nil {
			metadata = fields{}
		}
		metadata["warnings"] = []string{warning}
		answer["response_metadata"] = metadata
	}
	header.Set("Content-Type", "application/json; charset=utf-8")
	header.Set("X-Slack-Req-Id", randomSecret())
	return encodeJSON(answer)
}

// recordCall adds a call to the log and sends it to the pages.
func (s *Server) recordCall(entry *Call, startedAt time.Time, body []byte) {
	entry.Took = time.Since(startedAt)
	entry.MS = milliseconds(entry.Took)
	s.mu.Lock()
	defer s.mu.Unlock()
	entry.ID, entry.At = s.nextID("R"), s.now()
	entry.Request, entry.Response = s.maskTokens(entry.Request), s.maskTokens(string(body))
	s.calls.add(*entry)
	s.pageHub.publish("call", audience{}, func() any { return entry })
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// requestBaseURL returns the scheme and host of a request. The URLs that the workspace gives to apps begin with them.
func requestBaseURL(r *http.Request) string {
	if r.TLS != nil {
		return "https://" + r.Host
	}
	return "http://" + r.Host
}
