package store

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"

	"golang.org/x/oauth2"
)

// googleStore is a store in Google Cloud Storage. It uses the JSON API over plain HTTP, because Google's own client
// needs gRPC and other dependencies that are larger than the rest of this program.
type googleStore struct {
	cloudStore
	client     *http.Client
	apiURL     string // https://storage.googleapis.com, or an emulator
	bucketName string
	chunkSize  int // bytes in one request
}

// googleScope allows reading, writing and deleting objects, as far as the account may do so.
const googleScope = "https://www.googleapis.com/auth/cloud-platform"

// Limits for one request to Google.
const (
	googleHeaderTimeout  = time.Minute     // from the end of the request to the first byte of the response
	googleRequestTimeout = 5 * time.Minute // for a request with one chunk
	googleTokenTimeout   = 30 * time.Second
)

func openGoogle(ctx context.Context, storeURL *url.URL, variables ops.Variables) (backup.Store, error) {
	base, err := parseCloudURL(storeURL, variables)
	if err != nil {
		return nil, err
	}
	transport := http.DefaultTransport.(*http.Transport).Clone() // always an *http.Transport, according to its documentation
	transport.ResponseHeaderTimeout = googleHeaderTimeout
	transport.DisableCompression = true // checksums are those of the stored bytes
	g := googleStore{
		cloudStore: base,
		client:     &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
		apiURL:     "https://storage.googleapis.com", bucketName: storeURL.Host, chunkSize: googleChunkSize,
	}
	if emulator := os.Getenv("STORAGE_EMULATOR_HOST"); emulator != "" { // an emulator needs no credentials
		if !strings.Contains(emulator, "://") {
			emulator = "http://" + emulator
		}
		g.apiURL = strings.TrimRight(emulator, "/")
		return g, nil
	}
	// The store renews its tokens while it is open, even after ctx has ended.
	ctx = context.WithValue(context.WithoutCancel(ctx), oauth2.HTTPClient, &http.Client{Timeout: googleTokenTimeout})
	credentials, err := findGoogleCredentials(ctx, variables["GOOGLE_APPLICATION_CREDENTIALS"])
	if err != nil {
		return nil, err
	}
	g.client.Transport = &oauth2.Transport{Source: credentials.TokenSource, Base: transport}
	return g, nil
}

func (g googleStore) Close() error {
	g.client.CloseIdleConnections()
	return nil
}

func (g googleStore) objectsURL() string {
	return g.apiURL + "/storage/v1/b/" + url.PathEscape(g.bucketName) + "/o"
}

func (g googleStore) objectURL(name string) string {
	return g.objectsURL() + "/" + url.PathEscape(g.prefix+name)
}

func (g googleStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	r := &googleReader{store: g, ctx: ctx, name: name}
	err := r.reopenAtOffset()
	if isStatus(err, http.StatusNotFound) {
		// Google returns the same status for a missing bucket, so ask for the bucket, too.
		_, listErr := g.fetchListingPage(ctx, "", "", 1)
		if !isStatus(listErr, http.StatusNotFound) {
			return nil, fmt.Errorf("%s in %s: %w", name, g.location, backup.ErrMissing)
		}
	}
	if err != nil {
		return nil, g.explainError(ctx, "read", err)
	}
	return contextReadCloser{r, ctx}, nil
}

type googleObject struct {
	Name       string    `json:"name"`
	Size       string    `json:"size"`
	Updated    time.Time `json:"updated"`
	Generation string    `json:"generation"` // changes whenever the object is written
	CRC32C     string    `json:"crc32c"`
}

type googlePage struct {
	Items []googleObject `json:"items"`
	Next  string         `json:"nextPageToken"`
}

// fetchListingPage fetches one page of a listing. maxResults may be 0 for Google's default.
func (g googleStore) fetchListingPage(ctx context.Context, prefix, token string, maxResults int) (page googlePage, err error) {
	query := url.Values{"prefix": {g.prefix + prefix}, "fields": {"nextPageToken,items(name,size,updated,generation)"}}
	if token != "" {
		query.Set("pageToken", token)
	}
	if maxResults > 0 {
		query.Set("maxResults", strconv.Itoa(maxResults))
	}
	response, err := g.sendWithRetries(ctx, googleRequest{method: http.MethodGet, url: g.objectsURL() + "?" + query.Encode()})
	if err != nil {
		return page, err
	}
	return page, json.Unmarshal(response.body, &page)
}

func (g googleStore) List(ctx context.Context, prefix string) (objects []backup.Object, err error) {
	if err := checkPrefix(prefix); err != nil {
		return nil, err
	}
	for token := ""; ; {
		page, err := g.fetchListingPage(ctx, prefix, token, 0)
		if err != nil {
			return nil, g.explainError(ctx, "list", err)
		}
		for _, o := range page.Items {
			name := strings.TrimPrefix(o.Name, g.prefix)
			size, err := strconv.ParseInt(o.Size, 10, 64)
			if checkName(name) == nil && err == nil {
				objects = append(objects, backup.Object{Name: name, Size: size, Modified: o.Updated.UTC(), ETag: o.Generation})
			}
		}
		token = page.Next
		if token == "" {
			return objects, nil
		}
	}
}

func (g googleStore) Delete(ctx context.Context, name string) error {
	if err := cmp.Or(checkName(name), context.Cause(ctx)); err != nil {
		return err
	}
	_, err := g.sendWithRetries(ctx, googleRequest{method: http.MethodDelete, url: g.objectURL(name)})
	if isStatus(err, http.StatusNotFound) {
		return nil
	}
	return g.explainError(ctx, "delete", err)
}

func (g googleStore) explainError(ctx context.Context, action string, err error) error {
	return g.explainCloudError(ctx, action, "GOOGLE_APPLICATION_CREDENTIALS", err)
}
