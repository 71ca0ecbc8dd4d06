package store

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/amazon"

	"github.com/minio/minio-go/v7"
)

// permissionsByAction names the permissions that each action needs, as Amazon calls them.
var permissionsByAction = map[string]string{
	"read": "s3:GetObject", "write": "s3:PutObject", "list": "s3:ListBucket", "delete": "s3:DeleteObject",
	"sweep": "s3:ListBucketMultipartUploads and s3:AbortMultipartUpload",
}

// These codes are not from the server.
const (
	noCredentials = "no credentials"
	notAccepted   = "not accepted"
	notAllowed    = "not allowed"
	notReached    = "not reached"
)

const sessionHint = "AWS_SESSION_TOKEN is valid only for some hours. With a profile, log in again."

var s3KeySource = ops.TokenSource{Variable: amazon.KeyVariables, Kind: "access key"}

// s3ErrorTexts explains errors by errorCode. The reason that the server gave follows after each message.
var s3ErrorTexts = ops.ErrorTexts[string]{
	minio.NoSuchBucket:          {"The bucket {bucket} does not exist at {host}", "Create it, or correct the store's URL."},
	minio.InvalidAccessKeyID:    {"{host} does not know the access key", "{new key} It must be for this server."},
	minio.SignatureDoesNotMatch: {"{host} does not accept the secret key", "Check AWS_SECRET_ACCESS_KEY: it must belong to the access key."},
	"ExpiredToken":              {"The credentials for {host} have expired", "{new key} " + sessionHint},
	minio.RequestTimeTooSkewed:  {"The clocks of this machine and {host} differ too much", "Set this machine's clock, ideally with NTP."},
	minio.InvalidRegion:         {"The bucket {bucket} is in another region", "Add ?region={region} to the store's URL."},
	minio.EntityTooLarge:        {"The backup is larger than estimated, and the store accepts at most 10,000 parts", "Try again. The next estimate is larger."},
	"QuotaExceeded":             {"The bucket {bucket} at {host} is full", "Free some space, or use another store."},
	"SlowDown":                  {"{host} is overloaded or out of order", "Try again later."},
	noCredentials: {
		"dbbot has no credentials for {host}",
		"Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, or run dbbot at Amazon with a role.",
	},
	notAccepted:          {"{host} does not accept the access key", "{new key}"},
	notAllowed:           {"The key may not {action} in {location}", "Allow {permissions}."},
	"":                   {"{location} refuses to {action}", "Check the reason that it gives."},
	ops.UnknownAuthority: {"This machine does not trust the certificate of {host}", "Set SSL_CERT_FILE to a file with its certificate authority."},
	ops.HostNotFound:     {"There is no server named {host}", "Correct the endpoint in the store's URL."},
	ops.NoAnswer:         {"{host} does not answer", "Try again. Check if this machine can reach it."},
	notReached:           {"{host} cannot be reached", "Check the endpoint in the store's URL, and if this machine can reach it."},
	ops.ConnectionClosed: {"The connection to {host} broke", "Try again."},
}

// s3CodeSynonyms leads from the codes of some servers to those of s3ErrorTexts.
var s3CodeSynonyms = map[string]string{
	"ExpiredTokenException": "ExpiredToken", "TokenRefreshRequired": "ExpiredToken", "InvalidToken": "ExpiredToken",
	"PermanentRedirect": minio.InvalidRegion, "AuthorizationHeaderMalformed": minio.InvalidRegion, "IllegalLocationConstraintException": minio.InvalidRegion,
	"XMinioStorageFull": "QuotaExceeded", "InsufficientStorage": "QuotaExceeded", "XMinioAdminBucketQuotaExceeded": "QuotaExceeded",
	"SlowDownWrite": "SlowDown", "SlowDownRead": "SlowDown", "ServiceUnavailable": "SlowDown", minio.InternalError: "SlowDown",
}

// explainError converts an error of S3 to a message for people, with the reason that the server gave.
func (s s3Store) explainError(ctx context.Context, action string, err error) error {
	if err == nil {
		return nil
	}
	if contextErr := context.Cause(ctx); contextErr != nil {
		return contextErr
	}
	if shown, ok := errors.AsType[*ops.Error](err); ok { // from the search for credentials
		return shown
	}
	response, _ := errors.AsType[minio.ErrorResponse](err)
	code := s.errorCode(response, err)
	if code == "" {
		return err
	}
	explained := s3ErrorTexts.Explain(code, err,
		"{bucket}", s.bucketName, "{host}", s.host, "{location}", s.location, "{action}", action,
		"{new key}", s3KeySource.AdviseReplacement(),
		"{permissions}", permissionsByAction[action], "{region}", cmp.Or(ops.Printable(response.Region, maxQuotedLength), "…"))
	explained.Message += s.formatStoreReason(response.Code, response.Message)
	return explained
}

// errorCode returns the code of an error for s3ErrorTexts. It is empty if neither the server nor the network is the reason.
func (s s3Store) errorCode(response minio.ErrorResponse, err error) string {
	code := cmp.Or(s3CodeSynonyms[response.Code], response.Code)
	_, isKnown := s3ErrorTexts[code]
	isDenied := response.Code == minio.AccessDenied || response.StatusCode == http.StatusForbidden || response.StatusCode == http.StatusUnauthorized
	_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	urlError, isURLError := errors.AsType[*url.Error](err)
	_, isNetworkError := errors.AsType[net.Error](err)
	switch {
	case isKnown && code != "":
		return code
	case isDenied:
		credentials, credentialsErr := s.client.GetCreds()
		if credentialsErr == nil && credentials.SignerType.IsAnonymous() {
			return noCredentials
		}
		if response.StatusCode == http.StatusUnauthorized {
			return notAccepted
		}
		return notAllowed
	case isUntrusted:
		return ops.UnknownAuthority
	case ops.ConnectionFailureCode(err) == ops.HostNotFound:
		return ops.HostNotFound
	case isURLError && urlError.Timeout():
		return ops.NoAnswer
	case isURLError:
		return notReached
	case isNetworkError:
		return ops.ConnectionClosed
	}
	return response.Code
}
