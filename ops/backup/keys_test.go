package backup

import (
	"testing"

	"filippo.io/age"
)

// Age encrypts to several post-quantum keys, or to several others, but not to both kinds.
func TestMixedPostQuantumAndClassicBackupKeysAreRejected(t *testing.T) {
	t.Parallel()
	hybrid, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	classic, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	postQuantumKey, classicKey := hybrid.Recipient().String(), classic.Recipient().String()
	for _, tt := range []struct {
		keys          []string
		wantRejection bool
	}{
		{nil, false},
		{[]string{classicKey}, false},
		{[]string{classicKey, exampleKeys[0]}, false},
		{[]string{postQuantumKey, postQuantumKey}, false},
		{[]string{postQuantumKey, classicKey}, true},
		{[]string{classicKey, classicKey, postQuantumKey}, true},
		{[]string{classicKey, "age1nonsense", postQuantumKey}, false}, // the check of each key explains it
	} {
		if problem, fix := RejectIncompatibleKeys(tt.keys); (problem != "") != tt.wantRejection || (fix != "") != tt.wantRejection {
			t.Errorf("%d keys: problem = %q, fix = %q; want rejection: %t", len(tt.keys), problem, fix, tt.wantRejection)
		}
	}
}
