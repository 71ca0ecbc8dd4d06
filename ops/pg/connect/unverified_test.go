package connect

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// relabelledConn is a connection on this machine that reports another address.
type relabelledConn struct {
	net.Conn
	address string
}

func (r relabelledConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(r.address)} }

// askForClearPassword accepts any password, and passes it on. Without a certificate, it offers no TLS.
func askForClearPassword(conn net.Conn, certificate *tls.Certificate, passwords chan<- string) error {
	backend := pgproto3.NewBackend(conn, conn)
	message, err := backend.ReceiveStartupMessage()
	if err != nil {
		return err
	}
	if _, wantsTLS := message.(*pgproto3.SSLRequest); wantsTLS {
		if certificate == nil {
			_, err = conn.Write([]byte("N"))
			return err
		}
		if _, err = conn.Write([]byte("S")); err != nil {
			return err
		}
		encrypted := tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{*certificate}})
		return askForClearPassword(encrypted, nil, passwords)
	}

	backend.Send(&pgproto3.AuthenticationCleartextPassword{})
	if err := backend.Flush(); err != nil {
		return err
	}
	if message, err = backend.Receive(); err != nil {
		return err
	}
	if answer, isPassword := message.(*pgproto3.PasswordMessage); isPassword {
		passwords <- answer.Password
	}
	backend.Send(&pgproto3.AuthenticationOk{})
	backend.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	return backend.Flush()
}

// tryClearPassword returns the explained error of a login, and whether the server has got the password.
func tryClearPassword(t *testing.T, dsn, address string, certificate *tls.Certificate) (refusal string, isSent bool) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.FailOnError(t, err)
	defer func() { _ = listener.Close() }()
	passwords := make(chan string, 2)
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_ = askForClearPassword(conn, certificate, passwords) // a client that refuses the server hangs up
			_ = conn.Close()
		}
	}()

	options := Options{URL: ops.Secret(dsn), DisplayName: "shop"}
	config, err := options.DriverConfig()
	testkit.FailOnError(t, err)
	config.LookupFunc = func(context.Context, string) ([]string, error) { return []string{"127.0.0.1"}, nil }
	config.DialFunc = func(context.Context, string, string) (net.Conn, error) {
		conn, err := net.Dial("tcp", listener.Addr().String())
		return relabelledConn{conn, address}, err
	}

	conn, err := pgconn.ConnectConfig(t.Context(), &config.Config)
	if err != nil {
		return ops.ErrorMessageWithHint(options.ExplainError(err), ""), len(passwords) > 0
	}
	_ = conn.Close(t.Context()) // the server may have closed it
	return "", len(passwords) > 0
}

func TestUnverifiedPublicServerGetsNoClearPasswordAndNeedsTLS(t *testing.T) {
	const (
		public   = "203.0.113.7"
		own      = "postgres://app:hunter2@db.example/shop"
		neon     = "postgres://app:hunter2@ep-a.eu.aws.neon.tech/shop"
		azure    = "postgres://app:hunter2@shop.postgres.database.azure.com/shop"
		supabase = "postgres://postgres.abc:hunter2@aws-0-eu.pooler.supabase.com/postgres"
		token    = "postgres://app:db%3FX-Amz-Signature%3Dabc@shop.abc.eu-west-1.rds.amazonaws.com/shop"
		inClear  = "password in clear"
		noTLS    = "does not offer TLS"
		unknown  = "unknown authority"
	)
	certificate := clustertest.NewCertificate(t, time.Hour,
		"db.example", "ep-a.eu.aws.neon.tech", "shop.postgres.database.azure.com")
	file := filepath.Join(t.TempDir(), "authority.pem")
	block := &pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]}
	testkit.FailOnError(t, os.WriteFile(file, pem.EncodeToMemory(block), 0o600))
	authority := "&sslrootcert=" + url.QueryEscape(file)

	for _, test := range []struct {
		dsn, address string
		hasTLS       bool
		refusal      string
	}{
		{own, public, true, inClear},
		{own + "?sslmode=allow", public, true, inClear},
		{own + "?sslmode=require", "2001:db8::7", true, inClear},
		{own + "?sslmode=no-verify", public, true, inClear},
		{own, public, false, noTLS},
		{own + "?sslmode=allow", public, false, noTLS},
		{own + "?require_auth=password", public, false, noTLS},
		{supabase, public, false, noTLS},
		{neon + "?sslmode=require", public, true, unknown},
		{neon, "127.0.0.1", true, unknown},
		{azure + "?sslmode=require", public, true, unknown},

		{own + "?sslmode=disable", public, false, ""},
		{own + "?require_auth=password", public, true, ""},
		{own + "?sslmode=require" + authority, public, true, ""},
		{own + "?sslmode=verify-full" + authority, public, true, ""},
		{neon + "?sslmode=require" + authority, public, true, ""},
		{neon + "?sslmode=no-verify", "127.0.0.1", true, ""},
		{supabase, public, true, ""},
		{token, public, true, ""},
		{own, "127.0.0.1", false, ""},
		{own, "10.0.0.7", false, ""},
		{own, "100.100.0.7", false, ""},
		{own, "fdaa::7", true, ""},
	} {
		offered := &certificate
		if !test.hasTLS {
			offered = nil
		}
		refusal, isSent := tryClearPassword(t, test.dsn, test.address, offered)

		isAccepted := isSent && refusal == ""
		isRefused := !isSent && strings.Contains(refusal, test.refusal) && strings.Contains(refusal, "sslrootcert")
		if (test.refusal == "" && !isAccepted) || (test.refusal != "" && !isRefused) {
			t.Errorf("%+v: got %q, and the password was sent: %t", test, refusal, isSent)
		}
	}
}
