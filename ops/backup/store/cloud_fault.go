package store

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/dbbot/dbbot/ops"

	"golang.org/x/oauth2"
)

// statusError is an HTTP error from the storage of Google or Azure.
type statusError struct {
	status        int
	code, message string // the provider's own
}

func (s *statusError) Error() string {
	return strings.TrimSpace(http.StatusText(s.status) + " " + s.code + " " + s.message)
}

func isStatus(err error, status int) bool {
	refused, ok := errors.AsType[*statusError](err)
	return ok && refused.status == status
}

// statusTexts explains the HTTP statuses of both providers. The provider's own reason ends the sentence.
var statusTexts = ops.ErrorTexts[int]{
	http.StatusNotFound:            {"The bucket {location} does not exist", "Create it, or correct the store's URL."},
	http.StatusUnauthorized:        {"{location} does not accept the credentials", "{new key}"},
	http.StatusForbidden:           {"The account may not {action} in {location}", "Check its rights and {credentials}."},
	http.StatusTooManyRequests:     {"{location} accepts no more data for now", "Check its quota, or try again later."},
	http.StatusInternalServerError: {"{location} is overloaded or out of order", "Try again later."},
	0:                              {"{location} refuses to {action}", "Check the reason that it gives."},
}

// azureRefusedKeyCode is Azure's answer to a wrong key or an expired signature. Its status is 403
// (https://learn.microsoft.com/en-us/rest/api/storageservices/common-rest-api-error-codes).
const azureRefusedKeyCode = "AuthenticationFailed"

// explainCloudError converts an error from the storage of Google or Azure to a message for people. credentials names
// the variables that people should check.
func (c cloudStore) explainCloudError(ctx context.Context, action, credentials string, err error) error {
	if err == nil {
		return nil
	}
	if contextErr := context.Cause(ctx); contextErr != nil {
		return contextErr
	}
	if _, ok := errors.AsType[*ops.Error](err); ok {
		return err
	}
	explain := func(message, hint string) error { return &ops.Error{Message: message, Hint: hint, Cause: err} }
	advice := ops.TokenSource{Variable: credentials, Kind: "key"}.AdviseReplacement()
	if refusal, ok := errors.AsType[*statusError](err); ok {
		status := min(refusal.status, http.StatusInternalServerError)
		if refusal.code == azureRefusedKeyCode {
			status = http.StatusUnauthorized
		}
		explained := statusTexts.Explain(status, err,
			"{location}", c.location, "{action}", action, "{credentials}", credentials, "{new key}", advice)
		explained.Message += c.formatStoreReason(refusal.code, refusal.message)
		return explained
	}
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		reason := c.formatStoreReason(refusal.ErrorCode, refusal.ErrorDescription)
		return explain("Google does not accept the credentials"+reason, advice+" With gcloud's login, log in again.")
	}
	if netError, ok := errors.AsType[net.Error](err); ok && netError.Timeout() {
		return explain(c.location+" does not answer.", "Try again. Check if this machine can reach it.")
	}
	if _, ok := errors.AsType[*url.Error](err); ok {
		return explain(c.location+" cannot be reached.", "Check the store's URL, and if this machine can reach it.")
	}
	return err
}
