// Package store contains the implementations of backup.Store: a folder, Amazon S3 and compatible servers, Google Cloud
// Storage, and Azure. Read store.go first, then file.go.
package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// openersByScheme has the function that opens each kind of store, by the scheme of the store's URL.
var openersByScheme = map[string]func(context.Context, *url.URL, ops.Variables) (backup.Store, error){
	"file": openFolder,
	"s3":   openS3,
	"gs":   openGoogle, "azblob": openAzure,
}

// Open opens the store with the given URL: file:///folder, s3://bucket/prefix?endpoint=https://…&region=…,
// gs://bucket/prefix or azblob://container/prefix. It sends no request yet. Credentials come from variables, under
// the same names that each provider's own tools read, and never from the URL. Errors are *ops.Error.
func Open(ctx context.Context, address string, variables ops.Variables) (backup.Store, error) {
	storeURL, err := url.Parse(address)
	if err != nil || storeURL.Scheme == "" {
		return nil, badURLError("This is not the URL of a store.", address)
	}
	open, isKnown := openersByScheme[storeURL.Scheme]
	switch {
	case !isKnown:
		return nil, badURLError("dbbot cannot store backups in "+ops.Printable(storeURL.Scheme, maxQuotedLength)+"://.", address)
	case storeURL.User != nil:
		return nil, badURLError("A store's URL must not contain a user or password.", "")
	case storeURL.Fragment != "":
		return nil, badURLError("A store's URL must not contain #.", address)
	}
	return open(ctx, storeURL, variables)
}

// maxQuotedLength limits a quoted name in a message, in characters.
const maxQuotedLength = 200

func badURLError(message, address string) error {
	e := &ops.Error{Message: message, Hint: "Write file:///folder, s3://bucket/prefix, gs://bucket/prefix or azblob://container/prefix."}
	if redacted := ops.Redact(address); redacted != "" && !strings.Contains(message, "://") {
		e.Message = strings.TrimSuffix(message, ".") + ": " + ops.Printable(redacted, maxQuotedLength) + "."
	}
	return e
}

// rejectUnknownParameters rejects unknown parameters, because a misspelt one would otherwise have no effect.
func rejectUnknownParameters(storeURL *url.URL, known ...string) error {
	for name := range storeURL.Query() {
		if slices.Contains(known, name) {
			continue
		}
		hint := "Remove it."
		if len(known) > 0 {
			hint = "Possible parameters: " + strings.Join(known, ", ") + "."
		}
		return &ops.Error{
			Message: "A store at " + storeURL.Scheme + "://… has no parameter " + ops.Printable(ops.Redact(name), maxQuotedLength) + ".",
			Hint:    hint,
		}
	}
	return nil
}

// cloudStore is the common part of the stores of Amazon, Google and Azure.
type cloudStore struct {
	prefix    string // begins the names of all objects; empty, or with a slash at its end
	location  string
	variables ops.Variables

	retryDelay time.Duration // delay before the second attempt; doubles with each further attempt
}

// Google asks clients to retry with growing delays that differ between clients. Amazon recommends the same.
const (
	maxAttempts   = 6
	maxRetryDelay = 32 * time.Second
)

// waitToRetry waits after a failed attempt. It returns false if there must be no further attempt.
func (c cloudStore) waitToRetry(ctx context.Context, attempt int) bool {
	delay := ops.Backoff(c.retryDelay, maxRetryDelay, attempt)
	return attempt < maxAttempts-1 && ops.Sleep(ctx, delay/2+rand.N(delay/2+1))
}

func parseCloudURL(storeURL *url.URL, variables ops.Variables, known ...string) (c cloudStore, err error) {
	if err := rejectUnknownParameters(storeURL, known...); err != nil {
		return c, err
	}
	if storeURL.Host == "" {
		return c, badURLError("This URL has no bucket.", storeURL.String())
	}
	c = cloudStore{location: storeURL.String(), variables: variables, retryDelay: time.Second}
	folder := strings.Trim(storeURL.Path, "/")
	if folder == "" {
		return c, nil
	}
	if checkName(folder) != nil {
		return c, badURLError("The folder in the store's URL may contain only letters, digits, - _ . and /.", storeURL.String())
	}
	c.prefix = folder + "/"
	return c, nil
}

// Location returns the store's URL, which contains no secrets.
func (c cloudStore) Location() string { return c.location }

// Close does nothing, since idle connections end by themselves.
func (c cloudStore) Close() error { return nil }

// RemoveUnfinishedUploads does nothing: unfinished uploads are invisible, and Google and Azure delete them after a
// week.
func (c cloudStore) RemoveUnfinishedUploads(_ context.Context, prefix string, _ time.Duration) ([]string, error) {
	return nil, checkPrefix(prefix)
}

// namePattern matches the names of files. No part of a name may begin with a dot, because stores use such names
// internally.
var namePattern = lazyregexp.New(`^[A-Za-z0-9_-][A-Za-z0-9._-]*(?:/[A-Za-z0-9_-][A-Za-z0-9._-]*)*$`)

