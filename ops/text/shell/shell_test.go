package shell

import "testing"

func TestQuoteAddsQuotesOnlyIfNeeded(t *testing.T) {
	for word, want := range map[string]string{
		"/etc/dbbot/dbbot.yml": "/etc/dbbot/dbbot.yml",
		"my files/roles.sql":   "'my files/roles.sql'",
		"ana's/x":              `'ana'\''s/x'`,
		"a\nb":                 "'a\nb'",
		"{a,b}":                "'{a,b}'",
	} {
		if got := Quote(word); got != want {
			t.Errorf("Quote(%s) = %s, want %s", word, got, want)
		}
	}
}
