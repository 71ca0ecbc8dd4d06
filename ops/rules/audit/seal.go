package audit

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// minKeyBytes is the length of the hash. A shorter key would be the weakest part of the chain.
const minKeyBytes = 32

// minDistinctBytes rejects keys that somebody typed only to fill the field. A random key of 32 bytes, also in hex, has fewer distinct
// characters at most once in many billions of cases.
const minDistinctBytes = 8

// Key seals the entries of the chain and signs checkpoints. It must be stored outside the database, so that nobody who can write there can
// make a valid chain. The secrets are inside two functions, so that printing a Key does not reveal them.
type Key struct {
	computeMAC func(canonical []byte) []byte
	signingKey func() ed25519.PrivateKey
}

// NewKey derives a key from a secret text of at least 32 bytes, for example the output of `openssl rand -hex 32`. The error is an
// *ops.Error and does not contain the text.
func NewKey(secret ops.Secret) (Key, error) {
	text := strings.TrimSpace(secret.Reveal())
	distinctBytes := ops.SortedUnique([]byte(text))
	if len(text) < minKeyBytes || len(distinctBytes) < minDistinctBytes {
		return Key{}, &ops.Error{
			Message: fmt.Sprintf("The audit key is too weak. It needs at least %d random bytes.", minKeyBytes),
			Hint:    "Create one with `openssl rand -hex 32`. Store it safely outside the database, because later checks need it.",
		}
	}
	chainKey, signingSeed := deriveKey(text, "chain"), deriveKey(text, "checkpoint")
	return Key{
		computeMAC: func(canonical []byte) []byte {
			h := hmac.New(sha256.New, chainKey)
			h.Write(canonical)
			return h.Sum(nil)
		},
		signingKey: func() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(signingSeed) },
	}, nil
}

// IsSet returns false for the zero Key, which cannot seal anything.
func (k Key) IsSet() bool { return k.computeMAC != nil }

// Format prints *** for every verb.
func (k Key) Format(f fmt.State, _ rune) { fmt.Fprint(f, "***") }

// PublicKey returns the public key in base64. With it, everybody can verify checkpoints, but nobody can make one.
func (k Key) PublicKey() string {
	return base64.StdEncoding.EncodeToString(k.signingKey().Public().(ed25519.PublicKey))
}

// deriveKey derives an independent key for each purpose.
func deriveKey(secret, purpose string) []byte {
	key, err := hkdf.Key(sha256.New, []byte(secret), nil, hashDomain+" "+purpose, sha256.Size)
	if err != nil {
		panic(err) // impossible: this length is always allowed
	}
	return key
}

// hashDomain makes sure that no other data can have the same hash. It names the format: if the fields of Entry change, the format needs
// another name.
const hashDomain = "dbbot-audit-v1"

// Maximum lengths in characters. An escaped character counts more than once (see ops.Printable).
const (
	maxWordLength     = 200 // for an id, a path or the name of a database
	maxSentenceLength = 500
	// maxRequestDetailLength has room for the names of a request's tables or migrations. See also maxLineBytes.
	maxRequestDetailLength = 60_000
)

// GenesisHash is the PrevHash of the first entry.
func GenesisHash() []byte { return make([]byte, sha256.Size) }

// Seal normalizes an entry and connects it to the chain. prevHash is the hash of the previous entry, or nil for the first one. The caller
// sets a unique Seq and the time, and must store the result byte for byte. Seal panics with a zero Key, because nobody could verify the
// entry.
func Seal(e Entry, prevHash []byte, key Key) Entry {
	e = normalizeEntry(e)
	e.PrevHash = bytes.Clone(prevHash)
	if len(prevHash) == 0 {
		e.PrevHash = GenesisHash()
	}
	e.Hash = key.computeMAC(e.canonicalBytes())
	return e
}

// HasSealed reports whether the hash of an entry fits its fields. It does not check the entry's place in the chain.
func (k Key) HasSealed(e Entry) bool { return hmac.Equal(e.Hash, k.computeMAC(e.canonicalBytes())) }

// normalizeEntry changes an entry so that PostgreSQL and JSON return exactly what was stored: times in microseconds, and texts of limited
// length with printable characters only. It redacts again what people or servers wrote.
func normalizeEntry(e Entry) Entry {
	e.At = e.At.Truncate(time.Microsecond).UTC()
	for _, text := range e.wordFields() {
		*text = ops.Printable(*text, maxWordLength)
	}
	for _, text := range e.sentenceFields() {
		limit := maxSentenceLength
		if text == &e.Detail && e.RequestID != 0 {
			limit = maxRequestDetailLength
		}
		*text = ops.Printable(ops.Redact(strings.TrimSpace(*text)), limit)
	}
	return e
}

// canonicalBytes returns the bytes that are hashed: every field but the hash, in a fixed order. Numbers have eight bytes, and each text
// follows its length, so that two different entries never have the same bytes.
func (e *Entry) canonicalBytes() []byte {
	data := appendText(make([]byte, 0, 1024), hashDomain)
	for _, n := range []int64{e.Seq, e.At.UnixMicro(), e.RequestID, e.WorkerID} {
		data = appendNumber(data, n)
	}
	for _, s := range e.textFields() {
		data = appendText(data, *s)
	}
	return appendText(data, string(e.PrevHash))
}

// textFields returns all fields with text, in the order in which they are hashed.
func (e *Entry) textFields() []*string { return append(e.wordFields(), e.sentenceFields()...) }

// wordFields returns names and ids.
func (e *Entry) wordFields() []*string {
	return []*string{
		&e.Team, &e.User, &e.Event, &e.FromState, &e.ToState, &e.Command, &e.Risk,
		&e.Database, &e.Environment, &e.System, &e.Catalog, &e.Digest,
		&e.Channel, &e.Message, &e.IdempotencyKey, &e.PolicyDigest, &e.Version,
	}
}

// sentenceFields returns what people or servers wrote.
func (e *Entry) sentenceFields() []*string { return []*string{&e.Name, &e.Outcome, &e.Detail} }

func appendNumber(data []byte, n int64) []byte { return binary.BigEndian.AppendUint64(data, uint64(n)) }

func appendText(data []byte, s string) []byte { return append(appendNumber(data, int64(len(s))), s...) }
