package secrets

import (
	"encoding/base64"
	"encoding/json"
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

const publishablePrefix = "sb_publishable_"

// supabaseKey matches a publishable key, or a JSON Web Token.
var supabaseKey = lazyregexp.New(publishablePrefix + `[\w-]+|eyJ[\w-]+\.[\w-]+\.[\w-]+`)

// RemovePublicKeys removes the keys of Supabase that every visitor's browser gets: publishable keys, and tokens for the role anon.
func RemovePublicKeys(text string) string {
	return supabaseKey.ReplaceAllStringFunc(text, func(key string) string {
		if strings.HasPrefix(key, publishablePrefix) || isTokenOfAnon(key) {
			return ""
		}
		return key
	})
}

func isTokenOfAnon(token string) bool {
	var claims struct{ Iss, Role string }
	payload, err := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
	return err == nil && json.Unmarshal(payload, &claims) == nil && claims.Iss == "supabase" && claims.Role == "anon"
}
