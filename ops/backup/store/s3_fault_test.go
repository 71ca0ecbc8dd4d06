package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/storetest"
)

// expectUserError checks that an error says what happened and what to do, and contains no secret.
func expectUserError(t *testing.T, err error, message, hint string) {
	t.Helper()
	userErr, ok := errors.AsType[*ops.Error](err)
	if !ok || !strings.Contains(userErr.Message, message) || !strings.Contains(userErr.Hint, hint) {
		t.Errorf("error = %#v, want message %q and hint %q", err, message, hint)
		return
	}
	if all := fmt.Sprintf("%v %s %s", err, userErr.Message, userErr.Hint); strings.Contains(all, "hunter2") {
		t.Errorf("error = %s, want no secret in it", all)
	}
}

func TestS3MissingBucketAndWrongKeysAreExplained(t *testing.T) {
	g := storetest.StartS3Gateway(t)
	_, url := g.CreateBucket(t)
	_, err := mustOpen(t, "s3://nowhere?endpoint=http://"+g.Host).List(t.Context(), "")
	expectUserError(t, err, "The bucket nowhere does not exist at "+g.Host+": ", "")
	_, err = mustOpen(t, "s3://nowhere?endpoint=http://"+g.Host).Put(t.Context(), "a", strings.NewReader("x"), 0)
	expectUserError(t, err, "The bucket nowhere does not exist", "")

	t.Setenv("AWS_SECRET_ACCESS_KEY", "hunter2-but-another")
	_, err = mustOpen(t, url).Put(t.Context(), "a", strings.NewReader("x"), 0)
	expectUserError(t, err, "does not accept the secret key", "AWS_SECRET_ACCESS_KEY")
	t.Setenv("AWS_ACCESS_KEY_ID", "hunter2-unknown")
	_, err = mustOpen(t, url).List(t.Context(), "")
	expectUserError(t, err, "does not know the access key", "AWS_ACCESS_KEY_ID")

	g.CreateUser(t, "reader", "hunter2-reader")
	t.Setenv("AWS_ACCESS_KEY_ID", "reader")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hunter2-reader")
	_, err = mustOpen(t, url).List(t.Context(), "")
	expectUserError(t, err, "The key may not list in "+url, "s3:ListBucket")
}

// If the key may write but not delete, the parts stay, and the error says so.
func TestS3ReportsUploadPartsItMayNotAbort(t *testing.T) {
	g := storetest.StartS3Gateway(t)
	name, url := g.CreateBucket(t)
	g.CreateUser(t, "writer", "hunter2-writer")
	policy := `{"Version": "2012-10-17", "Statement": [
		{"Effect": "Allow", "Principal": {"AWS": ["writer"]}, "Action": ["s3:ListBucket", "s3:ListBucketMultipartUploads"], "Resource": "arn:aws:s3:::%[1]s"},
		{"Effect": "Allow", "Principal": {"AWS": ["writer"]}, "Action": ["s3:PutObject", "s3:GetObject"], "Resource": "arn:aws:s3:::%[1]s/*"}]}`
	if err := g.RootClient.SetBucketPolicy(t.Context(), name, fmt.Sprintf(policy, name)); err != nil {
		t.Fatal(err)
	}
	root := mustOpen(t, url)
	if _, err := root.List(t.Context(), ""); err != nil { // loads the credentials
		t.Fatal(err)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "writer")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hunter2-writer")
	b := mustOpen(t, url).(s3Store)
	b.partSize = smallPart
	broken := io.MultiReader(strings.NewReader(strings.Repeat("x", maxSingleUpload+2*smallPart)), iotest.ErrReader(io.ErrUnexpectedEOF))
	_, err := b.Put(t.Context(), "orders/a/archive.dump", broken, 0)
	if !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("Put = %v, want the reader's error", err)
	}
	expectUserError(t, err, "Parts of an unfinished upload may remain", "s3:AbortMultipartUpload")
	_, err = b.RemoveUnfinishedUploads(t.Context(), "", 0)
	expectUserError(t, err, "The key may not sweep", "s3:AbortMultipartUpload")
	expectUserError(t, b.Delete(t.Context(), "orders/a/archive.dump"), "The key may not delete", "s3:DeleteObject")
	if removed, err := root.RemoveUnfinishedUploads(t.Context(), "orders/", 0); err != nil || len(removed) != 1 {
		t.Errorf("removed by the root user = %q, %v; want 1 upload", removed, err)
	}
}

