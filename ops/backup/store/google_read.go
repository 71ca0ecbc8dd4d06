package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/dbbot/dbbot/ops"

	"golang.org/x/oauth2"
)

// googleReader reads an object to its end and compares the checksum. If the connection breaks, it continues with
// another one.
type googleReader struct {
	store            googleStore
	ctx              context.Context // the context of Get, valid until the reader is closed
	name             string
	body             io.ReadCloser
	offset           int64
	checksum         uint32
	generation       string // makes sure that all requests read the same version of the object
	expectedChecksum string // Google's checksum
	failedAttempts   int    // since the last byte arrived
}

func (g *googleReader) reopenAtOffset() error {
	request := googleRequest{method: http.MethodGet, url: g.store.objectURL(g.name) + "?alt=media", header: map[string]string{}}
	if g.generation != "" {
		request.url += "&generation=" + g.generation
		request.header["Range"] = fmt.Sprintf("bytes=%d-", g.offset)
	}
	for {
		response, err := g.store.openResponse(g.ctx, request)
		if err != nil {
			if isRetryable(err) && g.store.waitToRetry(g.ctx, g.failedAttempts) {
				g.failedAttempts++
				continue
			}
			return err
		}
		if g.offset > 0 && response.StatusCode != http.StatusPartialContent {
			response.Body.Close()
			return errors.New("the store cannot continue an interrupted read")
		}
		g.body = response.Body
		g.generation = cmp.Or(g.generation, response.Header.Get("X-Goog-Generation"))
		g.expectedChecksum = cmp.Or(g.expectedChecksum, findCRC32C(response.Header))
		return nil
	}
}

// findCRC32C returns the CRC32C checksum in a response, or nothing.
func findCRC32C(header http.Header) string {
	for _, line := range header.Values("X-Goog-Hash") {
		for checksum := range strings.SplitSeq(line, ",") {
			if sum, ok := strings.CutPrefix(strings.TrimSpace(checksum), "crc32c="); ok {
				return sum
			}
		}
	}
	return ""
}

// Read reads from the current connection, and opens another one if it breaks.
func (g *googleReader) Read(p []byte) (int, error) {
	for {
		n, err := g.body.Read(p)
		g.offset += int64(n)
		g.checksum = crc32.Update(g.checksum, crc32cTable, p[:n])
		if n > 0 {
			g.failedAttempts = 0
		}
		switch {
		case err == nil:
			return n, nil
		case errors.Is(err, io.EOF):
			if g.expectedChecksum != "" && g.expectedChecksum != formatCRC32C(g.checksum) {
				return n, &ops.Error{
					Message: g.name + " in " + g.store.location + " is damaged: its checksum does not match.",
					Hint:    "Try again. If that does not help, take another backup.",
				}
			}
			return n, io.EOF
		case g.generation == "" || !g.store.waitToRetry(g.ctx, g.failedAttempts):
			return n, err
		}
		g.failedAttempts++
		g.body.Close()
		g.body = http.NoBody
		if err := g.reopenAtOffset(); err != nil {
			return n, g.store.explainError(g.ctx, "read", err)
		}
		if n > 0 {
			return n, nil
		}
	}
}

func (g *googleReader) Close() error { return g.body.Close() }

// googleRequest is a request to Google that can be sent several times.
type googleRequest struct {
	method, url string
	header      map[string]string
	body        []byte
}

// googleResponse is a response that was read completely.
type googleResponse struct {
	status int
	header http.Header
	body   []byte
}

const maxResponseBytes = 16 << 20 // a page of a listing has 1,000 objects of about 300 bytes

func isRetryable(err error) bool {
	if refusal, ok := errors.AsType[*statusError](err); ok {
		status := refusal.status
		return status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || status >= http.StatusInternalServerError
	}
	if _, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return false
	}
	_, ok := errors.AsType[*url.Error](err)
	return ok
}

func (g googleStore) sendWithRetries(ctx context.Context, r googleRequest) (response googleResponse, err error) {
	for attempt := 0; ; attempt++ {
		response, err = g.sendOnce(ctx, r)
		if err == nil || !isRetryable(err) || !g.waitToRetry(ctx, attempt) {
			return response, err
		}
	}
}

// sendOnce sends a request without retries, and reads the whole response.
func (g googleStore) sendOnce(ctx context.Context, r googleRequest) (googleResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, googleRequestTimeout)
	defer cancel()
	response, err := g.openResponse(ctx, r)
	if err != nil {
		return googleResponse{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	if err != nil {
		return googleResponse{}, &url.Error{Op: r.method, URL: g.apiURL, Err: err}
	}
	return googleResponse{response.StatusCode, response.Header, body}, nil
}

// openResponse sends a request and returns the response with an unread body. It returns an error for every status
// except success and 308, with which Google continues an upload.
func (g googleStore) openResponse(ctx context.Context, r googleRequest) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, r.method, r.url, bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	for name, value := range r.header {
		request.Header.Set(name, value)
	}
	response, err := g.client.Do(request)
	if err != nil {
		if urlError, ok := errors.AsType[*url.Error](err); ok {
			urlError.URL = g.apiURL // an upload's URL contains a secret that allows anybody to write
		}
		return nil, err
	}
	if response.StatusCode < http.StatusMultipleChoices || response.StatusCode == http.StatusPermanentRedirect {
		return response, nil
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	return nil, parseGoogleError(response.StatusCode, body)
}

// parseGoogleError reads Google's reason from the body. The body may have another format if a proxy sent it.
func parseGoogleError(status int, body []byte) error {
	var answer struct {
		Error struct {
			Message string `json:"message"`
			Errors  []struct {
				Reason string `json:"reason"`
			} `json:"errors"`
		} `json:"error"`
	}
	refusal := &statusError{status: status}
	if json.Unmarshal(body, &answer) == nil {
		refusal.message = answer.Error.Message
		for _, detail := range answer.Error.Errors {
			refusal.code = detail.Reason
		}
	}
	return refusal
}
