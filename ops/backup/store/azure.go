package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
)

// azureStore is a store in an Azure container. Azure creates a file only when the upload commits its blocks, and
// deletes uncommitted blocks after a week.
type azureStore struct {
	cloudStore
	container *container.Client
	blockSize int64 // used if the size of the file is unknown
}

// Azure allows at most 50,000 blocks for each file.
const (
	maxAzureBlocks = 50_000
	azureBlockSize = 8 << 20
)

func openAzure(_ context.Context, storeURL *url.URL, variables ops.Variables) (backup.Store, error) {
	base, err := parseCloudURL(storeURL, variables, "storage_account", "domain", "protocol")
	if err != nil {
		return nil, err
	}
	client, err := newAzureContainerClient(storeURL.Host, storeURL.Query(), variables)
	if err != nil {
		return nil, err
	}
	return azureStore{cloudStore: base, container: client, blockSize: azureBlockSize}, nil
}

func (a azureStore) Put(ctx context.Context, name string, r io.Reader, estimate int64) (int64, error) {
	if err := checkName(name); err != nil {
		return 0, err
	}
	source := &uploadReader{ctx: ctx, from: r}
	// The estimate may be a quarter too low.
	blockSize := max(a.blockSize, estimate/maxAzureBlocks+estimate/maxAzureBlocks/4)
	options := &blockblob.UploadStreamOptions{BlockSize: blockSize, Concurrency: parallelUploads}
	_, err := a.container.NewBlockBlobClient(a.prefix+name).UploadStream(ctx, source, options)
	if source.sourceErr != nil {
		return source.bytesRead, source.sourceErr
	}
	return source.bytesRead, a.explainError(ctx, "write", err)
}

func (a azureStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	response, err := a.container.NewBlobClient(a.prefix+name).DownloadStream(ctx, nil)
	refusal, isRefused := errors.AsType[*azcore.ResponseError](err)
	if isRefused && refusal.StatusCode == http.StatusNotFound && refusal.ErrorCode != "ContainerNotFound" {
		return nil, fmt.Errorf("%s in %s: %w", name, a.location, backup.ErrMissing)
	}
	if err != nil {
		return nil, a.explainError(ctx, "read", err)
	}
	return contextReadCloser{response.NewRetryReader(ctx, &blob.RetryReaderOptions{}), ctx}, nil
}

func (a azureStore) List(ctx context.Context, prefix string) (objects []backup.Object, err error) {
	if err := checkPrefix(prefix); err != nil {
		return nil, err
	}
	fullPrefix := a.prefix + prefix
	pages := a.container.NewListBlobsFlatPager(&container.ListBlobsFlatOptions{Prefix: &fullPrefix})
	for pages.More() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, a.explainError(ctx, "list", err)
		}
		for _, item := range page.Segment.BlobItems {
			properties := item.Properties
			if item.Name == nil || properties == nil {
				continue
			}
			if properties.ContentLength == nil || properties.LastModified == nil || properties.ETag == nil {
				continue
			}
			name := strings.TrimPrefix(*item.Name, a.prefix)
			if checkName(name) != nil {
				continue
			}
			objects = append(objects, backup.Object{
				Name: name, Size: *properties.ContentLength, Modified: properties.LastModified.UTC(), ETag: strings.Trim(string(*properties.ETag), `"`),
			})
		}
	}
	return objects, nil
}

func (a azureStore) Delete(ctx context.Context, name string) error {
	if err := cmp.Or(checkName(name), context.Cause(ctx)); err != nil {
		return err
	}
	_, err := a.container.NewBlobClient(a.prefix+name).Delete(ctx, nil)
	if refusal, isRefused := errors.AsType[*azcore.ResponseError](err); isRefused && refusal.StatusCode == http.StatusNotFound {
		return nil
	}
	return a.explainError(ctx, "delete", err)
}

func (a azureStore) explainError(ctx context.Context, action string, err error) error {
	if refusal, isRefused := errors.AsType[*azcore.ResponseError](err); isRefused {
		err = errors.Join(&statusError{status: refusal.StatusCode, code: refusal.ErrorCode}, err)
	}
	return a.explainCloudError(ctx, action, azureCredentialVariables, err)
}

// azureCredentialVariables names the environment variables with credentials, for messages.
const azureCredentialVariables = "AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN"

type azureAccount struct {
	name, domain, protocol string
}

