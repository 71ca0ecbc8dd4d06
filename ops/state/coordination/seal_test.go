package coordination

import (
	"context"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// Nobody can read a stored value in Redis, even if they know the names of the keys.
func TestValuesAreEncryptedInRedis(t *testing.T) {
	first := openCoordinator(t, startMiniredis(t))
	first.StoreValue(t.Context(), "token", []byte("SELECT * FROM orders"))
	dump, err := clientOf(first).Get(t.Context(), redisKey("kept", "token")).Result()
	if err != nil || strings.Contains(dump, "orders") || strings.Contains(dump, "SELECT") {
		t.Errorf("Redis holds %q, %v; want ciphertext", dump, err)
	}
}

// LoadValue ignores values that somebody else wrote, or copied from another token.
func TestCoordinatorIgnoresForgedValuesInRedis(t *testing.T) {
	url := startMiniredis(t)
	first, second := openCoordinator(t, url), openCoordinator(t, url)
	ctx := context.Background()
	first.StoreValue(ctx, "mine", []byte("status orders"))
	sealed, err := clientOf(first).Get(ctx, redisKey("kept", "mine")).Result()
	if err != nil {
		t.Fatal(err)
	}
	for _, forged := range []string{"status payroll", "", sealed, sealed[:len(sealed)-1]} {
		if err := clientOf(first).Set(ctx, redisKey("kept", "theirs"), forged, valueTTL).Err(); err != nil {
			t.Fatal(err)
		}
		if value, found := second.LoadValue(ctx, "theirs"); found {
			t.Errorf("forged value %q was loaded as %q, want it ignored", forged, value)
		}
	}
	if value, found := second.LoadValue(ctx, "mine"); !found || string(value) != "status orders" {
		t.Errorf("LoadValue = %q, %v; want the genuine value", value, found)
	}
}

func TestEncryptedValueDecryptsOnlyWithItsToken(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		token, value := rapid.String().Draw(rt, "token"), rapid.SliceOf(rapid.Byte()).Draw(rt, "value")
		if got, ok := decryptValue(token, encryptValue(token, value)); !ok || string(got) != string(value) {
			rt.Fatalf("decrypted %q, %v; want %q", got, ok, value)
		}
		if _, ok := decryptValue(token+"x", encryptValue(token, value)); ok {
			rt.Fatal("another token decrypts the value, want a failure")
		}
	})
}
