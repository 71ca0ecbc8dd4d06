package slack

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"syscall"

	"github.com/dbbot/dbbot/ops"

	slackgo "github.com/slack-go/slack"
)

type codeExplanation struct {
	message string
	hint    string
	isFatal bool // no retry can fix it
}

// newTokenPlaceholder stands in a hint for the advice about the token that the method uses.
const newTokenPlaceholder = "{new token}"

const copyTokenHint = newTokenPlaceholder + " Copy it from api.slack.com/apps. The old one may belong to another app."

const rotationHint = newTokenPlaceholder + " With token rotation, it expires again, so turn that off for this app."

const reinstallHint = "Reinstall the app (api.slack.com/apps, Install App). " + newTokenPlaceholder

// explanationsByCode has the codes that Slack documents for the methods used here, as far as an operator can do something about them.
// slack-go treats only four of them as final and retries the others forever.
var explanationsByCode = map[string]codeExplanation{
	"invalid_auth":             {"Slack does not accept the token.", copyTokenHint, true},
	"not_authed":               {"Slack received no token.", "Set the tokens as `dbbot example` shows.", true},
	"account_inactive":         {"The app was removed from the workspace, or its account was deactivated.", reinstallHint, true},
	"token_revoked":            {"The token was revoked.", reinstallHint, true},
	"token_expired":            {"The token has expired.", rotationHint, true},
	"not_allowed_token_type":   {"The token is of the wrong kind.", "SLACK_APP_TOKEN begins with xapp-, SLACK_BOT_TOKEN with xoxb-.", true},
	"missing_scope":            {"The token lacks a scope.", "Add all scopes from manifest.yml to the app, then reinstall it.", true},
	"no_permission":            {"The token does not allow this.", reinstallHint, true},
	"org_login_required":       {"The workspace is being moved into an organisation.", "Wait until that is done, then install the app again.", true},
	"ekm_access_denied":        {"The workspace's administrators have suspended access to its data.", "Ask these administrators.", true},
	"enterprise_is_restricted": {"The organisation does not allow this call.", "Ask the organisation's administrators.", true},
	"accesslimited": {
		"The workspace allows this token only from certain addresses, not from dbbot's.",
		"Add dbbot's address at api.slack.com/apps, OAuth & Permissions, Restrict API Token Usage.", true,
	},
	"access_denied":             {"Slack does not allow access with this token.", "Ask the workspace's administrators to approve the app.", false},
	"app_access_restricted":     {"The workspace does not allow this person to use the app.", "Ask its administrators.", false},
	"forbidden_team":            {"The app is not allowed to connect for this workspace.", reinstallHint, true},
	"team_access_not_granted":   {"The app was not granted access to this workspace.", "Ask the organisation's administrators to add it.", true},
	"team_access_revoked":       {"The app's access to this workspace was removed.", reinstallHint, true},
	"invalid_app_id":            {"Slack does not know the app of this token.", "Copy the tokens again from api.slack.com/apps.", true},
	"two_factor_setup_required": {"Slack requires two-factor authentication.", "Turn it on for the account that installed the app.", true},
	"deprecated_endpoint":       {"Slack has removed a method that dbbot uses.", "Install a newer dbbot.", true},
	"method_deprecated":         {"Slack has removed a method that dbbot uses.", "Install a newer dbbot.", true},
	"unknown_method":            {"The Web API does not know a method that dbbot uses.", "Check SLACK_API_URL.", true},
	"socket_mode_not_enabled": {
		"Socket Mode is turned off for this Slack app.",
		"Turn it on at api.slack.com/apps, under Socket Mode. dbbot keeps trying.", false,
	},
	"not_in_channel":    {"dbbot is not in that channel.", "Invite it: /invite @dbbot", false},
	"channel_not_found": {"dbbot cannot see that channel.", "Invite it: /invite @dbbot", false},
	"is_archived":       {"That channel is archived.", "Use another channel.", false},
	"restricted_action": {
		"The workspace does not allow dbbot to post in that channel.",
		"Use another channel, or ask the workspace's administrators.", false,
	},
	"messages_tab_disabled": {"dbbot cannot send direct messages, because its messages tab is off.", "Turn it on: api.slack.com/apps, App Home.", false},
	"expired_trigger_id":    {"The form was too late. Slack opens it only within three seconds.", "Press the button again.", false},
	"exchanged_trigger_id":  {"The form was opened already.", "If you do not see it, press the button again.", false},
	"no_such_subteam":       {"There is no such user group in Slack.", "Correct its id under groups in the configuration.", false},
	"plan_upgrade_required": {"This workspace's plan has no user groups.", "List people under users instead of usergroups in the configuration.", false},
}

type slackError struct {
	userError *ops.Error
	code      string
	isFatal   bool
}

func (s *slackError) Error() string { return s.userError.Message }

// Unwrap lets errors.As find the *ops.Error and its cause.
func (s *slackError) Unwrap() error { return s.userError }

