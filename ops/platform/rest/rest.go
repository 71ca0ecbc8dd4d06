// Package rest calls the web APIs of the services around a database. It repeats only requests that read. It never follows a redirect,
// because that would send the token to another server. It limits every wait and the size of every answer. Start with
// Service in rest.go.
//
// Its tests are in ops/platform.
package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

const (
	maxAttempts    = 3                      // for a request that reads
	minRetryDelay  = 250 * time.Millisecond // before the second attempt; it doubles for each further one
	maxRetryDelay  = 10 * time.Second       // a longer delay than this ends the attempts, because nobody in a chat waits that long
	readTimeout    = 20 * time.Second       // for all attempts together
	changeTimeout  = 20 * time.Second       // after this, the answer to a change counts as lost
	maxAnswerBytes = 8 << 20                // a hundred deployments take less than a million bytes
)

// ErrAnswerLost is the cause of an error if the answer to a change did not arrive. The change may have happened, so the caller has to read
// the state.
var ErrAnswerLost = errors.New("the answer was lost")

// Service is a web API and the credentials for it.
type Service struct {
	Name        string     // the name in messages: "Vercel"
	BaseURL     string     // https://api.vercel.com
	Token       ops.Secret // sent as a bearer token; may be empty
	CommonQuery url.Values // parameters of all requests
	FlakyStatus int        // a status with which the service sometimes refuses a valid request; Get repeats such a request once
	TokenHint   string     // a sentence: what to do if the token lacks a permission

	// TokenSource is for the advice if the service does not accept the token. It is zero if the service needs none.
	TokenSource ops.TokenSource

	SignRequest func(r *http.Request, body []byte) error        // for services without a token; people see its *ops.Error unchanged
	Pause       func(ctx context.Context, d time.Duration) bool // waits between two attempts; default: ops.Sleep
}

// client closes each connection after its answer, because requests are rare.
var client = &http.Client{
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{}).DialContext, DisableKeepAlives: true, ForceAttemptHTTP2: true,
		MaxResponseHeaderBytes: 64 << 10,
	},
}

// Get sends a GET request and decodes the answer into result. It repeats the request if that may help.
func (s *Service) Get(ctx context.Context, path string, query url.Values, result any) error {
	return s.readWithRetries(ctx, apiCall{method: http.MethodGet, path: path, query: query, into: result})
}

// GetHeader is like Get, but returns only the header of the answer.
func (s *Service) GetHeader(ctx context.Context, path string) (http.Header, error) {
	var header http.Header
	err := s.readWithRetries(ctx, apiCall{method: http.MethodGet, path: path, headerInto: &header})
	return header, err
}

// GetIfChanged is like Get, but leaves result as it is if the answer still has the ETag of an earlier call.
func (s *Service) GetIfChanged(ctx context.Context, path string, query url.Values, etag string, result any) (newETag string, isChanged bool, _ error) {
	var status int
	err := s.readWithRetries(ctx, apiCall{method: http.MethodGet, path: path, query: query, into: result, statusInto: &status, etag: &etag})
	return etag, err == nil && status != http.StatusNotModified, err
}

// PostQuery is like Get for queries that are too long for a URL. question is a form (url.Values) or a value for JSON.
func (s *Service) PostQuery(ctx context.Context, path string, question, result any) error {
	kind, body, err := encodeBody(question)
	if err != nil {
		return err
	}
	return s.readWithRetries(ctx, apiCall{method: http.MethodPost, path: path, contentType: kind, body: body, into: result})
}

// encodeBody encodes url.Values as a form and everything else as JSON.
func encodeBody(body any) (contentType string, content []byte, err error) {
	if form, isForm := body.(url.Values); isForm {
		return "application/x-www-form-urlencoded", []byte(form.Encode()), nil
	}
	content, err = json.Marshal(body)
	return "application/json", content, err
}

func (s *Service) readWithRetries(ctx context.Context, c apiCall) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()

	pause := s.Pause
	if pause == nil {
		pause = ops.Sleep
	}
	for attempt := 1; ; attempt++ {
		err := s.sendOnce(ctx, c)
		delay := ops.Backoff(minRetryDelay, maxRetryDelay, attempt-1)
		wait, mayHelp := s.chooseRetryDelay(err, attempt, delay)
		deadline, hasDeadline := ctx.Deadline()
		isTooLate := hasDeadline && time.Until(deadline) < wait
		if !mayHelp || isTooLate || !pause(ctx, wait) {
			return s.explainError(err)
		}
	}
}

// chooseRetryDelay reports whether another attempt may help, and how long to wait before it. usualDelay grows with each attempt.
func (s *Service) chooseRetryDelay(err error, attempt int, usualDelay time.Duration) (wait time.Duration, mayHelp bool) {
	refusal, isRefused := errors.AsType[*Refusal](err)
	_, isExplained := errors.AsType[*ops.Error](err)
	switch {
	case err == nil || attempt == maxAttempts || isExplained || errors.Is(err, errUnreadable):
		return 0, false
	case !isRefused || refusal.Status >= http.StatusInternalServerError:
		return usualDelay, true
	case refusal.Status == http.StatusTooManyRequests:
		wait = max(refusal.RetryAfter, usualDelay)
		return wait, wait <= maxRetryDelay
	}
	return 2 * usualDelay, refusal.Status == s.FlakyStatus && attempt == 1
}

