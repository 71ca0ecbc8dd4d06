package secrets

import (
	"strings"
	"testing"
)

func TestNamesOfSecretsAreHiddenAndSimilarNamesAreNot(t *testing.T) {
	secrets := "User.password User.passwordHash users.encrypted_password Account.refresh_token Account.id_token " +
		"Session.sessionToken VerificationToken.token User.twoFactorSecret team.APIKey team.stripe_api_key api_keys.key " +
		"ApiKey.hashedKey users.backup_codes Webhook.signingKey users.PASSWD secrets.value"
	others := "Account.token_type settings.key settings.value orders.idempotency_key usage.api_key_id users.secretary " +
		"User.passport ApiKey.name products.code posts.tokenizer users.public_key stores.shipping"

	for want, names := range map[bool]string{true: secrets, false: others} {
		for name := range strings.FieldsSeq(names) {
			table, column, _ := strings.Cut(name, ".")
			if got := IsNameOfSecretColumn(table, column); got != want {
				t.Errorf("%s looks secret = %v, want %v", name, got, want)
			}
		}
	}
}
