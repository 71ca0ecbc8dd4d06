package amazon

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/smithy-go"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/dbbot/dbbot/ops"
)

func profileFiles() (configFile, credentialsFile string) {
	home, _ := os.UserHomeDir()
	configFile = cmp.Or(os.Getenv("AWS_CONFIG_FILE"), filepath.Join(home, ".aws", "config"))
	credentialsFile = cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(home, ".aws", "credentials"))
	return configFile, credentialsFile
}

// fetchProfileCredentials uses the chosen profile, or else the default one. If that has no login, it asks the machine.
func fetchProfileCredentials(chosen string) (value credentials.Value, _ error) {
	name := cmp.Or(chosen, "default")
	configFile, credentialsFile := profileFiles()
	profile, err := config.LoadSharedConfigProfile(context.Background(), name, func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles = []string{configFile}
		o.CredentialsFiles = []string{credentialsFile}
	})
	missing, isMissing := errors.AsType[config.SharedConfigProfileNotExistError](err)
	source := findLastSource(profile)
	usesSSO := source.SSOAccountID+source.SSOSessionName+source.SSOStartURL != ""
	hasLogin := usesSSO || source.Credentials.HasKeys() || source.CredentialProcess+source.LoginSession != ""

	switch {
	case isMissing && (chosen != "" || missing.Profile != name):
		return value, &ops.Error{
			Message: "There is no AWS profile " + ops.PrintableName(missing.Profile) + ".",
			Hint:    "Check AWS_PROFILE, source_profile and ~/.aws/config. Write [profile NAME] there, not [NAME].",
		}
	case err != nil && !isMissing:
		return value, newProfileError(name, err)
	case !hasLogin && profile.RoleARN == "":
		return fetchMachineCredentials()
	case !hasLogin && source.CredentialSource+source.WebIdentityTokenFile == "":
		// Amazon's library would give such a role the credentials of the machine.
		return value, &ops.Error{
			Message: "The AWS profile " + ops.PrintableName(name) + " has a role but no source of credentials for it.",
			Hint:    "Check source_profile or credential_source in ~/.aws/config.",
		}
	}

	value, err = fetchWithLibrary(config.WithSharedConfigProfile(name))
	if err == nil {
		return value, nil
	}
	_, isRefused := errors.AsType[smithy.APIError](err)
	isRoleRefused := isRefused && findFailedService(err) == "STS"
	if usesSSO && !isRoleRefused {
		printable := ops.PrintableName(source.Profile)
		return value, newLoginError("The SSO login of the AWS profile "+printable+" has expired or does not exist",
			"Log in again: aws sso login --profile "+printable, err)
	}
	return value, newProfileError(name, err)
}

// findLastSource follows source_profile to the profile that must have the login.
func findLastSource(profile config.SharedConfig) config.SharedConfig {
	for profile.Source != nil {
		profile = *profile.Source
	}
	return profile
}

func newProfileError(name string, err error) error {
	printable := ops.PrintableName(name)
	return newLoginError("The AWS profile "+printable+" cannot be used",
		"It must work without mfa_serial. To see the cause, run: aws sts get-caller-identity --profile "+printable, err)
}
