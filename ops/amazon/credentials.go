// Package amazon finds dbbot's credentials for Amazon in the same way as Amazon's own tools. It signs requests to Amazon's services and
// creates the tokens for logins to databases. It looks for credentials only when it has to sign something. Start with
// credentials.go.
package amazon

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"github.com/dbbot/dbbot/ops"
)

const (
	machineTimeout  = 3 * time.Second // outside of Amazon, nobody answers at the metadata address
	requestTimeout  = 30 * time.Second
	maxReasonLength = 300 // of Amazon's error message, in characters
)

// NewCredentials returns credentials that are found at the first signature and renewed when they expire. If there are none, they are
// anonymous.
func NewCredentials() *credentials.Credentials { return credentials.New(&credentialProvider{}) }

// credentialProvider searches the environment, then the profiles in files, then the machine's own role, like Amazon's tools. It uses the
// first source that is configured. If that source fails, it returns an error instead of trying the next one.
type credentialProvider struct {
	credentials.Expiry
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
func (c *credentialProvider) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	value, err := c.findCredentials(cc)
	if err != nil {
		return value, err
	}
	c.isFound, c.isTemporary = true, !value.Expiration.IsZero()
	if c.isTemporary {
		c.SetExpiration(value.Expiration, credentials.DefaultExpiryWindow)
	}
	return value, nil
}

func (c *credentialProvider) findCredentials(cc *credentials.CredContext) (credentials.Value, error) {
	key := cmp.Or(os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_ACCESS_KEY"))
	secret := cmp.Or(os.Getenv("AWS_SECRET_ACCESS_KEY"), os.Getenv("AWS_SECRET_KEY"))
	if (key == "") != (secret == "") {
		return credentials.Value{}, &ops.Error{
			Message: "Only one of the two AWS credentials is set.",
			Hint:    "Set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither.",
		}
	}
	if key != "" {
		return (&credentials.EnvAWS{}).RetrieveWithCredContext(cc)
	}
	profiles, err := readProfiles()
	if err != nil {
		return credentials.Value{}, &ops.Error{
			Message: "dbbot cannot read the AWS profile files.",
			Hint:    "Check AWS_CONFIG_FILE, AWS_SHARED_CREDENTIALS_FILE and ~/.aws.",
			Cause:   err,
		}
	}
	chosen := os.Getenv("AWS_PROFILE")
	name := cmp.Or(chosen, "default")
	if chosen != "" || profiles[name] != nil {
		value, err := profiles.profileCredentials(cc, name, nil)
		if err != nil || value.AccessKeyID != "" {
			return value, err
		}
	}
	return machineCredentials(cc)
}

// machineCredentials returns the credentials of the machine's or container's role, or anonymous credentials if there is no role.
func machineCredentials(cc *credentials.CredContext) (credentials.Value, error) {
	anonymous := credentials.Value{SignerType: credentials.SignatureAnonymous}
	var variable string // set by the container's platform; then an error is not ignored
	for _, name := range []string{
		"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI",
	} {
		if os.Getenv(name) != "" {
			variable = name
			break
		}
	}
	if variable == "" && strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		return anonymous, nil
	}
	machine := &credentials.IAM{Client: &http.Client{Timeout: machineTimeout}}
	switch variable {
	case "":
		machine.Endpoint = os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT")
	case "AWS_WEB_IDENTITY_TOKEN_FILE":
		machine.Endpoint = os.Getenv("AWS_ENDPOINT_URL_STS")
	}
	value, err := machine.RetrieveWithCredContext(cc)
	switch {
	case err != nil && variable != "":
		return value, newLoginError("The role that "+variable+" names cannot be used",
			"Check the role, and if this container may assume it.", err)
	case err != nil:
		return anonymous, nil
	}
	return value, nil
}

// profileSet has the settings of each profile by its name.
type profileSet map[string]map[string]string

