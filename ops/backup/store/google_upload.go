package store

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// googleChunkSize is the number of bytes in one request. Google demands a multiple of googleChunkUnit.
const (
	googleChunkSize = 8 << 20
	googleChunkUnit = 256 << 10
)

// crc32cTable computes the checksum that Google stores for every object.
var crc32cTable = crc32.MakeTable(crc32.Castagnoli)

func formatCRC32C(sum uint32) string {
	return base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, sum))
}

// googleUpload is a resumable upload. The object exists only after the last chunk has arrived and its checksum is
// right.
type googleUpload struct {
	googleStore
	name           string
	sessionURL     string // contains a secret; empty if there is no session
	confirmedBytes int64  // stored by Google
	checksum       uint32 // of all bytes that were read from the source
}

func (g googleStore) Put(ctx context.Context, name string, r io.Reader, _ int64) (int64, error) {
	if err := checkName(name); err != nil {
		return 0, err
	}
	source := &uploadReader{ctx: ctx, from: r}
	upload := &googleUpload{googleStore: g, name: name}
	err := upload.uploadAll(ctx, source)
	if err == nil {
		return source.bytesRead, nil
	}
	upload.abort(ctx)
	if source.sourceErr != nil {
		return source.bytesRead, source.sourceErr
	}
	return source.bytesRead, g.explainError(ctx, "write", err)
}

func (g *googleUpload) uploadAll(ctx context.Context, source *uploadReader) error {
	buffer, err := readFirstBytes(source, g.chunkSize)
	for n := len(buffer); ; n, err = io.ReadFull(source, buffer) {
		if source.sourceErr != nil {
			return source.sourceErr
		}
		g.checksum = crc32.Update(g.checksum, crc32cTable, buffer[:n])
		if g.sessionURL == "" {
			if err := g.startSession(ctx); err != nil {
				return err
			}
		}
		if err != nil {
			return g.sendLastChunk(ctx, buffer[:n])
		}
		if _, err := g.sendChunkWithRetries(ctx, buffer, "*"); err != nil {
			return err
		}
	}
}

func (g *googleUpload) startSession(ctx context.Context) error {
	address := g.apiURL + "/upload/storage/v1/b/" + url.PathEscape(g.bucketName) + "/o?uploadType=resumable&name=" + url.QueryEscape(g.prefix+g.name)
	header := map[string]string{"Content-Type": "application/json", "X-Upload-Content-Type": "application/octet-stream"}
	response, err := g.googleStore.sendWithRetries(ctx, googleRequest{method: http.MethodPost, url: address, header: header, body: []byte("{}")})
	if err != nil {
		return err
	}
	g.sessionURL = response.header.Get("Location")
	if g.sessionURL == "" {
		//nolint:staticcheck // a name begins with a capital
		return errors.New("Google Cloud Storage returned no address for the upload")
	}
	return nil
}

// sendLastChunk sends the last chunk, which creates the object. From here on, a cancelled ctx only stops a server that
// does not answer within cancelGracePeriod.
func (g *googleUpload) sendLastChunk(ctx context.Context, content []byte) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	uploadCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(cancelGracePeriod, cancel) })
	defer stop()
	object, err := g.sendChunkWithRetries(uploadCtx, content, strconv.FormatInt(g.confirmedBytes+int64(len(content)), 10))
	if err != nil {
		return err
	}
	g.sessionURL = "" // the session has ended
	if object.CRC32C != "" && object.CRC32C != formatCRC32C(g.checksum) {
		_, err := g.googleStore.sendWithRetries(uploadCtx, googleRequest{method: http.MethodDelete, url: g.objectURL(g.name)})
		return errors.Join(&ops.Error{
			Message: "The upload to " + g.location + " was damaged: the checksums differ.", Hint: "Try again. The damaged file was deleted.",
		}, err)
	}
	return nil
}

// sendChunkWithRetries sends one chunk. Google may accept only a part of it at a time. total is the size of the object, or a star
// before the last chunk. After a failure, sendChunkWithRetries asks how many bytes Google has, and sends the rest.
func (g *googleUpload) sendChunkWithRetries(ctx context.Context, content []byte, total string) (object googleObject, err error) {
	end := g.confirmedBytes + int64(len(content))
	failures := 0
	queryStatus := false // only ask how many bytes have arrived
	for {
		rest := content[int64(len(content))-(end-g.confirmedBytes):]
		request := g.buildChunkRequest(rest, total)
		if queryStatus {
			request = g.buildStatusRequest(total)
		}
		response, err := g.sendOnce(ctx, request)
		if err != nil {
			if !isRetryable(err) || !g.waitToRetry(ctx, failures) {
				return object, err
			}
			failures++
			queryStatus = true
			continue
		}
		if response.status != http.StatusPermanentRedirect {
			g.confirmedBytes = end
			return object, json.Unmarshal(response.body, &object)
		}
		before := g.confirmedBytes
		g.confirmedBytes, err = parseReceivedRange(response.header.Get("Range"))
		if err != nil || g.confirmedBytes < before || g.confirmedBytes > end {
			return object, cmp.Or(err, fmt.Errorf("%s lost a part of the upload", g.location))
		}
		switch {
		case g.confirmedBytes == end && total == "*":
			return object, nil
		case g.confirmedBytes > before:
			failures = 0
		case !queryStatus: // Google accepted nothing
			if !g.waitToRetry(ctx, failures) {
				return object, &statusError{status: http.StatusServiceUnavailable}
			}
			failures++
		}
		queryStatus = false
	}
}

// buildStatusRequest builds a request that asks how many bytes have arrived.
func (g *googleUpload) buildStatusRequest(total string) googleRequest {
	header := map[string]string{"Content-Range": "bytes */" + total}
	return googleRequest{method: http.MethodPut, url: g.sessionURL, header: header}
}

func (g *googleUpload) buildChunkRequest(content []byte, total string) googleRequest {
	r := g.buildStatusRequest(total)
	if len(content) > 0 {
		r.body = content
		r.header["Content-Range"] = fmt.Sprintf("bytes %d-%d/%s", g.confirmedBytes, g.confirmedBytes+int64(len(content))-1, total)
	}
	if total != "*" {
		r.header["X-Goog-Hash"] = "crc32c=" + formatCRC32C(g.checksum)
	}
	return r
}

// parseReceivedRange returns the number of bytes in a header like "bytes=0-N". Google sends no such header if it has
// none.
func parseReceivedRange(header string) (receivedBytes int64, _ error) {
	if header == "" {
		return 0, nil
	}
	last, err := strconv.ParseInt(strings.TrimPrefix(header, "bytes=0-"), 10, 64)
	return last + 1, err
}

// abort deletes an unfinished upload. It ignores errors, because Google deletes unfinished uploads after a week.
func (g *googleUpload) abort(ctx context.Context) {
	if g.sessionURL == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelGracePeriod)
	defer cancel()
	_, _ = g.sendOnce(ctx, googleRequest{method: http.MethodDelete, url: g.sessionURL}) // Google answers with status 499 on success
}
