package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/dbbot/dbbot/ops"

	"github.com/minio/minio-go/v7"
)

// s3Reader reads an object to its end. If the connection breaks, it continues with another one.
type s3Reader struct {
	store          s3Store
	ctx            context.Context // the context of Get, valid until the reader is closed
	name           string
	body           io.ReadCloser
	offset, size   int64
	etag           string // makes sure that all requests read the same version of the object
	failedAttempts int    // since the last byte arrived
}

func (s *s3Reader) reopenAtOffset() error {
	var options minio.GetObjectOptions
	if s.offset > 0 {
		if err := errors.Join(options.SetRange(s.offset, 0), options.SetMatchETag(s.etag)); err != nil {
			return err
		}
	}
	body, object, header, err := s.store.client.GetObject(s.ctx, s.store.bucketName, s.store.prefix+s.name, options)
	if err != nil {
		return err
	}
	isContinued := strings.HasPrefix(header.Get("Content-Range"), fmt.Sprintf("bytes %d-", s.offset))
	switch {
	case s.offset == 0:
		s.size, s.etag = object.Size, object.ETag
	case object.ETag != s.etag: // some servers ignore If-Match
		err = minio.ErrorResponse{StatusCode: http.StatusPreconditionFailed}
	case !isContinued:
		err = errors.New("the store cannot continue an interrupted read")
	}
	if err != nil {
		return errors.Join(err, body.Close())
	}
	s.body = body
	return nil
}

// Read reads from the current connection, and opens another one if it breaks.
func (s *s3Reader) Read(p []byte) (int, error) {
	for {
		n, err := s.body.Read(p)
		s.offset += int64(n)
		if n > 0 {
			s.failedAttempts = 0
		}
		isComplete := errors.Is(err, io.EOF) && s.offset >= s.size
		if err == nil || isComplete {
			return n, err
		}
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if s.etag == "" || !s.store.waitToRetry(s.ctx, s.failedAttempts) {
			return n, s.store.explainError(s.ctx, "read", err)
		}
		s.failedAttempts++
		s.body.Close()
		s.body = http.NoBody
		if err := s.reopenAtOffset(); err != nil {
			return n, s.explainContinuation(err)
		}
		if n > 0 {
			return n, nil
		}
	}
}

func (s *s3Reader) explainContinuation(err error) error {
	if minio.ToErrorResponse(err).StatusCode == http.StatusPreconditionFailed {
		return &ops.Error{Message: s.name + " in " + s.store.location + " was replaced while dbbot read it.", Hint: "Try again.", Cause: err}
	}
	return s.store.explainError(s.ctx, "read", err)
}

func (s *s3Reader) Close() error { return s.body.Close() }
