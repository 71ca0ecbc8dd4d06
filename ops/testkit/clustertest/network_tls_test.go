package clustertest

import (
	"crypto/tls"
	"io"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/testkit"
)

func TestClosingTLSIsNoRoundTrip(t *testing.T) {
	certificates := []tls.Certificate{NewCertificate(t, time.Hour, "127.0.0.1")}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: certificates})
	testkit.FailOnError(t, err)
	defer func() { _ = listener.Close() }()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			defer func() { _ = conn.Close() }()
			_, _ = io.Copy(conn, conn) // the client notices an error
		}
	}()

	network := NewNetwork(t, "postgres://"+listener.Addr().String(), 0)
	client, err := tls.Dial("tcp", network.listener.Addr().String(), &tls.Config{InsecureSkipVerify: true})
	testkit.FailOnError(t, err)
	defer func() { _ = client.Close() }()
	_, err = io.WriteString(client, "hello")
	testkit.FailOnError(t, err)
	_, err = io.ReadFull(client, make([]byte, len("hello")))
	testkit.FailOnError(t, err)

	before := network.RoundTrips()
	testkit.FailOnError(t, client.CloseWrite())
	_, err = io.ReadAll(client)
	testkit.FailOnError(t, err)
	if got := network.RoundTrips(); got != before {
		t.Errorf("round trips = %d, want still %d", got, before)
	}
}
