package secrets

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops"
)

const strongSecret = "f3b1c29d7e5a4806b9d2e1f07c8a6354"

func TestCheckFlagsMissingShortKnownAndGuessableSecrets(t *testing.T) {
	for _, tt := range []struct {
		name, value string
		minLength   int
		result      ops.Severity
		want        string
	}{
		{"random", strongSecret, 0, ops.OK, "set"},
		{"not set", "", 0, ops.Critical, "not set"},
		{"too short", strongSecret[:31], 0, ops.Critical, "shorter than 32"},
		{"short, and said to be enough", strongSecret[:16], 16, ops.OK, "set"},
		{"longer than usual", strongSecret, 64, ops.Critical, "shorter than 64"},
		{"changeme", "changeme", 0, ops.Critical, "publicly known"},
		{"change-me, long", "CHANGE_ME_TO_A_LONG_RANDOM_STRING_PLEASE", 0, ops.Critical, "publicly known"},
		{"secret", "secret", 0, ops.Critical, "publicly known"},
		{"password with a year", "Password2026!", 8, ops.Critical, "publicly known"},
		{"jwt.io", "your-256-bit-secret", 0, ops.Critical, "publicly known"},
		{"Supabase", "your-super-secret-jwt-token-with-at-least-32-characters-long", 0, ops.Critical, "publicly known"},
		{"Express", "keyboard cat", 0, ops.Critical, "publicly known"},
		{"jsonwebtoken", "shhhhh", 0, ops.Critical, "publicly known"},
		{"Django", "django-insecure-" + strongSecret, 0, ops.Critical, "publicly known"},
		{"Symfony", "ThisTokenIsNotSoSecretChangeIt", 0, ops.Critical, "publicly known"},
		{"Flask", "192b9bdd22ab9ed4d12e236c78afcb9a393ec15f71bbf5dc987d54727823bcbf", 0, ops.Critical, "publicly known"},
		{"one character", strings.Repeat("x", 64), 0, ops.Critical, "easy to guess"},
		{"one piece", strings.Repeat("k7!Q", 16), 0, ops.Critical, "easy to guess"},
		{"counting", "0123456789abcdefghijklmnopqrstuv", 0, ops.Critical, "easy to guess"},
		{"few characters", "qzqzzqqzqzqqqzzzqzqzqqzzqqzzzqzq", 0, ops.Critical, "easy to guess"},
		{"digits", "83749283510982374659201837465920", 0, ops.OK, "set"},
		{"words, but own ones", "marmalade-submarine-october-violin-9", 0, ops.OK, "set"},
	} {
		got := Check([]Secret{{Name: "JWT_SECRET", Value: ops.Secret(tt.value), MinLength: tt.minLength}})[0]
		if got.Severity != tt.result || !strings.Contains(got.Summary, tt.want) || got.Title != "Secret JWT_SECRET" {
			t.Errorf("%s: got %+v, want %s with %q", tt.name, got, tt.result, tt.want)
		}
		if (got.Severity == ops.OK) != (got.Fix.Verbatim() == "") || (got.Why == "") != (got.Fix.Verbatim() == "") {
			t.Errorf("%s: got %+v, want a reason and a fix unless OK", tt.name, got)
		}
	}
}

func TestCheckWarnsAboutSecretsWithSameValue(t *testing.T) {
	findings := Check([]Secret{{
		Name: "JWT_SECRET", Value: strongSecret,
	}, {Name: "SESSION_SECRET", Value: strongSecret}, {Name: "A"}, {Name: "B"}})
	if fix := findings[2].Fix; fix[len(fix)-1] != ops.Code("openssl rand -hex 16")[0] {
		t.Errorf("fix = %+v, want the command as code", fix)
	}
	if findings[0].Severity != ops.OK || findings[1].Severity != ops.Warning || findings[1].Summary != "same value as JWT_SECRET" ||
		findings[3].Summary != "not set" {
		t.Errorf("got %+v, want a warning only for the second use of the value", findings)
	}
}

// Check accepts every random value, in any common encoding.
func TestCheckAcceptsRandomSecrets(t *testing.T) {
	for range 20_000 {
		var b [32]byte
		rand.Read(b[:])
		for _, value := range []string{hex.EncodeToString(b[:]), hex.EncodeToString(b[:16]), base64.StdEncoding.EncodeToString(b[:]), rand.Text() + rand.Text()} {
			if got := Check([]Secret{{Name: "x", Value: ops.Secret(value)}})[0]; got.Severity != ops.OK {
				t.Fatalf("%s: %+v, want OK", value, got)
			}
		}
	}
}

// No finding contains four bytes of a value.
func TestSecretCheckFindingsContainNoPartOfSecret(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		value := rapid.StringOfN(rapid.RuneFrom([]rune("QZXWVK#%&€")), 4, 80, -1).Draw(rt, "value")
		output := fmt.Sprintf("%+v", Check([]Secret{{Name: "name", Value: ops.Secret(value)}, {Name: "again", Value: ops.Secret(value)}}))
		for i := range len(value) - 3 {
			if strings.Contains(output, value[i:i+4]) {
				rt.Fatalf("%q is in %s, want no part of the value", value[i:i+4], output)
			}
		}
	})
}

func BenchmarkCheck(b *testing.B) {
	secrets := []Secret{{Name: "JWT_SECRET", Value: strongSecret + strongSecret}}
	for b.Loop() {
		Check(secrets)
	}
}
