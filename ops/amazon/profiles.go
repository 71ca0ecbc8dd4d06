package amazon

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"github.com/dbbot/dbbot/ops"
)

// profileSet has the settings of each profile by its name. Amazon's library reads the files again for the credentials. Its
// errors do not tell the mistakes apart, and it gives a role without a source the credentials of the machine.
type profileSet map[string]map[string]string

// readProfiles reads both files. Settings in the credentials file take precedence.
func readProfiles() (profileSet, error) {
	profiles := profileSet{}
	configFile, credentialsFile := profileFiles()
	for _, path := range []string{configFile, credentialsFile} {
		file, err := ini.Load(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, section := range file.Sections() {
			name := strings.TrimSpace(strings.TrimPrefix(section.Name(), "profile "))
			if section.Name() == ini.DefaultSection || len(section.Keys()) == 0 { // DEFAULT has the lines before the first section
				continue
			}
			if profiles[name] == nil {
				profiles[name] = map[string]string{}
			}
			for _, key := range section.Keys() {
				profiles[name][key.Name()] = key.String()
			}
		}
	}
	return profiles, nil
}

func profileFiles() (configFile, credentialsFile string) {
	home, _ := os.UserHomeDir()
	configFile = cmp.Or(os.Getenv("AWS_CONFIG_FILE"), filepath.Join(home, ".aws", "config"))
	credentialsFile = cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(home, ".aws", "credentials"))
	return configFile, credentialsFile
}

func usesSSO(profile map[string]string) bool {
	return profile["sso_account_id"]+profile["sso_session"]+profile["sso_start_url"] != ""
}

// hasLogin reports whether a profile has credentials without assuming a role.
func hasLogin(profile map[string]string) bool {
	return usesSSO(profile) || profile["aws_access_key_id"]+profile["credential_process"]+profile["login_session"] != ""
}

// checkProfile finds mistakes in a profile and in its sources. visited has the profiles that led to this one.
func (p profileSet) checkProfile(name string, visited []string) error {
	profile := p[name]
	subject := "The AWS profile " + ops.PrintableName(name)
	source, machineSource := profile["source_profile"], profile["credential_source"]
	assumesRole := profile["role_arn"] != "" && !slices.Contains(visited, name) // a profile with keys can be its own source

	switch {
	case profile == nil:
		return newMissingProfileError(name)
	case !assumesRole && !hasLogin(profile) && len(visited) > 0:
		return &ops.Error{
			Message: subject + " has no credentials for the role that needs them.",
			Hint:    "Check source_profile in ~/.aws/config.",
		}
	case !assumesRole:
		return nil
	case profile["mfa_serial"] != "":
		return &ops.Error{
			Message: subject + " needs a code from a person (mfa_serial).",
			Hint:    "Use a profile without mfa_serial, or a role of this machine.",
		}
	case profile["web_identity_token_file"] != "":
		return nil
	case source != name && slices.Contains(visited, source):
		return &ops.Error{
			Message: "The AWS profiles " + ops.PrintableName(name) + " and " + ops.PrintableName(source) +
				" name each other as their source.",
			Hint: "Correct source_profile in ~/.aws/config.",
		}
	case source != "":
		return p.checkProfile(source, append(visited, name))
	case machineSource == "Ec2InstanceMetadata" || machineSource == "EcsContainer":
		return nil
	}
	return &ops.Error{
		Message: subject + " has a role but no source of credentials for it.",
		Hint:    "Add source_profile or credential_source to it in ~/.aws/config.",
	}
}

func newMissingProfileError(name string) error {
	return &ops.Error{
		Message: "There is no AWS profile " + ops.PrintableName(name) + ".",
		Hint:    "Check AWS_PROFILE, source_profile and ~/.aws/config. Write [profile NAME] there, not [NAME].",
	}
}

// fetchCredentials returns the credentials of a profile that checkProfile has accepted.
func (p profileSet) fetchCredentials(name string) (credentials.Value, error) {
	value, err := fetchWithLibrary(config.WithSharedConfigProfile(name))
	if err == nil {
		return value, nil
	}

	// The library's error does not say which profile of a chain has failed, so try the source alone.
	profile := p[name]
	source := profile["source_profile"]
	usesSource := profile["role_arn"] != "" && profile["web_identity_token_file"] == "" && source != ""
	if usesSource && source != name {
		if _, sourceErr := p.fetchCredentials(source); sourceErr != nil {
			return value, sourceErr
		}
	}
	return value, p.explainFailure(name, err)
}

func (p profileSet) explainFailure(name string, err error) error {
	profile, printable := p[name], ops.PrintableName(name)
	subject := "The AWS profile " + printable
	missing, isMissing := errors.AsType[config.SharedConfigProfileNotExistError](err)
	hasMachineFailed := profile["credential_source"] != "" && findFailedService(err) != "STS"

	switch {
	case isMissing:
		return newMissingProfileError(missing.Profile)
	case hasMachineFailed && findRoleVariable() != "":
		return newContainerRoleError(err)
	case hasMachineFailed:
		return &ops.Error{
			Message: subject + " needs the role of this machine, but the machine has no role.",
			Hint:    "Give the machine a role, or set source_profile.",
		}
	case profile["role_arn"] != "":
		return newLoginError(subject+" may not assume the role "+ops.PrintableName(profile["role_arn"]),
			"Check the role's trust policy and source_profile.", err)
	case usesSSO(profile):
		return newLoginError("The SSO login of the AWS profile "+printable+" has expired or does not exist",
			"Log in again: aws sso login --profile "+printable, err)
	}
	return newLoginError(subject+" cannot be used", "Check ~/.aws/config and ~/.aws/credentials.", err)
}