// readAzureAccount reads the account from the same variables as Azure's own tools.
func readAzureAccount(variables ops.Variables, connectionString string) azureAccount {
	a := azureAccount{
		name:     variables.Get("AZURE_STORAGE_ACCOUNT"),
		domain:   variables.Get("AZURE_STORAGE_DOMAIN"),
		protocol: variables.Get("AZURE_STORAGE_PROTOCOL"),
	}
	for part := range strings.SplitSeq(connectionString, ";") {
		switch name, value, _ := strings.Cut(part, "="); name {
		case "AccountName":
			a.name = cmp.Or(a.name, value)
		case "DefaultEndpointsProtocol":
			a.protocol = cmp.Or(a.protocol, value)
		}
	}
	return a
}

func (a azureAccount) withOverrides(query url.Values) (azureAccount, error) {
	a.name = cmp.Or(query.Get("storage_account"), a.name)
	a.domain = cmp.Or(query.Get("domain"), a.domain)
	a.protocol = cmp.Or(query.Get("protocol"), a.protocol)
	if a.name == "" {
		return a, &ops.Error{
			Message: "The Azure storage account is missing.",
			Hint:    "Set AZURE_STORAGE_ACCOUNT, or add ?storage_account=… to the store's URL.",
		}
	}
	if a.protocol != "" && a.protocol != "http" && a.protocol != "https" {
		return a, &ops.Error{
			Message: "The protocol for Azure's storage must be https, or http for an emulator.",
			Hint:    "Correct ?protocol= in the store's URL, or AZURE_STORAGE_PROTOCOL.",
		}
	}
	return a, nil
}

// serviceURL returns the URL of the account. An emulator on this machine expects the account's name in the path.
func (a azureAccount) serviceURL() *url.URL {
	address := &url.URL{Scheme: cmp.Or(a.protocol, "https"), Host: cmp.Or(a.domain, "blob.core.windows.net")}
	if strings.HasPrefix(address.Host, "127.0.0.1") || strings.HasPrefix(address.Host, "localhost") {
		address.Path = "/" + a.name
	} else {
		address.Host = a.name + "." + address.Host
	}
	return address
}

// newAzureContainerClient returns a client for a container. It uses the first credentials that exist: the account's key, a
// shared access signature, a connection string, or those of a login or of the machine.
func newAzureContainerClient(
	name string, query url.Values, variables ops.Variables,
) (client *container.Client, err error) {
	connection := variables.Get("AZURE_STORAGE_CONNECTION_STRING")
	configured := readAzureAccount(variables, connection)
	account, err := configured.withOverrides(query)
	if err != nil {
		return nil, err
	}
	address := account.serviceURL().JoinPath(name)
	key := variables.Get("AZURE_STORAGE_KEY")
	signature := strings.TrimPrefix(variables.Get("AZURE_STORAGE_SAS_TOKEN"), "?")
	switch {
	case key != "":
		var credential *azblob.SharedKeyCredential
		credential, err = azblob.NewSharedKeyCredential(account.name, key)
		if err == nil {
			client, err = container.NewClientWithSharedKeyCredential(address.String(), credential, nil)
		}
	case signature != "":
		// The signature must not be sent to a server that only the store's URL names.
		configured.name = cmp.Or(configured.name, account.name)
		expected := configured.serviceURL()
		if expected.Host != address.Host || expected.Scheme != address.Scheme {
			return nil, &ops.Error{
				Message: "The store's URL would send AZURE_STORAGE_SAS_TOKEN to another server.",
				Hint:    "Set AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_DOMAIN to the values in the URL.",
			}
		}
		address.RawQuery = signature
		client, err = container.NewClientWithNoCredential(address.String(), nil)
	case connection != "":
		client, err = container.NewClientFromConnectionString(connection, name, nil)
	default:
		var credential azcore.TokenCredential
		credential, err = newAzureLogin(variables)
		if err == nil {
			client, err = container.NewClient(address.String(), credential, nil)
		}
	}
	if err != nil {
		return nil, &ops.Error{
			Message: "dbbot cannot read the credentials for Azure's storage.",
			Hint:    "Set " + azureCredentialVariables + ".", Cause: err,
		}
	}
	return client, nil
}

// newAzureLogin returns the login of an application, else that of a person or of the machine.
func newAzureLogin(variables ops.Variables) (azcore.TokenCredential, error) {
	tenant := variables.Get("AZURE_TENANT_ID")
	client := variables.Get("AZURE_CLIENT_ID")
	secret := variables.Get("AZURE_CLIENT_SECRET")
	isClientOnlyInFile := client != "" && os.Getenv("AZURE_CLIENT_ID") == "" // where Azure's library does not look

	switch {
	case tenant != "" && client != "" && secret != "":
		return azidentity.NewClientSecretCredential(tenant, client, secret, nil)
	case isClientOnlyInFile:
		options := &azidentity.ManagedIdentityCredentialOptions{ID: azidentity.ClientID(client)}
		return azidentity.NewManagedIdentityCredential(options)
	}
	return azidentity.NewDefaultAzureCredential(nil)
}
