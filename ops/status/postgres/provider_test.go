package postgres

import (
	"crypto/x509"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestEncryptionIsDerivedFromSSLModeAndHost(t *testing.T) {
	for url, want := range map[string]Encryption{
		"postgres://db.example.com/x?sslmode=disable":              NotEncrypted,
		"postgres://a.example.com,b.example.com/x?sslmode=disable": NotEncrypted,
		"postgres://db.example.com/x":                              MaybeEncrypted,
		"postgres://db.example.com/x?sslmode=allow":                MaybeEncrypted,
		"postgres://db.example.com/x?sslmode=require":              NotVerified,
		"postgres://db.example.com/x?sslmode=verify-ca":            FullyVerified,
		"postgres://db.example.com/x?sslmode=verify-full":          FullyVerified,
		"postgres://127.0.0.1/x":                                   SameMachine,
		"postgres:///x?host=/var/run/postgresql":                   SameMachine,
	} {
		config, err := pgconn.ParseConfig(url)
		if err != nil {
			t.Fatal(err)
		}
		if got := encryptionOf(config); got != want {
			t.Errorf("%s: encryption = %s, want %s", url, got, want)
		}
	}

	// Only with a root certificate of its own does the driver skip the name.
	config, err := pgconn.ParseConfig("postgres://db.example.com/x?sslmode=verify-ca")
	if err != nil {
		t.Fatal(err)
	}
	config.TLSConfig.RootCAs = x509.NewCertPool()
	if got := encryptionOf(config); got != NameNotVerified {
		t.Errorf("verify-ca with sslrootcert: encryption = %s, want %s", got, NameNotVerified)
	}
}
