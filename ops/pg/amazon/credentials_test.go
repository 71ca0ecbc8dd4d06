package amazon

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

// setProfiles replaces the profile files of this process and removes all other credentials.
func setProfiles(t *testing.T, config, keys string) {
	t.Helper()
	home := t.TempDir()
	for name, text := range map[string]string{"config": config, "credentials": keys} {
		if err := os.MkdirAll(filepath.Join(home, ".aws"), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(home, ".aws", name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("HOME", home)
	for _, name := range []string{
		"AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY", "AWS_SESSION_TOKEN", "AWS_PROFILE", "AWS_REGION", "AWS_DEFAULT_REGION",
		"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI",
	} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_DEFAULT_PROFILE", "")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")

	// No request of the library may leave this machine.
	guard := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("got a request for %s, want none", r.URL)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(guard.Close)
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", guard.URL)
	t.Setenv("AWS_ENDPOINT_URL", guard.URL)
}

// startSTS starts a server that issues credentials for roles. trusted maps each role to the access key that may assume it.
func startSTS(t *testing.T, trusted map[string]string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		role := r.FormValue("RoleArn")
		if key := trusted[role]; key == "" || !strings.Contains(r.Header.Get("Authorization"), "Credential="+key+"/") {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprintf(w, `<ErrorResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><Error><Code>AccessDenied</Code><Message>not authorized to perform sts:AssumeRole</Message></Error></ErrorResponse>`)
			return
		}
		fmt.Fprintf(w, `<AssumeRoleResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleResult><Credentials><AccessKeyId>of-%s</AccessKeyId>`+
			`<SecretAccessKey>hunter2</SecretAccessKey><SessionToken>token</SessionToken><Expiration>2099-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>`, role)
	}))
	t.Cleanup(server.Close)
	t.Setenv("AWS_ENDPOINT_URL_STS", server.URL)
}

func checkError(t *testing.T, err error, message, hint string) {
	t.Helper()
	explained, ok := errors.AsType[*ops.Error](err)
	if !ok || !strings.Contains(explained.Message, message) || !strings.Contains(explained.Hint, hint) ||
		strings.Contains(explained.MessageWithHint(), "hunter2") {
		t.Errorf("want %q and %q, got %#v", message, hint, err)
	}
}

// testProfiles has each way in which a profile can get credentials, and each mistake.
const testProfiles = `
[default]
region = eu-central-1
[profile backups]
role_arn = writer
source_profile = people
external_id = 7
[profile further]
role_arn = second
source_profile = backups
[profile itself]
role_arn = own
source_profile = itself
aws_access_key_id = itself
aws_secret_access_key = hunter2
[profile strangers]
role_arn = writer
source_profile = default
[profile code]
role_arn = writer
source_profile = people
mfa_serial = arn
[profile nobody]
role_arn = writer
[profile a]
role_arn = writer
source_profile = b
[profile b]
role_arn = writer
source_profile = a
[profile lost]
role_arn = writer
source_profile = none
[profile machine]
role_arn = writer
credential_source = Ec2InstanceMetadata
[profile sso]
sso_session = company
sso_account_id = 1
sso_role_name = writer
[sso-session company]
sso_region = eu-central-1
sso_start_url = https://company.example
[profile throughsso]
role_arn = writer
source_profile = sso
[profile empty]
region = eu-central-1
[profile throughempty]
role_arn = writer
source_profile = empty
[profile throughstrangers]
role_arn = second
source_profile = strangers
[profile process]
credential_process = echo '{"Version": 1, "AccessKeyId": "process", "SecretAccessKey": "hunter2"}'
[profile failing]
credential_process = false
`

func TestAWSProfilesGiveCredentialsOrExplainedErrors(t *testing.T) {
	const keys = "[default]\naws_access_key_id = usual\naws_secret_access_key = hunter2\n[people]\naws_access_key_id = people\naws_secret_access_key = hunter2\n"
	for name, tt := range map[string]struct{ key, message, hint string }{
		"":                 {key: "usual"},
		"people":           {key: "people"},
		"backups":          {key: "of-writer"},
		"further":          {key: "of-second"},
		"itself":           {key: "of-own"},
		"strangers":        {message: "to perform sts:AssumeRole (AccessDenied).", hint: "get-caller-identity"},
		"code":             {message: "The AWS profile code cannot be used.", hint: "--profile code"},
		"nobody":           {message: "has a role but no source of credentials", hint: "source_profile"},
		"a":                {message: "The AWS profile a cannot be used.", hint: "--profile a"},
		"lost":             {message: "There is no AWS profile none", hint: "source_profile"},
		"machine":          {message: "The AWS profile machine cannot be used.", hint: "--profile machine"},
		"process":          {key: "process"},
		"failing":          {message: "The AWS profile failing cannot be used.", hint: "--profile failing"},
		"throughempty":     {message: "The AWS profile throughempty cannot be used.", hint: "--profile throughempty"},
		"throughstrangers": {message: "to perform sts:AssumeRole (AccessDenied).", hint: "get-caller-identity"},
		"unheard":          {message: "There is no AWS profile unheard", hint: "AWS_PROFILE"},
		"sso":              {message: "The SSO login of the AWS profile sso has expired", hint: "aws sso login --profile sso"},
		"throughsso":       {message: "The SSO login of the AWS profile sso has expired", hint: "aws sso login --profile sso"},
	} {
		t.Run(name, func(t *testing.T) {
			setProfiles(t, testProfiles, keys)
			startSTS(t, map[string]string{"writer": "people", "second": "of-writer", "own": "itself"})
			provider := &credentialProvider{variables: ops.Variables{"AWS_PROFILE": ops.Secret(name)}}
			got, err := provider.Retrieve()
			if tt.key == "" {
				checkError(t, err, tt.message, tt.hint)
				return
			}
			if err != nil || got.AccessKeyID != tt.key || provider.IsExpired() {
				t.Errorf("key = %s, %v, expired = %v, want the valid key %s",
					got.AccessKeyID, err, provider.IsExpired(), tt.key)
			}
		})
	}
}

