package clients

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/amazon"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// If a database at Amazon has no password, dbbot creates a token for each connection, and sends it only over TLS. PostgreSQL's programs get
// one too.
func TestIAMLoginSendsTokenOnlyOverTLS(t *testing.T) {
	keys := aws.Credentials{AccessKeyID: "AKIAONLYFORTESTS", SecretAccessKey: "only-for-tests", SessionToken: "of/the+role="}
	amazon.SetDatabaseLogin(ops.Variables{
		"AWS_ACCESS_KEY_ID":     ops.Secret(keys.AccessKeyID),
		"AWS_SECRET_ACCESS_KEY": ops.Secret(keys.SecretAccessKey),
		"AWS_SESSION_TOKEN":     ops.Secret(keys.SessionToken),
	})
	address := startAmazonServer(t, "app user", keys)
	for change, wantError := range map[string]string{
		"": "", "app%20user@/other@": "GRANT rds_iam TO \"other\"", "verify-full/disable": "Amazon accepts an IAM login only with TLS", "verify-full/prefer": "", "sslmode=verify-full&/": "",
	} {
		before, after, _ := strings.Cut(change, "/")
		to := connect.Options{
			URL: ops.Secret(strings.Replace(address, before, after, 1)), DisplayName: "orders",
			DedicatedSession: true, Settings: map[string]string{"lock_timeout": "1s"},
		}
		conn, err := connect.Open(t.Context(), to)
		if err == nil {
			connect.Close(conn)
		}
		if (err == nil) != (wantError == "") || !strings.Contains(ops.ErrorMessageWithHint(err, ""), wantError) {
			t.Errorf("%s: error = %q, want %q", change, ops.ErrorMessageWithHint(err, ""), wantError)
		}
	}
	if a, fault := connect.ParseAddress(ops.Secret(strings.Replace(address, "@", ":geheim@", 1))); fault != nil || a.UsesIAMToken() {
		t.Errorf("URL with a password: fault = %v, want no fault and no IAM token", fault)
	}
	programs, err := FindProgramsOrNewer(15)
	testkit.FailOnError(t, err)
	if err := programs.CheckConnection(t.Context(), Command{URL: ops.Secret(address)}); err != nil {
		t.Errorf("CheckConnection = %s, want no error", ops.ErrorMessageWithHint(err, err.Error()))
	}
}

// pg_restore connects again at its end. By then, a new token has replaced the first one in its file.
func TestRenewedPasswordReplacesOldOneInPassfile(t *testing.T) {
	secret, err := createSecretFiles("the first, which was longer")
	if err != nil {
		t.Fatal(err)
	}
	defer secret.release()
	if err := secret.rewriteFirst("another"); err != nil {
		t.Fatal(err)
	}
	path := secret.paths[0]
	if files := secret.inheritedFiles(); len(files) > 0 {
		path = fmt.Sprintf("/proc/self/fd/%d", files[0].Fd())
	}
	if content, err := os.ReadFile(path); err != nil || string(content) != "another" {
		t.Errorf("password file = %q, %v; want the new password", content, err)
	}
}

// amazonHost is the host name in the certificate of startAmazonServer.
const amazonHost = "orders.c1.eu-central-1.rds.amazonaws.com"

