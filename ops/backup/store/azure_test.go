package store

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/storetest"
)

// This is the account of the emulator Azurite, from its documentation.
const (
	azuriteAccount = "devstoreaccount1"
	azuriteKey     = "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw=="
)

func TestAzureStoreMeetsStoreContract(t *testing.T) {
	testkit.SkipIfShort(t)
	program := os.Getenv("AZURITE")
	if program == "" {
		t.Skip("AZURITE names no program: npm install azurite, and name its azurite-blob")
	}
	host := storetest.StartServer(t, func(host, port string) *exec.Cmd {
		return exec.Command(program, "--silent", "--skipApiVersionCheck", "--blobHost", host, "--blobPort", port, "--location", t.TempDir())
	})
	t.Setenv("AZURE_STORAGE_ACCOUNT", azuriteAccount)
	t.Setenv("AZURE_STORAGE_KEY", azuriteKey)
	address := "azblob://%s?protocol=http&domain=" + host
	containers := 0
	runContract(t, func(t *testing.T) Fixture {
		containers++
		name := fmt.Sprintf("backups-%d", containers)
		createContainer(t, host, name)
		open := func() backup.Store {
			a := mustOpen(t, strings.Replace(fmt.Sprintf(address, name), "?", "/of/shop?", 1)).(azureStore)
			a.blockSize = 1 << 20 // the client library sends no smaller blocks
			return a
		}
		return Fixture{Store: open(), Reopen: open, PartSize: 1 << 20}
	})
	_, err := mustOpen(t, fmt.Sprintf(address, "nowhere")).List(t.Context(), "")
	expectUserError(t, err, "The bucket ", "")
}

// createContainer creates a container with a request that is signed with the account's key.
func createContainer(t *testing.T, host, name string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://"+host+"/"+azuriteAccount+"/"+name+"?restype=container", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("X-Ms-Date", time.Now().UTC().Format(http.TimeFormat))
	request.Header.Set("X-Ms-Version", "2021-08-06")
	key, err := base64.StdEncoding.DecodeString(azuriteKey)
	if err != nil {
		t.Fatal(err)
	}
	sum := hmac.New(sha256.New, key)
	fmt.Fprintf(sum, "PUT%sx-ms-date:%s\nx-ms-version:2021-08-06\n/%s/%s/%s\nrestype:container",
		strings.Repeat("\n", 12), request.Header.Get("X-Ms-Date"), azuriteAccount, azuriteAccount, name)
	request.Header.Set("Authorization", "SharedKey "+azuriteAccount+":"+base64.StdEncoding.EncodeToString(sum.Sum(nil)))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	if response.StatusCode != http.StatusCreated {
		t.Fatalf("creating the container = %s, want 201", response.Status)
	}
}
