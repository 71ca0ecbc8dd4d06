package workspace

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"
)

// maxControlBodyBytes is large because tests can send large raw payloads.
const maxControlBodyBytes = 32 << 20

// endpoint is an HTTP endpoint for tests or for the page. It calls a function of Server with the request's fields.
// Tests receive the function's result in the field result. For the page, the result itself is the answer.
type endpoint struct {
	pattern       string // method and path
	parameterList string // the fields that the endpoint reads; texts in braces or parentheses, and the words and/or, are remarks
	description   string // for GET /control/; empty for the page's endpoints
	serverFunc    any    // a function with a *Server and these fields as parameters, in the same order
}

func (s *Server) addControlRoutes(mux *http.ServeMux) {
	for _, c := range controlEndpoints {
		mux.HandleFunc(c.pattern, s.newEndpointHandler(c))
	}
	mux.HandleFunc("GET /control/{$}", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		io.WriteString(w, ControlWords())
	})
}

// ControlWords returns the text of GET /control/, which lists all control endpoints with their fields.
func ControlWords() string {
	var out strings.Builder
	out.WriteString("The control interface: what a test does to the workspace, and reads from it.\n" +
		"POST takes JSON, GET a query; the answer is JSON with ok, and an error's code. Empty app: the first app; empty socket: the oldest.\n\n")
	for _, c := range controlEndpoints {
		fmt.Fprintf(&out, "%s\n    %s\n", c.pattern, c.description)
		if c.parameterList != "" {
			fmt.Fprintf(&out, "    takes: %s\n", c.parameterList)
		}
	}
	return out.String()
}

func (s *Server) newEndpointHandler(c endpoint) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		args := map[string]json.RawMessage{}
		for name, values := range r.URL.Query() {
			args[name] = encodeJSON(values[0])
		}
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxControlBodyBytes))
		if len(body) > 0 && err == nil {
			err = json.Unmarshal(body, &args)
		}
		isForTests := c.description != ""
		if isForTests && len(body) > 0 {
			if unknown := findUnknownField(args); unknown != "" {
				err = fmt.Errorf("unknown field %q", unknown)
			}
		}
		var result any
		if err == nil {
			result, err = c.callServerFunc(r.Context(), s, args)
		}
		out, isAnswer := result.(fields)
		if !isAnswer && result != nil && err == nil {
			out = fields{"result": result}
		}
		writeJSON(w, out, err)
	}
}

// findUnknownField returns the name of an argument that no control endpoint has, or "". Without this check, a test with a
// misspelt field could not fail.
func findUnknownField(args map[string]json.RawMessage) string {
	for name := range args {
		hasParameter := func(c endpoint) bool { return slices.Contains(c.parameterNames(), name) }
		if !slices.ContainsFunc(controlEndpoints, hasParameter) {
			return name
		}
	}
	return ""
}

var (
	remarkPattern        = lazyRegexp(`\{[^}]*\}|\([^)]*\)|\b(and|or)\b`)
	parameterNamePattern = lazyRegexp(`[a-z_]+`)
)

func (e endpoint) parameterNames() []string {
	return parameterNamePattern().FindAllString(remarkPattern().ReplaceAllString(e.parameterList, ""), -1)
}

// callServerFunc calls the endpoint's function with the arguments that the request contains. Absent arguments have their zero
// value.
func (e endpoint) callServerFunc(ctx context.Context, s *Server, request map[string]json.RawMessage) (result any, err error) {
	function, names := reflect.ValueOf(e.serverFunc), e.parameterNames()
	args := []reflect.Value{reflect.ValueOf(s)}
	for i := 1; i < function.Type().NumIn(); i++ {
		arg := reflect.New(function.Type().In(i))
		if arg.Type() == reflect.TypeFor[*context.Context]() {
			args = append(args, reflect.ValueOf(ctx))
			continue
		}
		if raw := request[names[0]]; raw != nil {
			decoder := json.NewDecoder(bytes.NewReader(raw))
			decoder.DisallowUnknownFields()
			if err := decoder.Decode(arg.Interface()); err != nil {
				return nil, err
			}
		}
		args, names = append(args, arg.Elem()), names[1:]
	}
	for _, out := range function.Call(args) {
		if out.Type() != reflect.TypeFor[error]() {
			result = out.Interface()
		} else if !out.IsNil() {
			err = out.Interface().(error)
		}
	}
	return result, err
}