// readProfiles reads both files. Settings in the credentials file take precedence.
func readProfiles() (profileSet, error) {
	profiles := profileSet{}
	home, _ := os.UserHomeDir()
	for _, path := range []string{
		cmp.Or(os.Getenv("AWS_CONFIG_FILE"), filepath.Join(home, ".aws", "config")),
		cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(home, ".aws", "credentials")),
	} {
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

// profileCredentials returns the credentials of a profile. If the profile names a role, it assumes the role. visitedProfiles has the profiles that led
// to this one.
func (profiles profileSet) profileCredentials(cc *credentials.CredContext, name string, visitedProfiles []string) (credentials.Value, error) {
	p := profiles[name]
	subject := "The AWS profile " + ops.PrintableName(name)
	switch {
	case p == nil:
		return credentials.Value{}, &ops.Error{
			Message: "There is no AWS profile " + ops.PrintableName(name) + ".",
			Hint:    "Check AWS_PROFILE, source_profile and ~/.aws/config.",
		}
	case p["role_arn"] == "" || slices.Contains(visitedProfiles, name): // a profile with keys can be the source of its own role
		value, err := (&credentials.FileAWSCredentials{Profile: name}).RetrieveWithCredContext(cc)
		switch {
		case err != nil && p["sso_account_id"]+p["sso_session"]+p["sso_start_url"] != "":
			return value, newLoginError("The SSO login of the AWS profile "+ops.PrintableName(name)+" has expired or does not exist",
				"Log in again: aws sso login --profile "+ops.PrintableName(name), err)
		case err != nil:
			return value, newLoginError(subject+" cannot be used", "Check ~/.aws/config and ~/.aws/credentials.", err)
		case value.AccessKeyID == "" && len(visitedProfiles) > 0:
			return value, &ops.Error{
				Message: subject + " has no credentials for the role that needs them.",
				Hint:    "Check source_profile in ~/.aws/config.",
			}
		}
		return value, nil
	case p["mfa_serial"] != "":
		return credentials.Value{}, &ops.Error{
			Message: subject + " needs a code from a person (mfa_serial).",
			Hint:    "Use a profile without mfa_serial, or a role of this machine.",
		}
	}
	value, err := profiles.assumeRole(cc, name, visitedProfiles)
	if _, isExplained := errors.AsType[*ops.Error](err); err != nil && !isExplained {
		return value, newLoginError(subject+" may not assume the role "+ops.PrintableName(p["role_arn"]),
			"Check the role's trust policy and source_profile.", err)
	}
	return value, err
}

// newLoginError returns an error with Amazon's own reason, if there is one.
func newLoginError(message, hint string, err error) error {
	if response, _ := errors.AsType[credentials.ErrorResponse](err); response.STSError.Message != "" {
		reason := ops.Printable(ops.Redact(response.STSError.Message), maxReasonLength)
		message += ": " + strings.TrimSuffix(reason, ".") + " (" + response.STSError.Code + ")"
	}
	return &ops.Error{Message: message + ".", Hint: hint, Cause: err}
}

func (profiles profileSet) assumeRole(cc *credentials.CredContext, name string, visitedProfiles []string) (credentials.Value, error) {
	p := profiles[name]
	session := cmp.Or(p["role_session_name"], os.Getenv("AWS_ROLE_SESSION_NAME"), "dbbot")
	if token := p["web_identity_token_file"]; token != "" {
		machine := &credentials.IAM{Client: &http.Client{Timeout: machineTimeout}, Endpoint: stsEndpoint(p), Region: profileRegion(p)}
		machine.EKSIdentity.TokenFile, machine.EKSIdentity.RoleARN, machine.EKSIdentity.RoleSessionName = token, p["role_arn"], session
		return machine.RetrieveWithCredContext(cc)
	}
	source, err := profiles.sourceCredentials(cc, name, visitedProfiles)
	if err != nil {
		return credentials.Value{}, err
	}
	seconds, _ := strconv.Atoi(p["duration_seconds"]) // 0 means Amazon's default
	role := &credentials.STSAssumeRole{
		Client: &http.Client{Timeout: requestTimeout}, STSEndpoint: stsEndpoint(p),
		Options: credentials.STSAssumeRoleOptions{
			AccessKey: source.AccessKeyID, SecretKey: source.SecretAccessKey, SessionToken: source.SessionToken,
			RoleARN: p["role_arn"], RoleSessionName: session, ExternalID: p["external_id"], DurationSeconds: seconds,
			Location: cmp.Or(profileRegion(p), "us-east-1"),
		},
	}
	return role.RetrieveWithCredContext(cc)
}

// sourceCredentials returns the credentials that may assume the role of a profile.
func (profiles profileSet) sourceCredentials(cc *credentials.CredContext, name string, visitedProfiles []string) (credentials.Value, error) {
	p := profiles[name]
	source, machineSource := p["source_profile"], p["credential_source"]
	switch {
	case source != name && slices.Contains(visitedProfiles, source):
		return credentials.Value{}, &ops.Error{
			Message: "The AWS profiles " + ops.PrintableName(name) + " and " + ops.PrintableName(source) + " name each other as their source.",
			Hint:    "Correct source_profile in ~/.aws/config.",
		}
	case source != "":
		return profiles.profileCredentials(cc, source, append(slices.Clone(visitedProfiles), name))
	case machineSource == "Ec2InstanceMetadata" || machineSource == "EcsContainer":
		value, err := machineCredentials(cc)
		if err == nil && value.AccessKeyID == "" {
			err = &ops.Error{
				Message: "The AWS profile " + ops.PrintableName(name) + " needs the role of this machine, but the machine has no role.",
				Hint:    "Give the machine a role, or set source_profile.",
			}
		}
		return value, err
	}
	return credentials.Value{}, &ops.Error{
		Message: "The AWS profile " + ops.PrintableName(name) + " has a role but no source of credentials for it.",
		Hint:    "Add source_profile or credential_source to it in ~/.aws/config.",
	}
}

func profileRegion(p map[string]string) string {
	return cmp.Or(p["region"], os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
}

// stsEndpoint returns the address of Amazon's service for roles. It prefers the one in the same region, because a network may not reach
// other regions.
func stsEndpoint(p map[string]string) string {
	if configured := os.Getenv("AWS_ENDPOINT_URL_STS"); configured != "" {
		return configured
	}
	region := profileRegion(p)
	if region == "" {
		return credentials.DefaultSTSRoleEndpoint
	}
	return ServiceURL("sts", region)
}

// ServiceURL returns the address of a service in a region. Regions in China have another domain.
func ServiceURL(service, region string) string {
	domain := ".amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		domain += ".cn"
	}
	return "https://" + service + "." + region + domain
}

func SignRequest(login *credentials.Credentials, r *http.Request, body []byte, service, region string) error {
	keys, err := currentKeys(login)
	if err != nil {
		return err
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	return v4.NewSigner().SignHTTP(r.Context(), keys, r, hexSHA256(body), service, region, time.Now())
}

func currentKeys(login *credentials.Credentials) (keys aws.Credentials, _ error) {
	found, err := login.GetWithContext(nil)
	if err == nil && found.AccessKeyID == "" {
		err = &ops.Error{
			Message: "dbbot has no credentials for Amazon.",
			Hint:    "Give the machine or its container a role, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, where dbbot runs.",
		}
	}
	return aws.Credentials{AccessKeyID: found.AccessKeyID, SecretAccessKey: found.SecretAccessKey, SessionToken: found.SessionToken}, err
}

func hexSHA256(body []byte) string {
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:])
}

