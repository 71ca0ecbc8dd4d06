package secrets

import (
	"encoding/base64"
	"encoding/hex"
	"math/rand/v2"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestPlaceholderSaysSoAndHasNoRandomPart(t *testing.T) {
	for value, want := range map[string]bool{
		"REPLACE_WITH_SERVICE_ROLE_KEY": true, "sk-your-openai-api-key-here": true, "paste your key": true,
		"sk_live_xxxxxxxxxxxxxxxx": true, "gsk_00000000000000000000": true, "whsec_...": true, "dummy-key-1234567890": true,
		"<RESEND_API_KEY>": true, "${GITHUB_TOKEN}": true, "{{ cron_secret }}": true, "[YOUR-PASSWORD]": true, "__KEY__": true,
		"eyJhbGciOiJIUzI1NiJ9.YOUR_KEY": true, "AKIAIOSFODNN7EXAMPLE": true, "api-key-here": true,
		"password": true, "not-a-real-secret": true, "set-in-dashboard": true, "CHANGE_ME": true, "enter token": true,

		"": false, "swordfish": false, "correct horse battery staple": false, "Summer-2024": false, "пароль-here": false,
		"Tz7!here-Kq94vLm#2xRw": false, "g8VnQ2xXxr5KdW7pLc3Z": false, "your-key-9f3c7a1e5b8d42f6": false, "<x7Kq92mZp4Lw>": false,
		"eyJhbGciOiJIUzI1NiJ9.eyJyb2xlIjoiYWRtaW4ifQ.example": false, "Winter-Is-Here-Lisbon!84": false, "admin123": false,
		"otters never change lanterns": false, "Wish-You-Were-Here": false, "YourHighness#77": false, "Good-Example-1999": false,
		"todo_prod_2024": false, "Not-My-Dog": false, "Enter$The*Dragon": false, "otters steal your lanterns": false,
		"qW{zK}mRt7bN": false, "Vk<rt>Pz": false, "set-sail-at-dawn": false, "wait...for-it": false,
	} {
		if got := IsPlaceholder(value); got != want {
			t.Errorf("%q: got %t, want %t", value, got, want)
		}
	}
}

func TestRandomValueIsNoPlaceholder(t *testing.T) {
	source, random := rand.NewChaCha8([32]byte{1}), make([]byte, 16)
	for range 1000 {
		_, _ = source.Read(random)
		password := string(ops.Map(random[:12], func(b byte) byte { return '!' + b%94 })) // all visible characters of ASCII
		for _, value := range []string{hex.EncodeToString(random), base64.RawURLEncoding.EncodeToString(random), password} {
			if IsPlaceholder(value) {
				t.Errorf("%q is a placeholder, want a secret", value)
			}
		}
	}
}
