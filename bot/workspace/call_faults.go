package workspace

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"
)

// hangTimeout ends a call that a test lets hang. It is longer than the timeout of any client.
const hangTimeout = 10 * time.Minute

// CallFault is an error that a test injects into the next calls of a method. It has one of Error, Status, Hang,
// DropBefore and DropAfter; only Error can have a Status, too. DelayMS can be set with or without them.
type CallFault struct {
	Method     string `json:"method"`                // a Web API method, response_url, or * for all methods
	App        string `json:"app,omitempty"`         // the app's id; empty means all apps
	Times      int    `json:"times,omitempty"`       // calls that fail; 0 means one, a negative number means all
	Error      string `json:"error,omitempty"`       // the error code of the answer
	Status     int    `json:"status,omitempty"`      // the HTTP status; the answer is JSON only with Error or with status 429
	RetryAfter string `json:"retry_after,omitempty"` // the header Retry-After, unchanged, even if it is invalid
	Hang       bool   `json:"hang,omitempty"`        // no answer until the client gives up
	DropBefore bool   `json:"drop_before,omitempty"` // the connection breaks before the call runs
	DropAfter  bool   `json:"drop_after,omitempty"`  // the connection breaks after the call succeeded, so the client does not know the result
	DelayMS    int    `json:"delay_ms,omitempty"`    // milliseconds before the call runs
}

// FailCalls adds a fault for the next calls of a method. Faults for the same method apply in the order in which they
// were added.
func (s *Server) FailCalls(f CallFault) {
	setDefault(&f.Times, 1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.callFaults = append(s.callFaults, &f)
}

// validate refuses a fault that can never apply, because a test with such a fault would prove nothing.
func (c *CallFault) validate() error {
	kinds := 0
	for _, isSet := range []bool{c.Error != "", c.Status != 0, c.Hang, c.DropBefore, c.DropAfter} {
		if isSet {
			kinds++
		}
	}
	isErrorWithStatus := kinds == 2 && c.Error != "" && c.Status != 0
	_, known := apiMethods[c.Method]
	switch {
	case c.Method == "":
		return newRefusal("fault_method_missing")
	case !known && c.Method != "*" && c.Method != "response_url":
		return newRefusal("fault_method_unknown")
	case kinds > 1 && !isErrorWithStatus:
		return newRefusal("fault_ambiguous")
	case kinds == 0 && c.DelayMS <= 0:
		return newRefusal("fault_says_nothing")
	}
	return nil
}

func (s *Server) ClearFaults() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.callFaults = nil
}

// takeCallFault returns the fault for a call and counts it as used. Without a fault it returns an empty CallFault.
func (s *Server) takeCallFault(method, token string) CallFault {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, f := range s.callFaults {
		isForMethod := f.Method == method || f.Method == "*"
		isForApp := f.App == "" || s.appOwnsToken(f.App, token)
		if !isForMethod || !isForApp {
			continue
		}
		f.Times--
		if f.Times == 0 {
			s.callFaults = slices.Delete(s.callFaults, i, i+1)
		}
		return *f
	}
	return CallFault{}
}

func (s *Server) appOwnsToken(app, token string) bool {
	a := s.findApp(app)
	return a != nil && token != "" && (token == a.BotToken || token == a.AppToken)
}

// proceedAfterDelay waits as long as a fault demands. It stops waiting if the client gives up or the workspace is
// closed. It returns false if the connection must break before the call runs.
func (s *Server) proceedAfterDelay(ctx context.Context, f CallFault) bool {
	d := time.Duration(f.DelayMS) * time.Millisecond
	if f.Hang {
		d += hangTimeout
	}
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		case <-s.stop:
		}
	}
	return !f.Hang && !f.DropBefore
}

// injectedRefusal returns the refusal that replaces the call's answer, or nil if the fault has none.
func (c CallFault) injectedRefusal() error {
	switch {
	case c.Error == "" && c.Status == 0:
		return nil
	case c.Error == "" && c.Status == http.StatusTooManyRequests:
		c.Error = "ratelimited"
	}
	return &refusal{code: cmp.Or(c.Error, "status by a test"), httpStatus: c.Status}
}

// plainTextBody returns the answer of a fault with only a status. The answer is plain text, like that of a proxy. It
// returns "" for status 429, for which Slack answers with JSON.
func (c CallFault) plainTextBody() string {
	if c.Error != "" || c.Status == 0 || c.Status == http.StatusTooManyRequests {
		return ""
	}
	return http.StatusText(c.Status) + "\n"
}
