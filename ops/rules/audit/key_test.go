package audit

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestWeakAuditKeysAreRefused(t *testing.T) {
	for name, tt := range map[string]struct {
		secret     string
		isAccepted bool
	}{
		"none":             {"", false},
		"31 bytes":         {"0123456789abcdef0123456789abcde", false},
		"32 bytes":         {"0123456789abcdef0123456789abcdef", true},
		"blanks":           {strings.Repeat(" ", 40), false},
		"blanks at an end": {"0123456789abcdef0123456789abcde\n", false},
		"one character":    {strings.Repeat("x", 64), false},
		"typed to fill":    {strings.Repeat("secret!", 10), false},
	} {
		key, err := NewKey(ops.Secret(tt.secret))
		if tt.isAccepted != (err == nil) || key.IsSet() != tt.isAccepted {
			t.Errorf("%s: %v, want accepted = %v", name, err, tt.isAccepted)
		}
		if marked, ok := errors.AsType[*ops.Error](err); err != nil && (!ok || marked.Hint == "") {
			t.Errorf("%s: %v, want an error with a hint", name, err)
		}
	}
}

// A line break at the end, as in most files, does not change the key.
func TestTrailingNewlineDoesNotChangeAuditKey(t *testing.T) {
	e := Seal(Entry{Seq: 1}, nil, testKey)
	if !must(NewKey("0123456789abcdef0123456789abcdef\n")).HasSealed(e) {
		t.Error("a trailing newline gives another key, want the same")
	}
}

func TestAuditKeyIsHiddenInFormattingAndJSON(t *testing.T) {
	secret := "hunter2hunter2-hunter2hunter2-0123456789"
	key := must(NewKey(ops.Secret(secret)))
	hidden := struct{ k Key }{key}
	output := fmt.Sprintf("%v %+v %#v %s %x %q %v %#v", key, key, key, key, key, key, hidden, hidden)
	if asJSON, err := json.Marshal(struct{ Key any }{key}); err == nil {
		output += string(asJSON)
	}
	for _, secret := range []string{"hunter2", fmt.Sprintf("%x", secret), fmt.Sprintf("%x", deriveKey(secret, "chain")), fmt.Sprint(deriveKey(secret, "chain"))} {
		if strings.Contains(output, secret) {
			t.Errorf("output = %s, want no key material", output)
		}
	}
}