// DatabaseTokenTTL is how long a database accepts a token for new connections. It does not end open connections.
const DatabaseTokenTTL = 15 * time.Minute

// NewDatabaseToken returns a token that a role with IAM login uses as its password. It is valid for one host name
// (https://docs.aws.amazon.com/AmazonRDS/latest/UserGuide/UsingWithRDS.IAMDBAuth.Connecting.html).
func NewDatabaseToken(login *credentials.Credentials, host string, port uint16, role string) (string, error) {
	keys, err := currentKeys(login)
	if err != nil {
		return "", err
	}
	query := url.Values{"Action": {"connect"}, "DBUser": {role}, "X-Amz-Expires": {strconv.Itoa(int(DatabaseTokenTTL.Seconds()))}}
	r, err := http.NewRequest(http.MethodGet, "https://"+net.JoinHostPort(host, strconv.Itoa(int(port)))+"/?"+query.Encode(), nil)
	if err != nil {
		return "", err
	}
	signed, _, err := v4.NewSigner().PresignHTTP(context.Background(), keys, r, hexSHA256(nil), "rds-db", regionOfHost(host), time.Now())
	return strings.TrimPrefix(signed, "https://"), err
}

// regionOfHost returns the region in a database server's host name, such as orders.c1.eu-central-1.rds.amazonaws.com, or an empty string.
func regionOfHost(host string) string {
	name, _, isDatabase := strings.Cut(strings.ToLower(host), ".rds.amazonaws.com")
	if !isDatabase {
		return ""
	}
	return name[strings.LastIndexByte(name, '.')+1:]
}

// IsDatabaseHost reports whether host is Amazon's own name for a database server.
func IsDatabaseHost(host string) bool { return regionOfHost(host) != "" }
