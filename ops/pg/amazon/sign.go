package amazon

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/dbbot/dbbot/ops"
)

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

// databaseLogin belongs to the process, because all code that connects to a database has only its address.
var databaseLogin atomic.Pointer[credentials.Credentials]

// SetDatabaseLogin sets the variables from which NewDatabaseToken gets its credentials.
func SetDatabaseLogin(variables ops.Variables) { databaseLogin.Store(NewCredentials(variables)) }

// NewDatabaseToken returns a token that a role with IAM login uses as its password. It is valid for one host name
// (https://docs.aws.amazon.com/AmazonRDS/latest/UserGuide/UsingWithRDS.IAMDBAuth.Connecting.html).
func NewDatabaseToken(host string, port uint16, role string) (string, error) {
	keys, err := currentKeys(cmp.Or(databaseLogin.Load(), NewCredentials(nil)))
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
