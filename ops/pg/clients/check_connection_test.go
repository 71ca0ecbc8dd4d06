package clients

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// CheckConnection finds what dbbot's own connections accept and libpq does not, before the first backup. Here others may read the file of
// the key.
func TestCheckConnectionFindsKeyFileThatOnlyLibpqRejects(t *testing.T) {
	programs, err := FindProgramsOrNewer(15)
	testkit.FailOnError(t, err)
	certificate, key := createClientCertificate(t)
	url := ops.Secret(clustertest.StartManagedProxy(t, clustertest.NewDatabase(t)) + "&sslcert=" + certificate + "&sslkey=" + key)
	if err := programs.CheckConnection(t.Context(), Command{URL: url}); err != nil {
		t.Errorf("CheckConnection with a private key file = %v, want no error", err)
	}
	if err := os.Chmod(key, 0o644); err != nil {
		t.Fatal(err)
	}
	conn, err := connect.Open(t.Context(), connect.Options{URL: url, DisplayName: "orders"})
	if err != nil {
		t.Fatalf("connect.Open = %v, want no error", err)
	}
	connect.Close(conn)
	failure, ok := errors.AsType[*ops.Error](programs.CheckConnection(t.Context(), Command{URL: url}))
	if !ok || !strings.Contains(failure.Message, "cannot connect, though dbbot itself can") ||
		!strings.Contains(failure.Message, filepath.Base(key)) || failure.Hint == "" {
		t.Errorf("error = %+v, want it to name the key file, with a hint", failure)
	}
	missing := ops.Secret("postgres://a:hunter2@" + clustertest.UnusedAddress(t) + "/x")
	if _, ok := errors.AsType[*ops.Error](programs.CheckConnection(t.Context(), Command{URL: missing})); !ok {
		t.Error("CheckConnection without a server returned no *ops.Error, want one")
	}
}

func TestCheckConnectionDoesNotBlameProgramsForCallersDeadline(t *testing.T) {
	programs, err := FindProgramsOrNewer(15)
	testkit.FailOnError(t, err)
	network := clustertest.NewNetwork(t, clustertest.NewDatabase(t), time.Hour)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()

	err = programs.CheckConnection(ctx, Command{URL: ops.Secret(network.URL)})

	if !errors.Is(err, context.DeadlineExceeded) || strings.Contains(err.Error(), "cannot connect") {
		t.Errorf("error = %v, want only that the time has ended", err)
	}
}

// createClientCertificate creates a self-signed certificate and its key, in files that only this user may read.
func createClientCertificate(t *testing.T) (certificate, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	certificate, key = filepath.Join(dir, "client.crt"), filepath.Join(dir, "client.key")
	for path, block := range map[string]pem.Block{
		certificate: {Type: "CERTIFICATE", Bytes: signed}, key: {Type: "PRIVATE KEY", Bytes: secret},
	} {
		if err := os.WriteFile(path, pem.EncodeToMemory(&block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return certificate, key
}