// The environment takes precedence over files. If only half of the credentials is set, dbbot reports it and does not use others.
func TestAWSEnvironmentCredentialsOverrideProfileFiles(t *testing.T) {
	setProfiles(t, "", "[default]\naws_access_key_id = usual\naws_secret_access_key = hunter2\n")
	provider := &credentialProvider{variables: ops.Variables{"AWS_ACCESS_KEY_ID": "mine"}}
	_, err := provider.Retrieve()
	checkError(t, err, "Only one of the two", "AWS_SECRET_ACCESS_KEY")
	provider.variables["AWS_SECRET_ACCESS_KEY"] = "hunter2"
	if got, err := provider.Retrieve(); err != nil || got.AccessKeyID != "mine" {
		t.Errorf("key = %s, %v, want mine", got.AccessKeyID, err)
	}
	setProfiles(t, "", "")
	if got, err := (&credentialProvider{}).Retrieve(); err != nil || !got.SignerType.IsAnonymous() {
		t.Errorf("signer = %v, %v, want anonymous", got.SignerType, err)
	}
}

// startRoleServer answers like the metadata service of a machine, of a container, and like STS for a web identity.
func startRoleServer(t *testing.T) (address string) {
	t.Helper()
	const keys = `{"Code": "Success", "AccessKeyId": "%s", "SecretAccessKey": "hunter2", "Token": "token", ` +
		`"Expiration": "2099-01-01T00:00:00Z"}`
	const roles = "/latest/meta-data/iam/security-credentials/"
	answers := map[string]string{
		"/latest/api/token": "token",
		roles:               "shop",
		roles + "shop":      fmt.Sprintf(keys, "machine"),
		"/container":        fmt.Sprintf(keys, "container"),
		"/": `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>web</AccessKeyId>` +
			`<SecretAccessKey>hunter2</SecretAccessKey><SessionToken>token</SessionToken>` +
			`<Expiration>2099-01-01T00:00:00Z</Expiration></Credentials>` +
			`</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "300")
		if answers[r.URL.Path] == "" {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, answers[r.URL.Path])
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestAWSMachineAndContainerRolesAreUsedUnlessProfileHasKeys(t *testing.T) {
	address, tokenFile := startRoleServer(t), filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(tokenFile, []byte("token"), 0o600); err != nil {
		t.Fatal(err)
	}
	webIdentity := map[string]string{
		"AWS_WEB_IDENTITY_TOKEN_FILE": tokenFile, "AWS_ROLE_ARN": "writer", "AWS_ENDPOINT_URL_STS": address,
	}

	for name, tt := range map[string]struct {
		variables     map[string]string
		keys, wantKey string
		wantMessage   string
	}{
		"machine": {
			variables: map[string]string{"AWS_EC2_METADATA_SERVICE_ENDPOINT": address, "AWS_EC2_METADATA_DISABLED": ""},
			wantKey:   "machine",
		},
		"container": {
			variables: map[string]string{"AWS_CONTAINER_CREDENTIALS_FULL_URI": address + "/container"},
			wantKey:   "container",
		},
		"container without a role": {
			variables:   map[string]string{"AWS_CONTAINER_CREDENTIALS_FULL_URI": address + "/none"},
			wantMessage: "The role that AWS_CONTAINER_CREDENTIALS_FULL_URI names cannot be used.",
		},
		"web identity": {variables: webIdentity, wantKey: "web"},
		"web identity and a profile": {
			variables: webIdentity, wantKey: "usual",
			keys: "[default]\naws_access_key_id = usual\naws_secret_access_key = hunter2\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			setProfiles(t, "[default]\nregion = eu-central-1\n", tt.keys)
			for variable, value := range tt.variables {
				t.Setenv(variable, value)
			}

			provider := &credentialProvider{}
			got, err := provider.Retrieve()
			if tt.wantMessage != "" {
				checkError(t, err, tt.wantMessage, "Check the role")
				return
			}
			if err != nil || got.AccessKeyID != tt.wantKey || provider.isTemporary != (tt.keys == "") {
				t.Errorf("key = %s, %v, temporary = %t, want %s", got.AccessKeyID, err, provider.isTemporary, tt.wantKey)
			}
		})
	}
}