// startAmazonServer starts a server with a role that logs in with IAM, and a proxy that behaves like Amazon's, and returns the URL of the
// proxy. The proxy asks for a password in clear text, only over TLS. It accepts a token of the last 15 minutes for this server and role,
// signed with these keys (https://docs.aws.amazon.com/AmazonRDS/latest/UserGuide/UsingWithRDS.IAMDBAuth.Connecting.html).
func startAmazonServer(t *testing.T, role string, keys aws.Credentials) (databaseURL string) {
	t.Helper()
	c := clustertest.Start(t, nil)
	hbaFile := filepath.Join(c.Dir, "data", "pg_hba.conf")
	rules, err := os.ReadFile(hbaFile)
	if err == nil {
		err = os.WriteFile(hbaFile, append([]byte(`host all "`+role+`" 127.0.0.1/32 trust`+"\n"), rules...), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	clustertest.Exec(t, c.URL("postgres"), `CREATE ROLE "`+role+`" SUPERUSER LOGIN`, "SELECT pg_reload_conf()")
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{amazonHost}, NotAfter: time.Now().Add(time.Hour)}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	authority := filepath.Join(t.TempDir(), "authority.pem")
	if err := os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}), 0o600); err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer client.Close()
				config := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{signed}, PrivateKey: key}}}
				_ = proxyClient(client, config, "127.0.0.1:"+strconv.Itoa(c.Port), func(token string) bool {
					return isValidToken(token, net.JoinHostPort(amazonHost, port), role, keys)
				})
			}()
		}
	}()
	query := "?hostaddr=127.0.0.1&sslmode=verify-full&sslrootcert=" + url.QueryEscape(authority)
	return "postgres://" + url.PathEscape(role) + "@" + net.JoinHostPort(amazonHost, port) + "/postgres" + query
}

// readMessage reads a message of PostgreSQL's protocol that has prefixLength bytes before its length.
func readMessage(from io.Reader, prefixLength int) ([]byte, error) {
	header := make([]byte, prefixLength+4)
	if _, err := io.ReadFull(from, header); err != nil {
		return nil, err
	}
	message := append(header, make([]byte, max(binary.BigEndian.Uint32(header[prefixLength:]), 4)-4)...)
	_, err := io.ReadFull(from, message[len(header):])
	return message, err
}

// proxyClient connects one client to the server if its token is valid.
func proxyClient(client net.Conn, config *tls.Config, serverAddress string, isValid func(token string) bool) error {
	if _, err := readMessage(client, 0); err != nil { // SSLRequest; any other request fails later, because the proxy answers with TLS
		return err
	}
	if _, err := client.Write([]byte("S")); err != nil {
		return err
	}
	encrypted := tls.Server(client, config)
	startup, err := readMessage(encrypted, 0)
	if err != nil {
		return err
	}
	if _, err := encrypted.Write([]byte("R\x00\x00\x00\x08\x00\x00\x00\x03")); err != nil { // AuthenticationCleartextPassword
		return err
	}
	token, err := readMessage(encrypted, 1)
	if err != nil {
		return err
	}
	if !isValid(strings.TrimRight(string(token[5:]), "\x00")) {
		const refusal = "SFATAL\x00VFATAL\x00C28000\x00MPAM authentication failed\x00\x00"
		_, err := encrypted.Write(append(binary.BigEndian.AppendUint32([]byte("E"), uint32(len(refusal)+4)), refusal...))
		return err
	}
	server, err := net.Dial("tcp", serverAddress)
	if err != nil {
		return err
	}
	defer server.Close()
	if _, err := server.Write(startup); err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(server, encrypted)
		_ = server.Close()
	}()
	_, err = io.Copy(encrypted, server)
	return errors.Join(err, encrypted.Close())
}

// isValidToken checks the age of a token, signs the same request again and compares the results.
func isValidToken(token, server, role string, keys aws.Credentials) bool {
	parsed, err := url.Parse("https://" + token)
	if err != nil {
		return false
	}
	signedAt, err := time.Parse("20060102T150405Z", parsed.Query().Get("X-Amz-Date"))
	if err != nil || time.Since(signedAt) > 15*time.Minute {
		return false
	}
	request, err := http.NewRequest(http.MethodGet, "https://"+server+"/?Action=connect&DBUser="+url.QueryEscape(role)+"&X-Amz-Expires=900", nil)
	if err != nil {
		return false
	}
	emptyHash := sha256.Sum256(nil)
	signed, _, err := v4.NewSigner().PresignHTTP(context.Background(), keys, request, hex.EncodeToString(emptyHash[:]), "rds-db", "eu-central-1", signedAt)
	return err == nil && signed == "https://"+token
}
