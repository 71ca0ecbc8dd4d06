// Package amazon finds dbbot's credentials for Amazon in the same way as Amazon's own tools. It signs requests to Amazon's services and
// creates the tokens for logins to databases. It looks for credentials only when it has to sign something. Start with
// credentials.go.
package amazon

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/logging"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/dbbot/dbbot/ops"
)

// KeyVariables names the variables with an access key, for advice.
const KeyVariables = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"

const (
	requestTimeout  = 30 * time.Second
	roleSessionTTL  = time.Hour // Amazon's default; its library would ask for 15 minutes
	maxReasonLength = 300       // of Amazon's error message, in characters
)

// NewCredentials returns credentials that are found at the first signature and renewed when they expire. If there are none, they are
// anonymous.
func NewCredentials(variables ops.Variables) *credentials.Credentials {
	return credentials.New(&credentialProvider{variables: variables})
}

// credentialProvider searches the environment, then the profiles in files, then the machine's own role, like Amazon's tools. It uses the
// first source that is configured. If that source fails, it returns an error instead of trying the next one.
type credentialProvider struct {
	credentials.Expiry
	variables   ops.Variables
	isFound     bool
	isTemporary bool // the credentials expire
}

func (c *credentialProvider) IsExpired() bool {
	return !c.isFound || c.isTemporary && c.Expiry.IsExpired()
}

// Retrieve is the older form of RetrieveWithCredContext, which the interface requires.
func (c *credentialProvider) Retrieve() (credentials.Value, error) {
	return c.RetrieveWithCredContext(&credentials.CredContext{})
}

// RetrieveWithCredContext finds credentials. The result is anonymous if none are configured.
func (c *credentialProvider) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	value, err := c.findCredentials()
	if err != nil {
		return value, err
	}
	c.isFound, c.isTemporary = true, !value.Expiration.IsZero()
	if c.isTemporary {
		c.SetExpiration(value.Expiration, credentials.DefaultExpiryWindow)
	}
	return value, nil
}

func (c *credentialProvider) findCredentials() (credentials.Value, error) {
	key := c.variables.Get("AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY")
	secret := c.variables.Get("AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY")
	if (key == "") != (secret == "") {
		return credentials.Value{}, &ops.Error{
			Message: "Only one of the two AWS credentials is set.",
			Hint:    "Set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither.",
		}
	}
	if key != "" {
		return credentials.Value{
			AccessKeyID: key, SecretAccessKey: secret, SessionToken: c.variables.Get("AWS_SESSION_TOKEN"),
			SignerType: credentials.SignatureV4,
		}, nil
	}
	return fetchProfileCredentials(c.variables.Get("AWS_PROFILE", "AWS_DEFAULT_PROFILE"))
}

// fetchMachineCredentials returns the credentials of the machine's or container's role, or anonymous credentials if there is
// no role.
func fetchMachineCredentials() (credentials.Value, error) {
	value, err := fetchWithLibrary()
	switch {
	case err != nil && findRoleVariable() != "":
		return value, newLoginError("The role that "+findRoleVariable()+" names cannot be used",
			"Check the role, and if this container may assume it.", err)
	case err != nil:
		return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
	}
	return value, nil
}

// findRoleVariable returns the variable with which a platform gives a container its role, or an empty string.
func findRoleVariable() string {
	for _, name := range []string{
		"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI",
	} {
		if os.Getenv(name) != "" {
			return name
		}
	}
	return ""
}

// fetchWithLibrary lets Amazon's library find credentials, assume roles and renew SSO logins.
func fetchWithLibrary(options ...func(*config.LoadOptions) error) (credentials.Value, error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()

	configFile, credentialsFile := profileFiles()
	session := cmp.Or(os.Getenv("AWS_ROLE_SESSION_NAME"), "dbbot")
	loaded, err := config.LoadDefaultConfig(ctx, append(options,
		config.WithSharedConfigFiles([]string{configFile}),
		config.WithSharedCredentialsFiles([]string{credentialsFile}),
		config.WithDefaultRegion("us-east-1"), // the service for roles needs a region
		config.WithLogger(logging.Nop{}),
		config.WithAssumeRoleCredentialOptions(func(o *stscreds.AssumeRoleOptions) {
			o.RoleSessionName = cmp.Or(o.RoleSessionName, session)
			o.Duration = cmp.Or(o.Duration, roleSessionTTL)
		}),
		config.WithWebIdentityRoleCredentialOptions(func(o *stscreds.WebIdentityRoleOptions) {
			o.RoleSessionName = cmp.Or(o.RoleSessionName, session)
		}),
	)...)
	if err != nil {
		return credentials.Value{}, err
	}

	keys, err := loaded.Credentials.Retrieve(ctx)
	if err != nil {
		return credentials.Value{}, err
	}

	value := credentials.Value{
		AccessKeyID: keys.AccessKeyID, SecretAccessKey: keys.SecretAccessKey, SessionToken: keys.SessionToken,
		SignerType: credentials.SignatureV4,
	}
	if keys.CanExpire {
		value.Expiration = keys.Expires
	}
	return value, nil
}

// findFailedService returns the service whose call failed first. The call for a role wraps the error of its source.
func findFailedService(err error) (service string) {
	for {
		call, isCall := errors.AsType[*smithy.OperationError](err)
		if !isCall {
			return service
		}
		service, err = call.Service(), call.Err
	}
}

// newLoginError returns an error with the reason of Amazon's service for roles, if there is one.
func newLoginError(message, hint string, err error) error {
	refusal, isRefused := errors.AsType[smithy.APIError](err)
	if isRefused && findFailedService(err) == "STS" && refusal.ErrorMessage() != "" {
		reason := ops.Printable(ops.Redact(refusal.ErrorMessage()), maxReasonLength)
		message += ": " + strings.TrimSuffix(reason, ".") + " (" + refusal.ErrorCode() + ")"
	}
	return &ops.Error{Message: message + ".", Hint: hint, Cause: err}
}
