package coordination

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
)

// newTokenCipher returns a cipher whose key is a hash of the token. Redis never sees the token (see redisKey). So nobody who reads Redis
// learns the value, and nobody who writes there can put words into an answer. A token is random and has no other use, so its hash is a good
// key.
func newTokenCipher(token string) cipher.AEAD {
	key := sha256.Sum256([]byte("dbbot kept value " + token))
	block, err := aes.NewCipher(key[:])
	if err != nil {
		panic(err) // cannot happen, because 32 bytes are a valid key
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic(err) // cannot happen with AES
	}
	return aead
}

func encryptValue(token string, value []byte) []byte {
	return newTokenCipher(token).Seal(nil, nil, value, nil)
}

func decryptValue(token string, sealed []byte) (value []byte, ok bool) {
	value, err := newTokenCipher(token).Open(nil, nil, sealed, nil)
	return value, err == nil
}
