package rds

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// textList is a field of an IAM policy that has a text or a list of texts.
type textList []string

func (t *textList) UnmarshalJSON(b []byte) error {
	if b[0] == '"' {
		b = slices.Concat([]byte("["), b, []byte("]"))
	}
	return json.Unmarshal(b, (*[]string)(t))
}

type iamPolicy struct {
	Statement []struct{ Action, Resource textList }
}

func readPolicyOfManual(t *testing.T) (policy iamPolicy) {
	t.Helper()
	text, err := os.ReadFile("../../../.package/hosts/rds-policy.json")
	if err == nil {
		err = json.Unmarshal(bytes.ReplaceAll(text, []byte("shop"), []byte("orders")), &policy) // the emulator's server
	}
	if err != nil {
		t.Fatal(err)
	}
	return policy
}

func (i iamPolicy) allows(action, resource string) bool {
	matches := func(pattern string) bool { isMatch, _ := path.Match(pattern, resource); return isMatch }
	for _, s := range i.Statement {
		if slices.Contains(s.Action, "rds:"+action) && slices.ContainsFunc(s.Resource, matches) {
			return true
		}
	}
	return false
}

// Amazon does not say whether it checks a server's new name, so the policy must allow that too.
func TestPolicyOfManualAllowsRestoreAndDeletionOfKeptServer(t *testing.T) {
	t.Parallel()
	policy := readPolicyOfManual(t)
	for _, isAurora := range []bool{false, true} {
		r := newEmulator(isAurora, 7)
		amazon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
			body, _ := io.ReadAll(request.Body) // the emulator refuses a broken request
			form, _ := url.ParseQuery(string(body))
			for parameter := range form {
				for suffix, kind := range map[string]string{"DBInstanceIdentifier": "db", "DBClusterIdentifier": "cluster"} {
					resource := "arn:aws:rds:eu-central-1:123456789012:" + kind + ":" + form.Get(parameter)
					if strings.HasSuffix(parameter, suffix) && !policy.allows(form.Get("Action"), resource) {
						t.Errorf("got %s on %s, want only what the policy allows", form.Get("Action"), resource)
					}
				}
			}

			request.Body = io.NopCloser(bytes.NewReader(body))
			r.ServeHTTP(w, request)
		}))
		t.Cleanup(amazon.Close)

		s := newTestServer(t, r)
		s.service.BaseURL = amazon.URL
		err := s.RestoreInPlace(t.Context(), anHourAgo(), retainedName, ignoreProgress)
		unprotect := newActionForm("ModifyDBInstance", "DBInstanceIdentifier", retainedName, "DeletionProtection", "false")
		if isAurora {
			unprotect = newActionForm("ModifyDBCluster", "DBClusterIdentifier", retainedName, "DeletionProtection", "false")
		}
		unprotect.Set("ApplyImmediately", "true") // the operator does this in Amazon's console

		if err == nil {
			err = errors.Join(s.sendChange(t.Context(), unprotect), s.DeleteCopy(t.Context(), retainedName))
		}
		if deletions := r.CountRequests("DeleteDBInstance"); err != nil || deletions == 0 {
			t.Errorf("Aurora %t: got %v and %d deletions, want the kept server deleted", isAurora, err, deletions)
		}
	}
}
