package script

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/text/secrets"
)

// namesByHidingPlaces lists names by the places that hide their values. With one place less, a secret would appear. With one
// more, a query could lose a column, or approvers would not see a value.
var namesByHidingPlaces = map[string]string{
	"text, SQL, column": `
		password PASSWORD password_hash userPassword mypassword passwd PASSWD passwd_hash userPasswd mypasswd pwd PWD
		pwd_hash userPwd passphrase PASSPHRASE passphrase_hash userPassphrase mypassphrase secret SECRET secret_hash
		userSecret mysecret token TOKEN token_hash userToken api_key API_KEY api_key_hash userApiKey apikey APIKEY
		apikey_hash userApikey myapikey access_key ACCESS_KEY access_key_hash userAccessKey accesstoken userAccesstoken
		authtoken userAuthtoken sessiontoken userSessiontoken mytoken myaccesstoken myauthtoken mysessiontoken idtoken
		userIdtoken myidtoken`,
	"text, column": `
		secrets SECRETS secrets_hash userSecrets mysecrets tokens TOKENS tokens_hash userTokens api_keys API_KEYS
		api_keys_hash userApiKeys apikeys APIKEYS apikeys_hash userApikeys myapikeys access_keys ACCESS_KEYS
		access_keys_hash userAccessKeys refreshtokens userRefreshtokens`,
	"SQL, column": `
		private_key userPrivateKey credential userCredential mycredential credentials userCredentials mycredentials`,
	"text, SQL": `
		mypwd myapi_key myaccess_key accesskey ACCESSKEY accesskey_hash userAccesskey myaccesskey`,
	"column": `
		pass PASS pass_hash userPass private_keys userPrivateKeys pin userPin salt userSalt otp userOtp totp userTotp
		jwt userJwt signing_key userSigningKey encryption_key userEncryptionKey license_key userLicenseKey ssh_keys
		userSshKeys auth_key userAuthKey webhook_key userWebhookKey master_key userMasterKey hashed_key userHashedKey
		service_role_key userServiceRoleKey recovery_codes userRecoveryCodes backup_code userBackupCode reset_code
		userResetCode verification_code userVerificationCode auth_code userAuthCode key_hash userKeyHash`,
	"text": `
		password_type passwd_type pwd_type passphrase_type secret_type secrets_type secretary SECRETARY secretary_hash
		secretary_type userSecretary mysecretary token_type tokens_type mytokens tokenizer TOKENIZER tokenizer_hash
		tokenizer_type userTokenizer mytokenizer ticket TICKET ticket_hash ticket_type userTicket myticket signature
		SIGNATURE signature_hash signature_type userSignature mysignature api_key_type apikey_type api_keys_type
		myapi_keys apikeys_type access_key_type accesskey_type access_keys_type myaccess_keys myrefreshtokens`,
	"SQL": `
		myprivate_key privatekey userPrivatekey myprivatekey`,
	"": `
		passw PASSW passw_hash passw_type userPassw mypassw pass_type mypass passport PASSPORT passport_hash
		passport_type userPassport mypassport passenger PASSENGER passenger_hash passenger_type userPassenger
		mypassenger bypass BYPASS bypass_hash bypass_type userBypass mybypass myprivate_keys mypin pins userPins mypins
		mysalt myotp mytotp myjwt mysigning_key myencryption_key mylicense_key myssh_keys myauth_key mywebhook_key
		mymaster_key myhashed_key myservice_role_key public_key userPublicKey mypublic_key idempotency_key
		userIdempotencyKey myidempotency_key myrecovery_codes mybackup_code myreset_code myverification_code myauth_code
		zip_code userZipCode myzip_code mykey_hash key userKey mykey value userValue myvalue hash userHash myhash code
		userCode mycode digest userDigest mydigest name userName myname shipping userShipping myshipping`,
}

func TestEachNameIsSecretInExactlyItsPlaces(t *testing.T) {
	t.Parallel()
	for places, names := range namesByHidingPlaces {
		for name := range strings.FieldsSeq(names) {
			expectHidden(t, ops.Redact, name, strings.Contains(places, "text"),
				"%s=hunter2", `{"%s": "hunter2"}`, "https://example.com/?%s=hunter2&page=1")
			expectHidden(t, Redact, name, strings.Contains(places, "SQL"),
				"UPDATE t SET %s = 'hunter2'", `INSERT INTO t (a, "%s") VALUES (1, 'hunter2')`, "SELECT 'host=a %s=hunter2'")

			want := strings.Contains(places, "column")
			if got := secrets.IsNameOfSecretColumn("t", name); got != want {
				t.Errorf("the column %s is hidden = %t, want %t", name, got, want)
			}
		}
	}
}

func expectHidden(t *testing.T, redact func(string) string, name string, wantHidden bool, formats ...string) {
	t.Helper()
	for _, format := range formats {
		got := redact(fmt.Sprintf(format, name))
		if isHidden := !strings.Contains(got, "hunter2"); isHidden != wantHidden {
			t.Errorf("got %s, want the value hidden = %t", got, wantHidden)
		}
	}
}

func TestSecretsBelowOrdinaryNamesAreHiddenInText(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"private_key", "credentials"} {
		expectHidden(t, ops.Redact, name, true, "%s:\n  passphrase: hunter2", "%s: password = hunter2", "%s: Bearer hunter2")
	}
}
