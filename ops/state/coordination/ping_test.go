package coordination

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestRedisPingExplainsEachFailureWithHint(t *testing.T) {
	guarded := startServer(t, 0, "--requirepass", "right").url
	limited := strings.Replace(guarded, "redis://", "redis://:right@", 1)
	admin := clientOf(openCoordinator(t, limited))
	if _, err := admin.Do(t.Context(), "ACL", "SETUSER", "few", "on", ">few", "~*", "+get").Result(); err != nil {
		t.Fatal(err)
	}
	tests := []struct{ name, url, wantText string }{
		{"no Redis", "", "No Redis is configured"},
		{"no password", guarded, "did not accept"},
		{"wrong password", strings.Replace(guarded, "redis://", "redis://:wr0ng@", 1), "did not accept"},
		{"no right", strings.Replace(guarded, "redis://", "redis://few:few@", 1), "does not let this user"},
		{"nobody there", "redis://" + clustertest.UnusedAddress(t), "nothing listens"},
		{"silent", startSilentServer(t), "did not answer within 1500 ms"},
		{"not offered", startServer(t, 0, "--rename-command", "INFO", "", "--rename-command", "PING", "").url, "Redis refused: ERR unknown command"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := openCoordinator(t, tt.url)
			err := c.Ping(t.Context())
			var userErr *ops.Error
			if !errors.As(err, &userErr) || !strings.Contains(userErr.Message, tt.wantText) || userErr.Hint == "" {
				t.Errorf("error = %v, want %q with a hint", err, tt.wantText)
			} else if cause := errors.Unwrap(userErr); cause != nil && strings.Contains(cause.Error(), "wr0ng") {
				t.Errorf("cause = %v, want no password", cause)
			}
		})
	}
}

// A missing host name and a DNS server that does not answer have different explanations.
func TestDNSErrorsDistinguishUnknownHostFromTimeout(t *testing.T) {
	for wantText, err := range map[string]error{
		"cannot be found":       &net.DNSError{Err: "no such host", IsNotFound: true},
		"did not answer within": &net.DNSError{Err: "i/o timeout", IsTimeout: true},
	} {
		if got := (&Coordinator{timeout: DefaultTimeout}).explainError(fmt.Errorf("dial: %w", err)); !strings.Contains(got.Message, wantText) {
			t.Errorf("%v: got %q, want %q", err, got.Message, wantText)
		}
	}
}

// startSilentServer starts a server that accepts connections and never answers.
func startSilentServer(t *testing.T) (url string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return "redis://" + listener.Addr().String()
}