// A file with more parts than S3 allows is refused, not truncated.
func TestS3RefusesFileWithTooManyParts(t *testing.T) {
	g := storetest.StartS3Gateway(t)
	name, url := g.CreateBucket(t)
	b := mustOpen(t, url).(s3Store)
	b.partSize = smallPart
	b.maxParts = 2
	_, err := b.Put(t.Context(), "a", strings.NewReader(strings.Repeat("x", 2*smallPart+1)), 0)
	expectUserError(t, err, "The backup is larger than estimated", "")
	if left, err := b.List(t.Context(), ""); err != nil || len(left) > 0 || len(listUnfinishedUploads(t, g, name)) > 0 {
		t.Errorf("List = %v, %v; want neither files nor unfinished uploads", left, err)
	}
	if _, err = b.Put(t.Context(), "a", strings.NewReader(strings.Repeat("x", 2*smallPart)), 0); err != nil {
		t.Errorf("Put of the maximum size = %v, want no error", err)
	}
}

func TestS3PartSizeGrowsWithEstimatedFileSize(t *testing.T) {
	b := s3Store{partSize: defaultPartSize}
	for _, estimate := range []int64{0, 1, 1 << 30, 60 << 30, 100 << 30, 1 << 40, 4 << 40} {
		part := b.choosePartSize(estimate)
		if part < smallPart || part%(1<<20) != 0 || part*maxParts < estimate/4*5 {
			t.Errorf("%d bytes: part size = %d, want whole MiB, at least 5, with room for a quarter more", estimate, part)
		}
		if estimate <= 60<<30 && part > 16<<20 {
			t.Errorf("%d bytes: part size = %d, want at most 16 MiB", estimate, part)
		}
	}
}

// These are errors that no test can cause on a real server.
func TestS3ErrorCodesAreExplained(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "AKIA")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hunter2")
	for _, tt := range []struct {
		status              int
		code, message, hint string
	}{
		{400, "ExpiredToken", "The credentials for 127.0.0.1", "Put a new access key"},
		{403, "RequestTimeTooSkewed", "The clocks of this machine and", "NTP"},
		{301, "PermanentRedirect", "The bucket backups is in another region: ", "?region=eu-central-1"},
		{400, "AuthorizationHeaderMalformed", "in another region", "?region=eu-central-1"},
		{503, "SlowDown", "is overloaded", "later"},
		{507, "XMinioStorageFull", "is full", "Free some space"},
		{403, "QuotaExceeded", "is full", "Free some space"},
		{403, "AccessDenied", "The key may not read in s3://backups", "s3:GetObject"},
		{403, "Whatever", "The key may not read", "s3:GetObject"},
		{403, "SignatureDoesNotMatch", "does not accept the secret key", "AWS_SECRET_ACCESS_KEY"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(tt.status)
			fmt.Fprintf(w, `<Error><Code>%s</Code><Message>hunter2</Message><Region>eu-central-1</Region></Error>`, tt.code)
		}))
		b := mustOpen(t, "s3://backups?endpoint="+server.URL).(s3Store)
		b.client = newClientWithoutRetries(t, b, server.URL)
		_, err := b.Get(t.Context(), "a")
		expectUserError(t, err, tt.message, tt.hint)
		server.Close()
	}
}

func TestUnreachableOrUntrustedS3ServerIsExplained(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "AKIA")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hunter2")
	server := httptest.NewServer(nil)
	closedURL := server.URL
	server.Close()
	b := mustOpen(t, "s3://backups?endpoint="+closedURL).(s3Store)
	b.client = newClientWithoutRetries(t, b, closedURL)
	_, err := b.List(t.Context(), "")
	expectUserError(t, err, "cannot be reached", "endpoint")

	secure := httptest.NewTLSServer(nil)
	defer secure.Close()
	b = mustOpen(t, "s3://backups?endpoint="+secure.URL).(s3Store)
	_, err = b.List(t.Context(), "")
	expectUserError(t, err, "does not trust the certificate", "SSL_CERT_FILE")
}

// If a server accepts a request and never answers, the call ends with its context.
func TestHangingS3UploadEndsWithContext(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "AKIA")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hunter2")
	arrived, testEnded := make(chan struct{}, 10), make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { arrived <- struct{}{}; <-testEnded }))
	defer server.Close()
	defer close(testEnded)
	ctx, cancel := context.WithCancelCause(t.Context())
	errStop := errors.New("somebody pressed Cancel")
	go func() { <-arrived; cancel(errStop) }()
	if _, err := mustOpen(t, "s3://backups?endpoint="+server.URL).Put(ctx, "a", strings.NewReader("x"), 0); !errors.Is(err, errStop) {
		t.Errorf("Put = %v, want the cause of the cancellation", err)
	}
}

func TestMissingS3CredentialsAreExplained(t *testing.T) {
	g := storetest.StartS3Gateway(t)
	_, url := g.CreateBucket(t)
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", t.TempDir()+"/none")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	_, err := mustOpen(t, url).List(t.Context(), "")
	expectUserError(t, err, "dbbot has no credentials for "+g.Host, "AWS_ACCESS_KEY_ID")
}
