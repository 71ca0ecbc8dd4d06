package diagnose

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestParseTypedAddressAcceptsAddressesAndRefusesPasswords(t *testing.T) {
	for text, want := range map[string]TypedAddress{
		"host=db.example.com port=5433 sslmode=require":                                     {"db.example.com", 5433, "require"},
		"host=db.example.com":                                                               {"db.example.com", 5432, ""},
		"host='db.example.com' user=x dbname=y password=***":                                {"db.example.com", 5432, ""},
		"postgres://app:***@db.example.com:6432/shop?sslmode=verify-full":                   {"db.example.com", 6432, "verify-full"},
		"postgresql://db.example.com/shop":                                                  {"db.example.com", 5432, ""},
		"postgres://app@db.example.com:5432":                                                {"db.example.com", 5432, ""},
		"postgresql://postgres.ref:[YOUR-PASSWORD]@aws-0.pooler.supabase.com:6543/postgres": {"aws-0.pooler.supabase.com", 6543, ""},
		"postgres://app:<password>@10.0.0.1/shop":                                           {"10.0.0.1", 5432, ""},
		"postgres://app:${PGPASSWORD}@[2001:db8::1]:5432/shop":                              {"2001:db8::1", 5432, ""},
	} {
		if got, err := ParseTypedAddress(text); err != nil || got != want {
			t.Errorf("ParseTypedAddress(%s) = %+v, %v, want %+v", text, got, err, want)
		}
	}
	for text, want := range map[string]error{
		"postgres://app:hunter2@db.example.com/shop":               ErrPasswordTyped,
		"postgres://app:hunter2/x@y@db.example.com/shop":           ErrPasswordTyped,
		"postgres://app:hunter 2@db.example.com/shop":              ErrPasswordTyped,
		"postgres://db.example.com/shop?user=app&password=hunter2": ErrPasswordTyped,
		"host=db.example.com password=hunter2":                     ErrPasswordTyped,
		"host=db.example.com PASSWORD='hunter2'":                   ErrPasswordTyped,
		"postgres://app:hunter2":                                   ErrPasswordTyped,
		"host=/var/run/postgresql":                                 errNoAddressTyped,
		"host=a,b":                                                 errNoAddressTyped,
		"host=db port=x":                                           errNoAddressTyped,
		"host=db port=0":                                           errNoAddressTyped,
		"host=db sslmode=maybe":                                    errNoAddressTyped,
		"port=5432":                                                errNoAddressTyped,
		"host=db'sslrootcert=/etc/passwd":                          errNoAddressTyped,
		"host=fe80::1%x'sslrootcert=/etc/passwd":                   errNoAddressTyped,
		"postgres://[2001:db8::1%x' host='10.0.0.1]:5432":          errNoAddressTyped,
	} {
		if got, err := ParseTypedAddress(text); !errors.Is(err, want) {
			t.Errorf("ParseTypedAddress(%s) = %+v, %v, want %v", text, got, err, want)
		}
	}
}

// Whatever a password is and wherever it stands, dbbot recognizes it, or keeps nothing of it.
func TestParseTypedAddressNeverKeepsPassword(t *testing.T) {
	odd := rapid.StringOfN(rapid.RuneFrom([]rune(`/@:?#[]!$&()*+,;=%"'\<>{}|^~-_. `)), 0, 4, -1)
	rapid.Check(t, func(rt *rapid.T) {
		password := odd.Draw(rt, "before") + "hunter" + odd.Draw(rt, "after")
		for _, text := range []string{"postgres://app:" + password + "@db.example.com:5432/shop", "host=db.example.com user=app password=" + password} {
			got, err := ParseTypedAddress(text)
			if strings.Contains(got.Host+got.SSLMode, "hunter") {
				rt.Fatalf("ParseTypedAddress(%s) = %+v, want no password in it", text, got)
			}
			if err != nil && strings.Contains(err.Error(), "hunter") {
				rt.Fatalf("ParseTypedAddress(%s) error = %v, want no password in it", text, err)
			}
		}
	})
}

func TestDiagnoseTypedAddressRefusesForbiddenPortsAndHosts(t *testing.T) {
	c := pgtest.TakeServer(t)
	databaseURL := pgtest.CreateShop(t, c)
	var log bytes.Buffer
	r, err := postgres.NewReader([]postgres.Database{{Target: ops.Target{Database: "orders"}, URL: ops.Secret(databaseURL)}}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	diagnoser := New(r, slog.New(slog.NewTextHandler(&log, nil)))
	ana := ops.PersonID{Team: "T1", User: "U0ANA"}
	read := func(host string, port uint16, here bool) string {
		return formatDiagnosis(diagnoser.DiagnoseAddressNetwork(t.Context(), ana, TypedAddress{Host: host, Port: port}, here))
	}
	port := uint16(c.Port) // the port of a configured database
	if got := read("127.0.0.1", port, false); got != "Address OK, DNS OK, TCP OK, TLS OK" {
		t.Errorf("diagnosis = %s, want all network steps OK", got)
	}
	if !strings.Contains(log.String(), "user=U0ANA host=127.0.0.1") {
		t.Errorf("log = %s, want the user and the host", log.String())
	}
	free := netip.MustParseAddrPort(clustertest.UnusedAddress(t)).Port()
	if got := read("127.0.0.1", free, false); !strings.Contains(got, fmt.Sprintf("dbbot does not check port %d", free)) {
		t.Errorf("diagnosis = %s, want the port refused", got)
	}
	if got := read("127.0.0.1", free, true); !strings.Contains(got, "nothing listens") {
		t.Errorf("diagnosis for an operator = %s, want that nothing listens", got)
	}
	// This forbidden address leads to the test's own server. Even if the guard fails, the test connects to nobody else.
	if got := read("0.0.0.0", port, true); !strings.Contains(got, "does not check") ||
		!strings.HasPrefix(got, "Address OK, DNS critical") {
		t.Errorf("diagnosis = %s, want the address refused at DNS", got)
	}
}

// A name is forbidden if one of its addresses is.
func TestMetadataAndLinkLocalAddressesAreForbidden(t *testing.T) {
	for address, want := range map[string]bool{
		"169.254.169.254": true, "::ffff:169.254.169.254": true, "fd00:ec2::254": true, "fe80::1": true, "0.0.0.0": true, "224.0.0.1": true, "169.254.1.1": true,
		"fe80::1%eth0": true, "not an address": true, "10.0.0.1": false, "2001:db8::1": false, "127.0.0.1": false,
	} {
		if isForbiddenAddress(address) != want {
			t.Errorf("isForbiddenAddress(%s) = %v, want %v", address, !want, want)
		}
	}
}
