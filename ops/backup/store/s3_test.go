package store

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit/storetest"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// smallPart is the smallest part size that S3 allows.
const smallPart = 5 << 20

func TestS3StoreMeetsStoreContract(t *testing.T) {
	testkit.SkipIfShort(t)
	g := storetest.StartS3Gateway(t)
	runContract(t, func(t *testing.T) Fixture {
		name, url := g.CreateBucket(t)
		open := func() s3Store {
			b := mustOpen(t, url).(s3Store)
			b.partSize = smallPart
			return b
		}
		return Fixture{
			Store: open(), Reopen: func() backup.Store { return open() }, PartSize: maxSingleUpload + 1,
			AbandonUpload:   func(t testing.TB, file string) { abandonUpload(t, g, name, "of/shop/"+file) },
			CountUnfinished: func(t testing.TB) int { return len(listUnfinishedUploads(t, g, name)) },
		}
	})
}

// abandonUpload leaves an unfinished upload with one part.
func abandonUpload(t testing.TB, g *storetest.S3Gateway, bucket, object string) {
	t.Helper()
	id, err := g.RootClient.NewMultipartUpload(t.Context(), bucket, object, minio.PutObjectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	part := make([]byte, 100)
	if _, err := g.RootClient.PutObjectPart(t.Context(), bucket, object, id, 1, bytes.NewReader(part), int64(len(part)), minio.PutObjectPartOptions{}); err != nil {
		t.Fatal(err)
	}
}

func listUnfinishedUploads(t testing.TB, g *storetest.S3Gateway, bucket string) (names []string) {
	t.Helper()
	for o := range g.RootClient.ListIncompleteUploads(t.Context(), bucket, "", true) {
		if o.Err != nil {
			t.Fatal(o.Err)
		}
		names = append(names, o.Key)
	}
	return names
}

// copyCredentials returns the credentials that a store has found.
func copyCredentials(t *testing.T, b s3Store) *credentials.Credentials {
	t.Helper()
	found, err := b.client.GetCreds()
	if err != nil {
		t.Fatal(err)
	}
	return credentials.NewStaticV4(found.AccessKeyID, found.SecretAccessKey, "")
}

// newClientWithoutRetries returns a client without retries, which would take seconds and give the same answer.
func newClientWithoutRetries(t *testing.T, b s3Store, url string) *minio.Core {
	t.Helper()
	client, err := minio.NewCore(strings.TrimPrefix(url, "http://"), &minio.Options{Creds: copyCredentials(t, b), Region: "us-east-1", MaxRetries: 1})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// A bucket with a default Object Lock retention requires a checksum in each request, for objects and for parts.
func TestEveryS3UploadRequestHasChecksum(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "usual")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hunter2")
	uploads := 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPut && r.Header.Get("Content-Md5") == "":
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `<Error><Code>InvalidRequest</Code><Message>Content-MD5 is required for hunter2.</Message></Error>`)
		case r.Method == http.MethodPut:
			uploads++
			w.Header().Set("ETag", `"x"`)
		case r.URL.Query().Has("uploads"):
			fmt.Fprint(w, `<InitiateMultipartUploadResult><Bucket>b</Bucket><Key>a</Key><UploadId>1</UploadId></InitiateMultipartUploadResult>`)
		default:
			fmt.Fprint(w, `<CompleteMultipartUploadResult><Bucket>b</Bucket><Key>a</Key><ETag>"x"</ETag></CompleteMultipartUploadResult>`)
		}
	}))
	defer server.Close()
	s := mustOpen(t, "s3://backups?endpoint="+server.URL)
	for _, size := range []int{10, maxSingleUpload + 1} {
		if _, err := s.Put(t.Context(), "a", strings.NewReader(strings.Repeat("x", size)), 0); err != nil {
			t.Errorf("Put of %d bytes = %v, want no error", size, err)
		}
	}
	if uploads != 2 {
		t.Errorf("uploads = %d, want 2", uploads)
	}
}

func TestS3EndpointComesFromURLOrVariables(t *testing.T) {
	const fly = "https://fly.storage.tigris.dev"
	const other = "https://other.example"
	for _, tt := range []struct{ inURL, forS3, general, want string }{
		{"", "", "", "s3.amazonaws.com"},
		{"", fly, other, "fly.storage.tigris.dev"},
		{"", "", other, "other.example"},
		{other, fly, "", "other.example"},
	} {
		variables := ops.Variables{
			"AWS_ENDPOINT_URL_S3": ops.Secret(tt.forS3),
			"AWS_ENDPOINT_URL":    ops.Secret(tt.general),
		}
		host, _, err := parseS3EndpointAndOptions(url.Values{"endpoint": {tt.inURL}}, variables)
		if err != nil || host != tt.want {
			t.Errorf("%+v: host = %q, %v", tt, host, err)
		}
	}
}

// Some services need the name of the bucket in the host name, and others in the path.
func TestS3AddressingStyleDependsOnEndpointAndOption(t *testing.T) {
	for _, tt := range []struct {
		endpoint, style string
		want            minio.BucketLookupType
	}{
		{"", "", minio.BucketLookupAuto},
		{"https://minio.example:9000", "", minio.BucketLookupPath},
		{"https://minio.example", "host", minio.BucketLookupDNS},
		{"https://fly.storage.tigris.dev", "", minio.BucketLookupDNS},
		{"https://T3.Storage.dev:443/", "", minio.BucketLookupDNS},
		{"https://oss-eu-central-1.aliyuncs.com", "", minio.BucketLookupDNS},
		{"https://storage.railway.app", "", minio.BucketLookupDNS},
		{"https://nottigris.dev", "", minio.BucketLookupPath},
		{"https://fly.storage.tigris.dev", "Path", minio.BucketLookupPath},
	} {
		_, options, err := parseS3EndpointAndOptions(url.Values{"endpoint": {tt.endpoint}, "style": {tt.style}}, nil)
		if err != nil || options.BucketLookup != tt.want {
			t.Errorf("endpoint %q, style %q: options = %v, %v; want lookup %v",
				tt.endpoint, tt.style, options, err, tt.want)
		}
	}
	_, _, err := parseS3EndpointAndOptions(url.Values{"endpoint": {"https://minio.example"}, "style": {"dns"}}, nil)
	expectUserError(t, err, "must be host or path", "")
}