// These limits fit all stores: S3 allows 1,024 bytes for a name, and a folder 255 bytes for each part of it, of which
// the store itself needs some.
const maxNameBytes, maxNamePartBytes = 900, 200

// checkName rejects names that some store cannot use. An error is a bug in dbbot, since people do not choose these
// names.
func checkName(name string) error {
	isInvalid := len(name) > maxNameBytes || !namePattern.MatchString(name)
	for part := range strings.SplitSeq(name, "/") {
		isInvalid = isInvalid || len(part) > maxNamePartBytes
	}
	if isInvalid {
		return fmt.Errorf("store: %.80q is no name for a file", name)
	}
	return nil
}

// checkPrefix checks the beginning of a name. An empty prefix matches all names.
func checkPrefix(prefix string) error {
	if prefix == "" {
		return nil
	}
	return checkName(prefix + "x")
}

// formatStoreReason formats a store's own reason, without credentials, as the end of a sentence of ours.
func (c cloudStore) formatStoreReason(code, message string) string {
	reason := strings.TrimSuffix(strings.TrimSpace(c.maskCredentials(message)), ".")
	switch {
	case reason == "":
		reason = code
	case code != "":
		reason += " (" + code + ")"
	}
	if reason == "" {
		return "."
	}
	return ": " + ops.Printable(ops.Redact(reason), maxQuotedLength) + "."
}

// credentialVariables are environment variables whose values must never appear in a message.
var credentialVariables = []string{
	"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN",
	"AZURE_STORAGE_KEY", "AZURE_STORAGE_SAS_TOKEN", "AZURE_STORAGE_CONNECTION_STRING", "AZURE_CLIENT_SECRET",
}

// amazonKeyPattern matches the IDs of Amazon's access keys, and azureSignaturePattern the secret part of a signed URL.
var (
	amazonKeyPattern      = lazyregexp.New(`\b(?:AKIA|ASIA)[0-9A-Z]{8,}`)
	azureSignaturePattern = lazyregexp.New(`(?i)\bsig=[^&\s]+`)
)

// maskCredentials masks credentials in a store's message. Some stores repeat the whole request in it.
func (c cloudStore) maskCredentials(message string) string {
	for _, name := range credentialVariables {
		if secret := c.variables.Get(name); secret != "" {
			message = strings.ReplaceAll(message, secret, "***")
		}
	}
	return azureSignaturePattern.ReplaceAllString(amazonKeyPattern.ReplaceAllString(message, "***"), "sig=***")
}

// uploadReader reads the source of an upload until ctx ends. It checks ctx even if the source has ended: the same
// cancellation may have stopped the program that writes the source, and half a dump would then look complete.
type uploadReader struct {
	ctx       context.Context
	from      io.Reader
	bytesRead int64
	sourceErr error // the first error of the source or ctx; later calls of Read return it again
}

// errSourceFailed replaces every error of the source for the client libraries. They take some errors for a normal end:
// after io.ErrUnexpectedEOF from a truncated stream, minio-go stored the first half.
var errSourceFailed = errors.New("the data to store could not be read")

func (u *uploadReader) Read(p []byte) (int, error) {
	if u.sourceErr == nil {
		u.sourceErr = context.Cause(u.ctx)
	}
	if u.sourceErr != nil {
		return 0, errSourceFailed
	}
	n, err := u.from.Read(p)
	u.bytesRead += int64(n)
	if err == nil {
		return n, nil
	}
	if contextErr := context.Cause(u.ctx); contextErr != nil {
		err = contextErr
	}
	//nolint:errorlint // only an unwrapped io.EOF is the end; a wrapped one is a failure
	if err == io.EOF {
		return n, io.EOF
	}
	u.sourceErr = err
	return n, errSourceFailed
}

// headSize is the size of the first read, because most files are not larger.
const headSize = 256 << 10

// readFirstBytes reads up to maxBytes. At the end of the input it returns the error of io.ReadFull.
func readFirstBytes(from io.Reader, maxBytes int) (head []byte, errIfShorter error) {
	content := make([]byte, min(headSize, maxBytes))
	n, err := io.ReadFull(from, content)
	if err == nil && n < maxBytes {
		var count int
		content = append(make([]byte, 0, maxBytes), content...)[:maxBytes]
		count, err = io.ReadFull(from, content[n:])
		n += count
	}
	return content[:n], err
}

type contextReadCloser struct {
	io.ReadCloser
	ctx context.Context
}

func (c contextReadCloser) Read(p []byte) (int, error) {
	if err := context.Cause(c.ctx); err != nil {
		return 0, err
	}
	n, err := c.ReadCloser.Read(p)
	if contextErr := context.Cause(c.ctx); err != nil && contextErr != nil {
		err = contextErr
	}
	return n, err
}
