package coordination

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	access "github.com/dbbot/dbbot/ops/status/redis"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// createCertificate creates a self-signed certificate for localhost, and returns the folder with the certificate and its key.
func createCertificate(t *testing.T) (folder string, authority *x509.CertPool) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		DNSNames: []string{"localhost"}, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	folder, authority = t.TempDir(), x509.NewCertPool()
	for name, block := range map[string]*pem.Block{
		"cert.pem": {Type: "CERTIFICATE", Bytes: der}, "key.pem": {Type: "PRIVATE KEY", Bytes: private},
	} {
		if err := os.WriteFile(filepath.Join(folder, name), pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	authority.AddCert(parsed)
	return folder, authority
}

// connectTrusting returns a Coordinator that also trusts authority.
func connectTrusting(t *testing.T, url string, authority *x509.CertPool) *Coordinator {
	t.Helper()
	o, err := access.ParseOptions(ops.Secret(url))
	if err != nil {
		t.Fatal(err)
	}
	if o.TLSConfig == nil || o.TLSConfig.InsecureSkipVerify {
		t.Fatal("TLS verification is off, want it on")
	}
	o.TLSConfig.RootCAs = authority
	c := newCoordinator(o, DefaultTimeout, discardLog)
	t.Cleanup(func() { c.Close() })
	return c
}

func TestRedisConnectsOverTLSAndCertificateErrorsAreExplained(t *testing.T) {
	testkit.SkipIfShort(t)
	folder, authority := createCertificate(t)
	port := clustertest.FreePort(t)
	plain := startServer(t, 0, "--tls-port", strconv.Itoa(port), "--tls-auth-clients", "no", "--tls-cert-file",
		filepath.Join(folder, "cert.pem"),
		"--tls-key-file", filepath.Join(folder, "key.pem"), "--tls-ca-cert-file", filepath.Join(folder, "cert.pem"))
	urlOf := func(host string) string { return "rediss://" + host + ":" + strconv.Itoa(port) }
	checkAllFeatures(t, connectTrusting(t, urlOf("localhost"), authority), connectTrusting(t, urlOf("localhost"), authority))

	for name, tt := range map[string]struct {
		c        *Coordinator
		wantText string
	}{
		"an authority nobody knows": {openCoordinator(t, urlOf("localhost")), "could not be verified: it is self-signed"},
		"another host's name":       {connectTrusting(t, urlOf("127.0.0.1"), authority), "could not be verified: it is not for the host 127.0.0.1"},
		"silence at that port":      {connectTrusting(t, strings.Replace(plain.url, "redis:", "rediss:", 1), authority), "did not answer"},
		"no TLS at that port":       {connectTrusting(t, strings.Replace(startProtectedServer(t), "redis:", "rediss:", 1), authority), "does not speak TLS"},
		"TLS at that port":          {openCoordinator(t, "redis://127.0.0.1:"+strconv.Itoa(port)), "requires TLS at this port"},
	} {
		waitFor(t, name+" says: "+tt.wantText, func() bool { // on a slow machine, the first handshakes may take too long
			err := tt.c.Ping(t.Context())
			return err != nil && strings.Contains(err.Error(), tt.wantText)
		})
	}
}

// startProtectedServer starts a server that refuses every client without TLS, like Redis in its protected mode.
func startProtectedServer(t *testing.T) (url string) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Write([]byte("-DENIED Redis is running in protected mode\r\n"))
			_, _ = io.Copy(io.Discard, conn) // until the client closes the connection
			conn.Close()
		}
	}()
	return "redis://" + listener.Addr().String()
}
