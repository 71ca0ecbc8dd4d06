package secrets

import (
	"encoding/base64"
	"encoding/json"
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// possiblyPublicKey matches a publishable key of Supabase, Stripe or Clerk, or a JSON Web Token.
var possiblyPublicKey = lazyregexp.New(`sb_publishable_[\w-]+|\bpk_(?:live|test)_[A-Za-z0-9]{16,}\b|eyJ[\w-]+\.[\w-]+\.[\w-]+`)

// RemovePublicKeys removes the keys that every visitor's browser gets: publishable keys, and Supabase's tokens for the role anon.
func RemovePublicKeys(text string) string {
	return possiblyPublicKey.ReplaceAllStringFunc(text, func(key string) string {
		if isToken := strings.HasPrefix(key, "eyJ"); isToken && !isTokenOfAnon(key) {
			return key
		}
		return ""
	})
}

func isTokenOfAnon(token string) bool {
	var claims struct{ Iss, Role string }
	payload, err := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
	return err == nil && json.Unmarshal(payload, &claims) == nil && claims.Iss == "supabase" && claims.Role == "anon"
}