// explainError turns the error of a call into one that people understand. The original error stays its cause, for the log.
func explainError(method string, err error) error {
	if err == nil {
		return nil
	}
	var refused slackgo.SlackErrorResponse
	var limited *slackgo.RateLimitedError
	var status slackgo.StatusCodeError
	switch {
	case errors.As(err, &refused):
		return explainErrorCode(method, refused)
	case errors.As(err, &limited):
		return &slackError{code: "ratelimited", userError: &ops.Error{
			Message: "Slack limits dbbot's requests.",
			Hint:    fmt.Sprintf("Try again in %v.", limited.RetryAfter), Cause: fmt.Errorf("%s: %w", method, err),
		}}
	case errors.As(err, &status) && status.Code == http.StatusNotFound:
		return &slackError{code: "not_found", isFatal: true, userError: &ops.Error{
			Message: "There is no Slack Web API at the configured address.",
			Hint:    "Check SLACK_API_URL; Slack's own is https://slack.com/api/.", Cause: fmt.Errorf("%s: %w", method, err),
		}}
	}
	return &slackError{userError: &ops.Error{
		Message: "Slack could not be reached.", Hint: "Try again in a moment.", Cause: fmt.Errorf("%s: %w", method, err),
	}}
}

// checkResponse explains the error of a call like explainError. It also returns an error if the response is invalid, because slack-go
// treats ok:false without a code as a success. problem says what is wrong with an invalid response.
func checkResponse(method string, err error, isValid bool, problem string) error {
	if err == nil && !isValid {
		err = errors.New(problem)
	}
	return explainError(method, err)
}

func explainErrorCode(method string, refused slackgo.SlackErrorResponse) error {
	cause := fmt.Errorf("%s: %w", method, refused)
	explanation, known := explanationsByCode[refused.Err]
	if !known {
		explanation, known = explainUploadRefusal(refused.Err)
	}
	if !known {
		message := "Slack refused " + method + ": " + ops.PrintableName(refused.Err) + "."
		return &slackError{code: refused.Err, userError: &ops.Error{Message: message, Cause: cause}}
	}
	if refused.Err == "missing_scope" && refused.Needed != "" {
		explanation.message = "The token lacks the scope " + ops.PrintableName(refused.Needed) + "."
	}
	explanation.hint = strings.Replace(explanation.hint, newTokenPlaceholder, adviseNewToken(method), 1)
	return &slackError{code: refused.Err, isFatal: explanation.isFatal, userError: &ops.Error{
		Message: explanation.message, Hint: explanation.hint, Cause: cause,
	}}
}

func adviseNewToken(method string) string {
	source := ops.TokenSource{Variable: "SLACK_BOT_TOKEN"}
	if method == openConnectionMethod {
		source.Variable = "SLACK_APP_TOKEN"
	}
	return source.AdviseReplacement()
}

// isFatal reports whether no retry can fix the error, so that Run must end.
func isFatal(err error) bool {
	f, ok := errors.AsType[*slackError](err)
	return ok && f.isFatal
}

// RefusalCode returns Slack's error code, such as "invalid_blocks"; "" if the error does not come from Slack.
func RefusalCode(err error) string {
	if f, ok := errors.AsType[*slackError](err); ok {
		return strings.TrimSpace(f.code)
	}
	return ""
}

// hostError is a failed connection to a host. It does not contain the rest of the address, which may be a secret.
type hostError struct {
	host string
	err  error
}

func (h *hostError) Error() string { return h.host + ": " + h.err.Error() }
func (h *hostError) Unwrap() error { return h.err }

// hostOf returns the host of an address; "" if the address is invalid.
func hostOf(address string) string {
	if u, err := url.Parse(address); err == nil {
		return u.Host
	}
	return ""
}

// What a company's network must allow.
const (
	firewallHint    = "Allow port 443 of slack.com and its subdomains in the firewall. If you need a proxy, set HTTPS_PROXY=http://proxy:port for dbbot."
	certificateHint = "If a company proxy inspects TLS, set SSL_CERT_FILE for dbbot to a file with the usual certificates and the proxy's."
)

// ExplainNetworkError explains why a host could not be reached, and how to fix the network. Both results are empty if Slack itself
// answered.
func ExplainNetworkError(err error) (reason, fix string) {
	host := ""
	if failed, ok := errors.AsType[*url.Error](err); ok {
		host = hostOf(failed.URL)
	}
	if failed, ok := errors.AsType[*hostError](err); ok {
		host = failed.host
	}
	if host == "" {
		return "", ""
	}
	host = ops.PrintableName(host)
	_, isUnknownHost := errors.AsType[*net.DNSError](err)
	_, isUnknownAuthority := errors.AsType[x509.UnknownAuthorityError](err)
	_, isWrongHostname := errors.AsType[x509.HostnameError](err)
	operation, _ := errors.AsType[*net.OpError](err)
	switch {
	case operation != nil && operation.Op == "proxyconnect":
		return "the proxy to " + host + " refuses dbbot's connection",
			"Correct HTTPS_PROXY, or allow slack.com and its subdomains in the proxy."
	case isUnknownHost:
		return host + " has no address in DNS", firewallHint
	case isUnknownAuthority, isWrongHostname:
		return host + " has a certificate that this machine does not trust", certificateHint
	case errors.Is(err, syscall.ECONNREFUSED):
		return host + " refuses the connection", firewallHint
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return host + " does not answer", firewallHint
	}
	return host + " closed the connection", firewallHint + " " + certificateHint
}
