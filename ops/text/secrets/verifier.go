package secrets

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
)

// SCRAMIterations is PostgreSQL's own default for verifiers.
const SCRAMIterations = 4096

// SCRAMVerifier returns what PostgreSQL stores instead of a password (SCRAM-SHA-256, RFC 5803). CREATE ROLE accepts it, and nobody can
// compute the password from it.
func SCRAMVerifier(password string, salt []byte, iterations int) string {
	salted, err := pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size)
	if err != nil {
		panic(err) // only if FIPS mode refuses the key as too short
	}
	sign := func(text string) []byte {
		mac := hmac.New(sha256.New, salted)
		mac.Write([]byte(text))
		return mac.Sum(nil)
	}
	storedKey, encode := sha256.Sum256(sign("Client Key")), base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", iterations, encode(salt), encode(storedKey[:]), encode(sign("Server Key")))
}
