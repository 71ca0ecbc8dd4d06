package workspace

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strings"
)

// addPageRoutes adds the routes that the page at / uses. The page needs no login: the argument `as` names the person
// for whom a request acts.
func (s *Server) addPageRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /{$}", servePage)
	mux.HandleFunc("GET /archives/{channel}/{message}", servePermalink)
	mux.HandleFunc("GET /page/stream", s.serveStream)
	mux.HandleFunc("POST /page/file", s.servePageUpload)
	mux.HandleFunc("GET /files/{id}/{name}", s.serveFile)
	for _, c := range []endpoint{
		{"GET /page/boot", "as", "", (*Server).pageBootData},
		{"GET /page/history", "as, channel, thread", "", (*Server).pageHistory},
		{"GET /page/log", "", "", (*Server).pageLog},
		{"GET /page/progress", "", "", (*Server).pageGuideProgress},
		{"POST /page/say", "as, channel, thread_ts, text", "", (*Server).pageSay},
		{"POST /page/action", "as, view_id, channel, message_ts, action, state", "", (*Server).pageBlockAction},
		{"POST /page/view", "as, view_id, event, state", "", (*Server).pageViewEvent},
		{"POST /page/home", "as, app_id", "", (*Server).pageOpenHome},
		{"POST /page/options", "as, view_id, channel, message_ts, block_id, action_id, value", "", (*Server).pageSelectOptions},
		{"POST /page/react", "as, channel, message_ts, name, on", "", (*Server).React},
		{"POST /page/guide", "step", "", (*Server).pageGuideAction},
	} {
		mux.HandleFunc(c.pattern, s.newEndpointHandler(c))
	}
}

// permalinkPattern matches the last part of a permalink: a timestamp without its point.
var permalinkPattern = lazyRegexp(`^p(\d{1,20})(\d{6})$`)

func servePermalink(w http.ResponseWriter, r *http.Request) {
	parts := permalinkPattern().FindStringSubmatch(r.PathValue("message"))
	if parts == nil {
		http.NotFound(w, r)
		return
	}
	page := url.URL{Path: "/", Fragment: parts[1] + "." + parts[2]}
	query := url.Values{"channel": {r.PathValue("channel")}}
	if thread := r.URL.Query().Get("thread_ts"); thread != "" {
		query.Set("thread", thread)
	}
	page.RawQuery = query.Encode()
	http.Redirect(w, r, page.String(), http.StatusFound)
}

// writeJSON writes an answer with ok and, after an error, its code. The HTTP status is 400 if err is not a refusal, for
// example because the request could not be read.
func writeJSON(w http.ResponseWriter, out fields, err error) {
	if out == nil {
		out = fields{}
	}
	out["ok"] = err == nil
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	if err != nil {
		out["error"] = errorCode(err)
		if _, isRefused := errors.AsType[*refusal](err); !isRefused {
			w.WriteHeader(http.StatusBadRequest)
		}
	}
	json.NewEncoder(w).Encode(out)
}

// pageSay sends a line that a person typed: a message or a slash command.
func (s *Server) pageSay(as, channel, thread, text string) (out fields, err error) {
	err = s.runLocked(func() {
		p, c := s.requirePersonAndChannel(as, channel)
		if strings.HasPrefix(text, "/") {
			s.sendSlashCommand(p, c, thread, text, nil)
		} else {
			out = fields{"ts": s.postAsPerson(p, c, thread, text).TS}
		}
	})
	return out, err
}

// pageBlockAction sends a person's action to the app. It does not wait for the app's ack.
func (s *Server) pageBlockAction(as, view, channel, ts string, action map[string]any, state json.RawMessage) error {
	return s.runLocked(func() { s.sendBlockAction(s.requireInteractionTarget(as, view, channel, ts), action, state, nil) })
}

// pageViewEvent submits or closes a modal, or closes all modals of its stack (event "clear"). For a submission it waits
// for the app's answer.
func (s *Server) pageViewEvent(ctx context.Context, as, view, event string, state json.RawMessage) (fields, error) {
	if event == "submit" {
		return s.pageSubmit(ctx, as, view, state)
	}
	return nil, s.runLocked(func() {
		v := s.requireInteractionTarget(as, view, "", "").view
		switch event {
		case "close":
			s.dismissModal(v)
		case "clear":
			s.dismissAllModals(v)
		default:
			panic(newRefusal("unknown_event"))
		}
	})
}

func (s *Server) pageSubmit(ctx context.Context, as, view string, state json.RawMessage) (fields, error) {
	var answer fields
	var submitErr error
	_, err := s.sendAndWait(ctx, func(done func(*envelope)) {
		v := s.requireInteractionTarget(as, view, "", "").view
		s.sendViewSubmission(v, state, func(e *envelope, out fields, err error) {
			answer, submitErr = out, err
			done(e)
		})
	})
	if err != nil {
		return nil, err
	}
	return answer, submitErr
}

// pageOpenHome opens an app's home tab for a person, and returns the published view, if any.
func (s *Server) pageOpenHome(as, app string) (fields, error) {
	view, err := s.OpenHome(as, app)
	if view == nil || err != nil {
		return nil, err
	}
	return fields{"view": view}, nil
}

// pageSelectOptions requests the options of an external select and waits for the app's answer.
func (s *Server) pageSelectOptions(ctx context.Context, as, view, channel, ts, block, action, value string) (fields, error) {
	answer, err := s.sendAndWait(ctx, func(done func(*envelope)) {
		s.requestSelectOptions(s.requireInteractionTarget(as, view, channel, ts), block, action, value, done)
	})
	if err != nil {
		return nil, err
	}
	if answer.Outcome != Acked {
		return nil, newRefusal("operation_timeout")
	}
	var options fields
	_ = json.Unmarshal(answer.Response, &options) // invalid JSON has no options
	for _, name := range []string{"option_groups", "options"} {
		if options[name] != nil {
			return fields{name: options[name]}, nil
		}
	}
	return nil, newRefusal("invalid_options")
}

// pageLog returns the newest envelopes and calls, oldest first.
func (s *Server) pageLog() fields {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fields{
		"envelopes": loggedDeliveries(s.envelopes.newest(pageHistoryLimit)),
		"calls":     s.calls.newest(pageHistoryLimit),
		"counts":    s.counts,
	}
}