// controlEndpoints lists the endpoints for tests.
var controlEndpoints = []endpoint{
	{"POST /control/warn", "socket", "Send `warning` on a socket, and disconnect it later, as Slack does.", (*Server).Warn},
	{
		"POST /control/disconnect", "socket, reason",
		"Send `disconnect` with this reason (refresh_requested, link_disabled, …) and close.",
		(*Server).Disconnect,
	},
	{"POST /control/kill", "socket", "End a socket without a message and without a close frame.", (*Server).Kill},
	{"POST /control/stop-pings", "socket", "Keep a socket open, but send no more pings.", (*Server).StopPings},
	{
		"POST /control/deliver-on", "socket",
		"Deliver everything on this socket while it is open. Empty: on any socket.", (*Server).DeliverOn,
	},
	{
		"POST /control/link", "app, on",
		"Turn Socket Mode on or off. Off: link_disabled on all sockets, and no new ones.",
		func(s *Server, app string, on bool) error { return s.DisableLink(app, !on) },
	},
	{
		"POST /control/fail", "fault{method, app, times, error, status, retry_after, hang, drop_before, drop_after, delay_ms}",
		"Let the next calls of a method (or response_url, or *) fail: with an error code, " +
			"an HTTP status (429 with retry_after), a hang, a broken connection " +
			"before or after the call was done, a delay. apps.connections.open is a method like any other.",
		func(s *Server, fault CallFault) error {
			err := fault.validate()
			if err == nil {
				s.FailCalls(fault)
			}
			return err
		},
	},
	{"POST /control/clear-faults", "", "Remove all planned faults.", (*Server).ClearFaults},
	{
		"POST /control/send", "app, type, payload or filler",
		"Send an envelope of any type with any payload (absent: null; filler: that many bytes).",
		func(s *Server, app, kind string, payload json.RawMessage, filler int) (string, error) {
			if filler > 0 {
				payload = encodeJSON(fields{"filler": strings.Repeat("x", min(filler, maxControlBodyBytes))})
			}
			if payload == nil {
				payload = json.RawMessage("null")
			}
			return s.SendRaw(app, kind, payload)
		},
	},
	{
		"POST /control/frame", "socket, frame",
		"Write any text as one frame, for example broken JSON.",
		func(s *Server, socket, frame string) error { return s.SendFrame(socket, []byte(frame)) },
	},
	{
		"POST /control/redeliver", "envelope, new_id",
		"Send an envelope of the log again, unchanged or with a new id.", (*Server).Redeliver,
	},
	{"POST /control/expire-triggers", "", "Expire all trigger ids.", (*Server).ExpireTriggers},
	{
		"POST /control/jump", "seconds",
		"Move the workspace's clock forward, for response URLs, triggers, tickets and rate limits.",
		func(s *Server, seconds float64) { s.Jump(time.Duration(seconds * float64(time.Second))) },
	},
	{
		"POST /control/person", "user, kind",
		"Make a person a member, guest, single_channel_guest, deleted, bot or external.", (*Server).SetKind,
	},
	{
		"POST /control/membership", "channel, user, on",
		"Add a person or the bot to a channel, or remove them.", (*Server).SetMember,
	},
	{"POST /control/archive", "channel, on", "Archive or restore a channel.", (*Server).SetArchived},
	{"POST /control/usergroup", "usergroup, users", "Replace the members of a user group.", (*Server).SetUsergroup},
	{
		"POST /control/token", "app, token (bot or app), on",
		"Revoke a token (on=false), or restore it.",
		func(s *Server, app, token string, on bool) error { return s.RevokeToken(app, token, !on) },
	},
	{"POST /control/scope", "app, scope, on", "Add a scope to the bot token, or remove it.", (*Server).SetScope},
	{
		"POST /control/say", "user, channel, thread_ts, text",
		"A person writes a message; the result is its ts.", (*Server).Say,
	},
	{
		"POST /control/slash", "user, channel, text",
		"A person types a slash command. Returns after the ack or its timeout.", (*Server).Slash,
	},
	{
		"POST /control/click", "user, channel, ts, action_id",
		"A person presses a button of a message. Returns after the ack or its timeout.",
		(*Server).Click,
	},
	{
		"POST /control/act", "user, channel and ts, or view_id and state, action",
		"A person uses any element; action is Slack's action object.",
		func(
			s *Server, ctx context.Context, user, channel, ts, view string, state json.RawMessage, action map[string]any,
		) (Answer, error) {
			if view != "" {
				return s.ActInView(ctx, user, view, action, state)
			}
			return s.Act(ctx, user, channel, ts, action)
		},
	},
	{
		"POST /control/submit", "user, view_id, state",
		"A person submits a modal. Returns after the ack or its timeout.", (*Server).Submit,
	},
	{
		"POST /control/react", "user, channel, ts, name, on",
		"A person adds a reaction to a message (on), or removes it.", (*Server).React,
	},
	{
		"POST /control/open-home", "user, app",
		"A person opens the home tab. Returns the published view.", (*Server).OpenHome,
	},
	{
		"GET /control/messages", "channel, user, thread_ts",
		"The newest messages that a person sees. Without a user: those that all see.",
		func(s *Server, channel, user, thread string) []Message { return s.Thread(channel, thread, user) },
	},
	{"GET /control/envelopes", "", "The newest envelopes, with the result and latency of the ack.", (*Server).Deliveries},
	{"GET /control/calls", "", "The newest calls of the Web API and of response URLs, tokens masked.", (*Server).Calls},
	{"GET /control/sockets", "", "All sockets, the oldest first.", (*Server).Sockets},
	{"GET /control/notices", "user", "Slack's own messages to a person, such as operation_timeout.", (*Server).Notices},
	{"GET /control/views", "user", "The open modals of a person, the lowest first.", (*Server).Views},
	{"GET /control/home", "user, app", "A person's published home tab.", (*Server).Home},
	{"GET /control/counts", "", "Unknown, duplicate, late and oversize acks, bad frames, connections.", (*Server).Counts},
}
