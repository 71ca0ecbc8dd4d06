package store

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"golang.org/x/oauth2/google"
)

// GoogleKey is a file with credentials for Google.
type GoogleKey struct {
	Type    google.CredentialsType `json:"type"`
	Content ops.Secret             `json:"-"`
}

// IsPersonalLogin reports whether the key is the session of a person, which Google may end at any time.
func (g GoogleKey) IsPersonalLogin() bool { return g.Type == google.AuthorizedUser }

// ReadGoogleKey accepts the path of a key file, as Google's tools do, or its content, as for dbbot's other secrets.
func ReadGoogleKey(pathOrContent ops.Secret) (GoogleKey, error) {
	key := GoogleKey{Content: pathOrContent}
	if !strings.HasPrefix(pathOrContent.Reveal(), "{") {
		content, err := os.ReadFile(pathOrContent.Reveal())
		if err != nil {
			return GoogleKey{}, newGoogleKeyError(errors.Unwrap(err)) // without the path, which may be a secret
		}
		key.Content = ops.Secret(strings.TrimSpace(ops.DecodeText(content)))
	}

	if err := json.Unmarshal([]byte(key.Content), &key); err != nil {
		return GoogleKey{}, newGoogleKeyError(err)
	}
	return key, nil
}

func newGoogleKeyError(cause error) error {
	return &ops.Error{
		Message: "dbbot cannot read the key for Google Cloud Storage.",
		Hint:    "Set GOOGLE_APPLICATION_CREDENTIALS to the path or the content of a key file in JSON.",
		Cause:   cause,
	}
}

func findGoogleCredentials(ctx context.Context, pathOrContent ops.Secret) (*google.Credentials, error) {
	if pathOrContent == "" {
		return findGoogleLoginOfMachine(ctx)
	}

	key, err := ReadGoogleKey(pathOrContent)
	if err != nil {
		return nil, err
	}

	credentials, err := google.CredentialsFromJSONWithType(ctx, []byte(key.Content), key.Type, googleScope)
	if err != nil {
		return nil, newGoogleKeyError(err)
	}
	return credentials, nil
}

// findGoogleLoginOfMachine returns the login of gcloud, else the machine's account.
func findGoogleLoginOfMachine(ctx context.Context) (*google.Credentials, error) {
	credentials, err := google.FindDefaultCredentials(ctx, googleScope)
	if err != nil {
		return nil, &ops.Error{
			Message: "dbbot has no credentials for Google Cloud Storage.",
			Hint:    "Set GOOGLE_APPLICATION_CREDENTIALS to a key file, or run dbbot at Google with a service account.",
			Cause:   err,
		}
	}
	return credentials, nil
}
