package secrets

import (
	"slices"
	"strings"
	"testing"
)

// parseTestColumns takes a name with ! for a secret, and with # for a number. Names of times end with @.
func parseTestColumns(text string) (columns []Column, secret []string) {
	for word := range strings.FieldsSeq(text) {
		name := strings.Trim(word, "!#@")
		columns = append(columns, Column{
			Name:     name,
			IsText:   !strings.ContainsAny(word, "#@"),
			IsNumber: strings.Contains(word, "#"),
		})
		if strings.Contains(word, "!") {
			secret = append(secret, name)
		}
	}
	return columns, secret
}

func TestValuesThatSignInAreSecretAndTheirNeighboursAreNot(t *testing.T) {
	tables := map[string][]string{
		"Better Auth": {
			"verification: id !identifier !value expiresAt@",
			"shop_verifications: id !identifier !value expires_at@",
			"verification_old: id !identifier !value expires_at@",
			"session: id !token ipAddress userAgent userId expiresAt@",
			"account: id accountId providerId !accessToken !refreshToken !idToken scope !password",
			"twoFactor: id !secret !backupCodes userId",
			"deviceCode: id !deviceCode !userCode userId status expiresAt@",
			"ssoProvider: id issuer !oidcConfig !samlConfig domain",
			"jwks: id publicKey !privateKey",
			"apikey: id name prefix !key expiresAt@",
			"oauthAccessToken: id !accessToken clientId accessTokenExpiresAt@",
			"rateLimit: id key count#",
		},
		"Auth.js": {
			"Session: id !sessionToken userId expires@",
			"VerificationToken: identifier !token expires@",
			"verification_requests: id# identifier !token expires@",
			"Account: id provider !refresh_token !access_token token_type !id_token expires_at#",
		},
		"Lucia": {
			"user_session: !id user_id expires_at@",
			"auth_session: !id user_id active_expires# idle_expires#",
			"Session: !id userId !githubAccessToken expiresAt@",
			"session: id !secret_hash created_at@",
			"user_key: id user_id !hashed_password",
			"password_reset_token: !id user_id expires#",
			"password_reset_session: !id user_id email !code expires_at@",
			"email_verification_request: id user_id email !code expires_at@",
			"email_verification_code: id# !code# user_id expires_at@",
		},
		"Django": {
			"django_session: !session_key !session_data expire_date@",
			"auth_user: id# !password username email",
			"authtoken_token: !key user_id#",
			"account_emailconfirmation: id# !key created@",
			"mfa_authenticator: id# type !data",
			"shop_cart: id# !session_key",
		},
		"Devise": {
			"users: id email !encrypted_password !reset_password_token !confirmation_token !unlock_token " +
				"unconfirmed_email current_sign_in_ip sign_in_count#",
			"sessions: id# !session_id data",
		},
		"Payload": {
			"users: id# email !reset_password_token !salt !hash !_verificationtoken !api_key !api_key_index",
			"_users_v: id# version_email !version_salt !version_hash !version__verificationtoken content_hash",
			"media: id# filename hash",
		},
		"own code": {
			"invitations: id !invitetoken tokenizer",
			"users: id !login_code !otp# otp_attempts# pin_code# tokensUsed#",
			"magic_links: !id email expires_at@",
			"session: !sid !sess expire@",
			"sessions: !id payload last_activity#",
		},
		"no sign-in": {
			"sessions: id title speaker starts_at@",
			"checkout_sessions: id user_id expires_at@",
			"order_confirmations: id code",
			"identity_verifications: id status provider expires_at@",
			"presets: id key value expires_at@",
			"coupons: id code value# expires_at@",
			"devices: id device_code",
			"page_views: id session_id",
		},
	}

	for library, definitions := range tables {
		for _, definition := range definitions {
			table, text, _ := strings.Cut(definition, ":")
			t.Run(library+"/"+table, func(t *testing.T) {
				columns, want := parseTestColumns(text)
				if got := ListSecretColumns(table, columns); !slices.Equal(got, want) {
					t.Errorf("secret columns = %q, want %q", got, want)
				}
			})
		}
	}
}
