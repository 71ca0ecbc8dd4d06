package store

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/amazon"

	"github.com/minio/minio-go/v7"
)

// s3Store is a store in Amazon S3 or a compatible server. It sends large files in parts and others in one request. In
// both cases a file is either complete or missing.
type s3Store struct {
	cloudStore
	client     *minio.Core
	bucketName string
	host       string // for messages
	partSize   int64  // used if the size of the file is unknown
	maxParts   int
}

// maxSingleUpload is the maximum size of a file that is sent in one request.
const maxSingleUpload = 5 << 20

const maxRequestRetries = 5

func openS3(_ context.Context, storeURL *url.URL, variables ops.Variables) (backup.Store, error) {
	base, err := parseCloudURL(storeURL, variables, "endpoint", "region", "style")
	if err != nil {
		return nil, err
	}
	b := s3Store{cloudStore: base, bucketName: storeURL.Host, partSize: defaultPartSize, maxParts: maxParts}
	endpoint, options, err := parseS3EndpointAndOptions(storeURL.Query(), variables)
	if err != nil {
		return nil, err
	}
	client, err := minio.NewCore(endpoint, options)
	if err != nil {
		return nil, badURLError("This is not the URL of a bucket.", storeURL.String())
	}
	b.client, b.host = client, endpoint
	return b, nil
}

// bucketLookups has the values of ?style= in a store's URL: where the name of the bucket is in the address of a request.
var bucketLookups = map[string]minio.BucketLookupType{"host": minio.BucketLookupDNS, "path": minio.BucketLookupPath}

// hostStyleDomains belong to services that refuse the name of the bucket in the path: Tigris, which Fly.io uses
// (https://www.tigrisdata.com/blog/virtual-hosted-urls), Railway and Alibaba.
var hostStyleDomains = []string{".tigris.dev", ".t3.storage.dev", ".storage.railway.app", ".aliyuncs.com"}

// parseS3EndpointAndOptions returns the host of the S3 server and the options for the client. For most servers other than Amazon's, the
// bucket is part of the path, because few of them have a DNS name for each bucket.
func parseS3EndpointAndOptions(query url.Values, variables ops.Variables) (host string, _ *minio.Options, _ error) {
	options := &minio.Options{
		Secure: true, MaxRetries: maxRequestRetries, BucketLookup: minio.BucketLookupAuto,
		Creds: amazon.NewCredentials(variables),
		// Without a region, the client asks Amazon for the bucket's region.
		Region: cmp.Or(query.Get("region"), variables.Get("AWS_REGION", "AWS_DEFAULT_REGION")),
	}
	endpoint := cmp.Or(query.Get("endpoint"), variables.Get("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"))
	if endpoint == "" {
		return "s3.amazonaws.com", options, nil
	}
	server, err := url.Parse(endpoint)
	isServer := err == nil && server.Host != "" && (server.Scheme == "https" || server.Scheme == "http")
	if !isServer || server.User != nil || strings.Trim(server.Path, "/") != "" || server.RawQuery != "" {
		return "", nil, &ops.Error{
			Message: "The store's endpoint is not a server address.",
			Hint:    "Write it as ?endpoint=https://host:port, without a path. That overrides AWS_ENDPOINT_URL_S3.",
		}
	}
	options.Secure = server.Scheme == "https"
	options.BucketLookup = minio.BucketLookupPath
	hostName := "." + strings.ToLower(server.Hostname())
	if slices.ContainsFunc(hostStyleDomains, func(domain string) bool { return strings.HasSuffix(hostName, domain) }) {
		options.BucketLookup = minio.BucketLookupDNS
	}
	if style := query.Get("style"); style != "" {
		lookup, isKnown := bucketLookups[strings.ToLower(style)]
		if !isKnown {
			return "", nil, &ops.Error{Message: "?style= in the store's URL must be host or path.", Hint: "Correct or remove it."}
		}
		options.BucketLookup = lookup
	}
	options.Region = cmp.Or(options.Region, "us-east-1") // the usual region of other servers
	return server.Host, options, nil
}

func (s s3Store) Put(ctx context.Context, name string, r io.Reader, estimate int64) (int64, error) {
	if err := checkName(name); err != nil {
		return 0, err
	}
	source := &uploadReader{ctx: ctx, from: r}
	head, err := readFirstBytes(source, maxSingleUpload)
	if source.sourceErr != nil {
		return 0, source.sourceErr
	}
	if err != nil { // the end of the source, so that head is the whole file
		options := minio.PutObjectOptions{DisableMultipart: true, SendContentMd5: true}
		_, err = s.client.Client.PutObject(ctx, s.bucketName, s.prefix+name, bytes.NewReader(head), int64(len(head)), options)
		return source.bytesRead, s.explainError(ctx, "write", err)
	}
	err = s.uploadInParts(ctx, name, source, head, s.choosePartSize(estimate))
	return source.bytesRead, err
}

func (s s3Store) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	r := &s3Reader{store: s, ctx: ctx, name: name}
	if err := r.reopenAtOffset(); err != nil {
		if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
			return nil, fmt.Errorf("%s in %s: %w", name, s.location, backup.ErrMissing)
		}
		return nil, s.explainError(ctx, "read", err)
	}
	return contextReadCloser{r, ctx}, nil
}

func (s s3Store) List(ctx context.Context, prefix string) (objects []backup.Object, err error) {
	if err := checkPrefix(prefix); err != nil {
		return nil, err
	}
	for o := range s.client.ListObjectsIter(ctx, s.bucketName, minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: true}) {
		if o.Err != nil {
			return nil, s.explainError(ctx, "list", o.Err)
		}
		if name := strings.TrimPrefix(o.Key, s.prefix); checkName(name) == nil {
			objects = append(objects, backup.Object{Name: name, Size: o.Size, Modified: o.LastModified.UTC(), ETag: o.ETag})
		}
	}
	return objects, context.Cause(ctx)
}

// Delete deletes a file. S3 returns no error if it does not exist.
func (s s3Store) Delete(ctx context.Context, name string) error {
	if err := cmp.Or(checkName(name), context.Cause(ctx)); err != nil {
		return err
	}
	return s.explainError(ctx, "delete", s.client.RemoveObject(ctx, s.bucketName, s.prefix+name, minio.RemoveObjectOptions{}))
}

// RemoveUnfinishedUploads removes the parts of uploads that began longer ago than age and never ended.
func (s s3Store) RemoveUnfinishedUploads(ctx context.Context, prefix string, age time.Duration) (removed []string, err error) {
	if err := checkPrefix(prefix); err != nil {
		return nil, err
	}
	for upload := range s.client.ListIncompleteUploads(ctx, s.bucketName, s.prefix+prefix, true) {
		if upload.Err != nil {
			return removed, s.explainError(ctx, "sweep", upload.Err)
		}
		if time.Since(upload.Initiated) < age {
			continue
		}
		err := s.client.AbortMultipartUpload(ctx, s.bucketName, upload.Key, upload.UploadID)
		if err != nil && minio.ToErrorResponse(err).Code != minio.NoSuchUpload {
			return removed, s.explainError(ctx, "sweep", err)
		}
		removed = append(removed, strings.TrimPrefix(upload.Key, s.prefix))
	}
	return removed, context.Cause(ctx)
}
