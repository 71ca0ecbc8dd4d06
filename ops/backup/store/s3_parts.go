package store

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5" // S3 demands it, see sendPart
	"encoding/base64"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"
)

// S3 allows at most 10,000 parts of at least 5 MiB. All parts except the last must have the same size. dbbot sends two
// parts in parallel while it reads a third one.
const (
	maxParts        = 10_000
	minPartSize     = 8 << 20
	defaultPartSize = 16 << 20 // enough for 160 GB
	parallelUploads = 2
)

// Limits for the steps after a cancellation or failure.
const (
	// cancelGracePeriod is for parts that are being sent. If a server is still writing a part when dbbot aborts the
	// upload, the part can reappear.
	cancelGracePeriod = 5 * time.Second
	completeTimeout   = 5 * time.Minute // S3 needs time to put a large object together
	abortTimeout      = time.Minute
)

type multipartUpload struct {
	s3Store
	name, uploadID string
	partUploads    errgroup.Group

	mu             sync.Mutex
	completedParts []minio.CompletePart
	firstErr       error
}

// uploadInParts sends head and the rest of the source in parts, and then creates the object from them. If a step fails,
// it deletes the parts. It does not use the client's own multipart upload: that cancels the parts in progress when
// another one fails, and a server may then keep a part that it was still writing.
func (s s3Store) uploadInParts(ctx context.Context, name string, source *uploadReader, head []byte, partSize int64) error {
	uploadCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(cancelGracePeriod, cancel) })
	defer stop()
	id, err := s.client.NewMultipartUpload(uploadCtx, s.bucketName, s.prefix+name, minio.PutObjectOptions{})
	if err != nil {
		return s.explainError(ctx, "write", err)
	}
	upload := &multipartUpload{s3Store: s, name: name, uploadID: id}
	err = upload.sendParts(uploadCtx, io.MultiReader(bytes.NewReader(head), source), partSize)
	err = cmp.Or(source.sourceErr, context.Cause(ctx), s.explainError(ctx, "write", err))
	if err == nil {
		err = s.explainError(context.WithoutCancel(ctx), "write", upload.complete(ctx))
	}
	if err != nil {
		return errors.Join(err, upload.abort(ctx))
	}
	return nil
}

// sendParts reads and sends all parts, and waits until they are sent.
func (m *multipartUpload) sendParts(ctx context.Context, source io.Reader, partSize int64) error {
	freeBuffers := make(chan []byte, parallelUploads)
	for range parallelUploads {
		freeBuffers <- nil
	}
	var err error
	for n := 1; err == nil; n++ {
		buffer := <-freeBuffers
		if buffer == nil {
			buffer = make([]byte, partSize)
		}
		var length int
		length, err = io.ReadFull(source, buffer)
		if length == 0 || errors.Is(err, errSourceFailed) || m.firstError() != nil {
			break
		}
		if n > m.maxParts {
			err = minio.ErrorResponse{Code: minio.EntityTooLarge}
			break
		}
		m.partUploads.Go(func() error {
			defer func() { freeBuffers <- buffer }()
			return m.sendPart(ctx, n, buffer[:length])
		})
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) { // ReadFull returns these errors for the last part, which is shorter
		err = nil
	}
	return cmp.Or(m.partUploads.Wait(), err)
}

// sendPart sends one part. The client retries if that can help.
func (m *multipartUpload) sendPart(ctx context.Context, partNumber int, content []byte) error {
	sum := md5.Sum(content) // S3 demands a checksum if the bucket has Object Lock
	options := minio.PutObjectPartOptions{Md5Base64: base64.StdEncoding.EncodeToString(sum[:])}
	body, size := bytes.NewReader(content), int64(len(content))
	sent, err := m.client.PutObjectPart(ctx, m.s3Store.bucketName, m.prefix+m.name, m.uploadID, partNumber, body, size, options)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.completedParts = append(m.completedParts, minio.CompletePart{PartNumber: partNumber, ETag: sent.ETag})
	m.firstErr = cmp.Or(m.firstErr, err)
	return err
}

func (m *multipartUpload) firstError() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.firstErr
}

// complete creates the object from the parts. It ignores a cancelled ctx, because an interrupted request would leave
// the result unknown.
func (m *multipartUpload) complete(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), completeTimeout)
	defer cancel()
	slices.SortFunc(m.completedParts, func(a, b minio.CompletePart) int { return cmp.Compare(a.PartNumber, b.PartNumber) })
	_, err := m.client.CompleteMultipartUpload(ctx, m.s3Store.bucketName, m.prefix+m.name, m.uploadID, m.completedParts, minio.PutObjectOptions{})
	return err
}

// abort deletes the parts. It returns an error if parts may remain, because they cost money and are invisible in
// listings.
func (m *multipartUpload) abort(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	err := m.client.AbortMultipartUpload(ctx, m.s3Store.bucketName, m.prefix+m.name, m.uploadID)
	if err == nil || minio.ToErrorResponse(err).Code == minio.NoSuchUpload {
		return nil
	}
	return &ops.Error{
		Message: "Parts of an unfinished upload may remain in " + m.location + ".",
		Hint:    "The key needs s3:AbortMultipartUpload and s3:ListBucketMultipartUploads. The next cleanup then removes them.", Cause: err,
	}
}

// choosePartSize returns a part size with which a file fits even if it is a quarter larger than estimated.
func (s s3Store) choosePartSize(estimatedSize int64) int64 {
	if estimatedSize <= 0 {
		return s.partSize
	}
	const mib = 1 << 20
	needed := estimatedSize/maxParts + estimatedSize/maxParts/4
	return max(min(minPartSize, s.partSize), (needed+mib-1)/mib*mib)
}
