package workspace

import (
	"net/http"
	"time"
)

// refusal is an answer with ok=false. A method that refuses a call panics with a refusal, which ends the call.
// runLocked returns the refusal as an error.
type refusal struct {
	code        string        // Slack's error code
	extraFields fields        // more fields of the answer
	httpStatus  int           // 0 means 200, which Slack uses for most errors
	retryAfter  time.Duration // the Retry-After header
}

func (r *refusal) Error() string { return r.code }

func newRefusal(code string) error { return &refusal{code: code} }

// refuseIf ends the call with an error code if the condition is true.
func refuseIf(condition bool, code string) {
	if condition {
		panic(newRefusal(code))
	}
}

// recoverRefusal is deferred. It stores a refusal that the function panicked with in err. Other panics continue.
func recoverRefusal(err *error) {
	switch cause := recover().(type) {
	case nil:
	case *refusal:
		*err = cause
	default:
		panic(cause)
	}
}

// newRefusalWithReasons puts the reasons into response_metadata.messages, as Slack does for invalid_blocks.
func newRefusalWithReasons(code string, messages []string) error {
	return &refusal{code: code, extraFields: fields{"errors": messages, "response_metadata": fields{"messages": messages}}}
}

// errorCode returns Slack's error code of a refusal, and the text of any other error.
func errorCode(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func newRateLimitRefusal(wait time.Duration) error {
	return &refusal{code: "ratelimited", httpStatus: http.StatusTooManyRequests, retryAfter: wait}
}
