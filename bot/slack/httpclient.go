package slack

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	slackgo "github.com/slack-go/slack"

	"github.com/dbbot/dbbot/ops"
)

// httpClient sends every HTTP request of this package, with a timeout. retryPolicy decides which requests are repeated.
type httpClient struct {
	client *http.Client
}

const (
	callTimeout          = 10 * time.Second // for one attempt; slack-go's own client has no timeout
	maxIdlePerHost       = 64               // all calls go to one host, and net/http keeps only two idle connections per host by default
	maxResponseBytes     = 16 << 20         // Slack's largest responses are much smaller
	maxRetries           = 3
	maxRetryDelay        = 30 * time.Second // if Slack asks for a longer delay, the call fails
	defaultRetryDelay    = 5 * time.Second  // for a 429 without a valid Retry-After, on which slack-go fails
	minRetryDelay        = 200 * time.Millisecond
	maxRetryJitter       = 250 * time.Millisecond
	retryAfterHeader     = "Retry-After"
	openConnectionMethod = "apps.connections.open" // maintainConnection retries this method
)

func newHTTPClient() *httpClient {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxIdleConnsPerHost = maxIdlePerHost
	return &httpClient{client: &http.Client{
		Timeout: callTimeout, Transport: transport,
		// Slack never redirects, and a redirect would send a token or an answer to another host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

type ownTimeoutKey struct{}

// withoutCallTimeout is for an upload, whose time depends on its size. ctx must have a deadline.
func withoutCallTimeout(ctx context.Context) context.Context {
	return context.WithValue(ctx, ownTimeoutKey{}, true)
}

// Do sends the request once. slack-go retries it if retryPolicy allows that.
func (h *httpClient) Do(request *http.Request) (*http.Response, error) {
	client := *h.client
	if request.Context().Value(ownTimeoutKey{}) != nil {
		client.Timeout = 0
	}

	response, connected, err := ops.SendHTTP(&client, request)
	if err != nil && !connected {
		return nil, notSentError{err}
	}
	return limitSizeAndFixRetryAfter(response), err
}

// notSentError is a failure before the connection was open, so Slack has received nothing of the request.
type notSentError struct{ error }

func (n notSentError) Unwrap() error { return n.error }

// retryPolicy retries after a 429, if nothing was sent, or if the method only reads: after other failures, Slack may have done what it was
// asked. It never waits longer than the context allows.
type retryPolicy struct{}

func (retryPolicy) ShouldRetry(state *slackgo.RetryState, request *http.Request, response *http.Response, err error) (bool, time.Duration) {
	method := path.Base(request.URL.Path)
	canResend := request.Body == nil || request.GetBody != nil
	if method == openConnectionMethod || !canResend {
		return false, 0
	}
	canRepeat := slices.Contains(repeatableMethods, method) && request.Context().Err() == nil
	var delay time.Duration
	switch {
	case err == nil && response.StatusCode == http.StatusTooManyRequests:
		delay = parseRetryAfter(response) + rand.N(maxRetryJitter)
	case err != nil && (isNotSent(err) || canRepeat):
		delay = minRetryDelay<<state.Attempt + rand.N(maxRetryJitter)
	default:
		return false, 0
	}
	deadline, hasDeadline := request.Context().Deadline()
	isInTime := !hasDeadline || time.Until(deadline) > delay
	return delay <= maxRetryDelay && isInTime, delay
}

func isNotSent(err error) bool {
	_, ok := errors.AsType[notSentError](err)
	return ok && !errors.Is(err, context.Canceled)
}

// repeatableMethods only read, so they may be sent twice.
var repeatableMethods = []string{"auth.test", "conversations.info", "usergroups.users.list", "users.info"}

func parseRetryAfter(response *http.Response) time.Duration {
	seconds, err := strconv.Atoi(strings.TrimSpace(response.Header.Get(retryAfterHeader)))
	if err != nil || seconds < 0 {
		return defaultRetryDelay
	}
	return time.Duration(seconds) * time.Second
}

// limitSizeAndFixRetryAfter limits the size of the response. It also gives a 429 a valid Retry-After, without which slack-go does not recognise it.
func limitSizeAndFixRetryAfter(response *http.Response) *http.Response {
	if response == nil {
		return nil
	}
	if response.StatusCode == http.StatusTooManyRequests {
		response.Header.Set(retryAfterHeader, strconv.Itoa(int(parseRetryAfter(response).Seconds())))
	}
	response.Body = struct {
		io.Reader
		io.Closer
	}{io.LimitReader(response.Body, maxResponseBytes), response.Body}
	return response
}
