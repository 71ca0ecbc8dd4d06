package storetest

import (
	"bytes"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/dbbot/dbbot/ops/testkit"
)

// S3Gateway is a real S3 server over a folder, for one test: versitygw.
type S3Gateway struct {
	Host        string      // 127.0.0.1:port
	RootClient  *minio.Core // has all rights
	BucketsDir  string      // the folder with the buckets
	bucketCount int
}

// Credentials of the root user.
const (
	AccessKey = "root"
	SecretKey = "hunter2-is-secret"
	region    = "us-east-1"
)

// StartS3Gateway starts a server that ends with the test, and sets its root credentials in the environment variables of Amazon's tools. It
// skips the test if versitygw is not installed.
func StartS3Gateway(t testing.TB) *S3Gateway {
	t.Helper()
	program := os.Getenv("VERSITYGW")
	if program == "" {
		var err error
		program, err = exec.LookPath("versitygw")
		if err != nil {
			t.Skip("versitygw is not installed: go install github.com/versity/versitygw/cmd/versitygw@v1.8.0, and name it in VERSITYGW")
		}
	}
	t.Setenv("AWS_ACCESS_KEY_ID", AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", SecretKey)
	dir := t.TempDir()
	g := &S3Gateway{BucketsDir: filepath.Join(dir, "buckets")}
	for _, folder := range []string{g.BucketsDir, filepath.Join(dir, "iam"), filepath.Join(dir, "attributes")} {
		testkit.FailOnError(t, os.Mkdir(folder, 0o700))
	}
	g.Host = StartServer(t, func(host, port string) *exec.Cmd {
		// The folder for attributes is necessary because some file systems do not support extended attributes.
		server := exec.Command(program, "--port", net.JoinHostPort(host, port), "--iam-dir", filepath.Join(dir, "iam"),
			"posix", "--sidecar", filepath.Join(dir, "attributes"), g.BucketsDir)
		server.Env = append(os.Environ(), "ROOT_ACCESS_KEY="+AccessKey, "ROOT_SECRET_KEY="+SecretKey)
		return server
	})
	var err error
	g.RootClient, err = minio.NewCore(g.Host, &minio.Options{Creds: credentials.NewStaticV4(AccessKey, SecretKey, ""), Region: region})
	testkit.FailOnError(t, err)
	return g
}

// CreateBucket creates an empty bucket and returns its name and the URL of a store in it.
func (s *S3Gateway) CreateBucket(t testing.TB) (name, url string) {
	t.Helper()
	s.bucketCount++
	name = fmt.Sprintf("backups-%d", s.bucketCount)
	testkit.FailOnError(t, s.RootClient.MakeBucket(t.Context(), name, minio.MakeBucketOptions{}))
	return name, "s3://" + name + "/of/shop?endpoint=http://" + s.Host
}

// CreateUser creates a user without any rights.
func (s *S3Gateway) CreateUser(t testing.TB, access, secret string) {
	t.Helper()
	account, err := xml.Marshal(struct {
		XMLName              xml.Name `xml:"Account"`
		Access, Secret, Role string
	}{Access: access, Secret: secret, Role: "user"})
	testkit.FailOnError(t, err)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPatch, "http://"+s.Host+"/create-user", bytes.NewReader(account))
	testkit.FailOnError(t, err)
	request.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256(account)))
	response, err := http.DefaultClient.Do(signer.SignV4(*request, AccessKey, SecretKey, "", region))
	testkit.FailOnError(t, err)
	defer response.Body.Close()
	if message, err := io.ReadAll(response.Body); err != nil || response.StatusCode >= http.StatusBadRequest {
		t.Fatalf("%s: %s, %v", response.Status, message, err)
	}
}