// SendChange sends a request that changes something, and never repeats it. If the change may have happened despite an error, errors.Is finds
// ErrAnswerLost.
func (s *Service) SendChange(ctx context.Context, method, path string, query url.Values, body any) error {
	return s.SendChangeAndDecode(ctx, method, path, query, body, nil)
}

func (s *Service) SendChangeAndDecode(ctx context.Context, method, path string, query url.Values, body, result any) error {
	return s.sendChange(ctx, apiCall{method: method, path: path, query: query, into: result}, body)
}

// SendChangeForStatus is like SendChange for a service whose successful statuses have different meanings.
func (s *Service) SendChangeForStatus(ctx context.Context, method, path string, body any) (status int, _ error) {
	err := s.sendChange(ctx, apiCall{method: method, path: path, statusInto: &status}, body)
	return status, err
}

func (s *Service) sendChange(ctx context.Context, c apiCall, body any) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if body != nil {
		var err error
		c.contentType, c.body, err = encodeBody(body)
		if err != nil {
			return err
		}
	}
	err := s.sendOnce(ctx, c)
	refusal, isRefused := errors.AsType[*Refusal](err)
	hasNotHappened := errors.Is(err, errNotSent) || isRefused && refusal.Status < http.StatusInternalServerError
	if err == nil || hasNotHappened {
		return s.explainError(err)
	}
	return &ops.Error{Message: s.explainError(err).Error(), Cause: errors.Join(ErrAnswerLost, err)}
}

type apiCall struct {
	method, path string
	query        url.Values
	contentType  string
	body         []byte
	into         any
	statusInto   *int
	headerInto   *http.Header
	etag         *string // of the last answer; a new answer replaces it
}

var (
	errUnreadable = errors.New("the answer is not what was asked for")
	errNotSent    = errors.New("nothing was sent")
)

func (s *Service) sendOnce(ctx context.Context, c apiCall) error {
	query := url.Values{}
	maps.Copy(query, s.CommonQuery)
	maps.Copy(query, c.query)
	request, err := http.NewRequestWithContext(ctx, c.method, s.BaseURL+c.path+"?"+query.Encode(), bytes.NewReader(c.body))
	if err != nil {
		return errors.Join(errNotSent, err)
	}
	if s.Token != "" { // status pages need no token
		request.Header.Set("Authorization", "Bearer "+s.Token.Reveal())
	}
	request.Header.Set("User-Agent", "dbbot")
	if c.etag != nil && *c.etag != "" {
		request.Header.Set("If-None-Match", *c.etag)
	}
	if c.body != nil {
		request.Header.Set("Content-Type", c.contentType)
	}
	if s.SignRequest == nil {
		request.Header.Set("Accept", "application/json")
	} else if err := s.SignRequest(request, c.body); err != nil {
		return errors.Join(errNotSent, err)
	}
	response, connected, err := ops.SendHTTP(client, request)
	if err != nil && !connected {
		return errors.Join(errNotSent, err)
	}
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if c.statusInto != nil {
		*c.statusInto = response.StatusCode
	}
	if c.headerInto != nil {
		*c.headerInto = response.Header
	}
	answer, err := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes+1))
	switch {
	case c.etag != nil && response.StatusCode == http.StatusNotModified:
		return nil
	case response.StatusCode < 200 || response.StatusCode > 299:
		return parseRefusal(response, s.hideToken(answer))
	case c.into == nil:
		return nil
	case err != nil:
		return err
	case len(answer) > maxAnswerBytes:
		return fmt.Errorf("%w: it has more than %d bytes", errUnreadable, maxAnswerBytes)
	}
	if err := decodeAnswer(response, answer, c.into); err != nil {
		return fmt.Errorf("%w: %T at %s", errUnreadable, err, c.path) // err itself may quote the answer
	}
	if c.etag != nil {
		*c.etag = response.Header.Get("ETag")
	}
	return nil
}

func decodeAnswer(response *http.Response, answer []byte, result any) error {
	if strings.Contains(response.Header.Get("Content-Type"), "xml") {
		return xml.Unmarshal(answer, result)
	}
	return json.Unmarshal(answer, result)
}

// prismaErrorPattern matches an error of Prisma after its name. The last line before the stack trace says what is wrong.
var prismaErrorPattern = lazyregexp.New("(?s)\\s*Invalid `[^`]+` invocation.*?\n\\s*([^\n]+?)\\s*(?:\n\\s+at .*)?$")

// PrintableFirstLine returns the first line of external text that is not empty, without secrets and with at most maxLength characters.
func PrintableFirstLine(text string, maxLength int) string {
	for line := range strings.Lines(prismaErrorPattern.ReplaceAllString(ops.Redact(text), " $1")) {
		line = strings.TrimSpace(line)
		if line != "" {
			return ops.Printable(line, maxLength)
		}
	}
	return ""
}
