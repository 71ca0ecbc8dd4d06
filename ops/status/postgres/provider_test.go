package postgres

import (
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
		"postgres://db.example.com/x?sslmode=verify-ca":            NameNotVerified,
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
}
