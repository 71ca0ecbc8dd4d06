package ops

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"pgregory.net/rapid"
)

// In each text, hunter2 marks the secrets, and keep is a part that must stay readable.
func TestRedactRemovesSecretsAndKeepsContext(t *testing.T) {
	tests := []struct{ name, text, keep string }{
		{"a URL", `dial postgres://app:hunter2@db.example:5432/shop: refused`, "@db.example:5432/shop: refused"},
		{"a URL without a user", `redis://:hunter2@cache:6379/0`, "@cache:6379/0"},
		{"an @ in the password", `postgres://app:hunter2@hunter2@db/shop`, "@db/shop"},
		{"a slash in the password", `postgres://app:hunter2/hunter2@db/shop`, "@db/shop"},
		{"blanks in the password", `parse "postgres://app:hunter2 hunter2@db/shop": invalid`, "@db/shop"},
		{"a quote in the password", `postgres://app:hunter2"hunter2'@db/shop`, "@db/shop"},
		{"a user with a slash", `mysql://a/b:hunter2@db`, "@db"},
		{"no port", `redis://user:hunter2@host:63a79/0`, "host:63a79"},
		{"two URLs", `https://a:hunter2@x and https://b:hunter2@y`, "@x and https://b:"},
		{"a DSN", `host=db password=hunter2 user=app`, "user=app"},
		{"blanks round the sign", `host=db password = hunter2 user=app`, "user=app"},
		{"quotes", `host=db password='hunter2 \' hunter2' user=app`, "user=app"},
		{"quotes and blanks", `password = 'hunter2 hunter2' user=app`, "user=app"},
		{"an open quote", `password='hunter2 hunter2`, "password="},
		{"punctuation in it", `password=hunter2,hunter2;hunter2&hunter2"hunter2 user=app`, "user=app"},
		{"a query", `?user=app&password=hunter2`, "user=app"},
		{"the environment", `PGPASSWORD=hunter2 DB_PASSWORD=hunter2 SLACK_BOT_TOKEN=hunter2 host=db`, "host=db"},
		{"JSON", `{"user":"app","password":"hunter2 \"hunter2","host":"db"}`, `"host":"db"`},
		{"JSON in JSON", `{"body":"{\"client_secret\": \"hunter2 hunter2\", \"host\": 1}"}`, `host`},
		{"a Go struct", `{User:app Password:hunter2 Host:db}`, "Host:db"},
		{"YAML", "password: hunter2\nhost: db", "host: db"},
		{"SQL", `ALTER ROLE app PASSWORD 'hunter2''hunter2' VALID UNTIL 'x'`, "VALID"},
		{"SQL with escapes", `CREATE ROLE app ENCRYPTED PASSWORD E'hunter2\'hunter2' LOGIN`, "LOGIN"},
		{"SQL with dollars", `ALTER ROLE app PASSWORD $x$hunter2$x$`, "ALTER ROLE app"},
		{"SQL that was cut", `ALTER ROLE app PASSWORD 'hunter2 hunt`, "ALTER ROLE app"},
		{"a header", "Authorization: Basic hunter2\nAccept: x", "Accept: x"},
		{"a bearer", `curl -H 'X: Bearer hunter2' host`, "host"},
		{"Slack's tokens", `xoxb-1-hunter2 xapp-1-hunter2 xoxe.xoxp-1-hunter2 _xoxb-hunter2 end`, "end"},
		{"a ticket", `wss://wss-primary.slack.com/link/?ticket=hunter2 end`, "end"},
		{"a hook", `post https://hooks.slack.com/commands/T1/2/hunter2 end`, "end"},
		{"a response URL", `http://127.0.0.1:9/response/T1/hunter2 end`, "end"},
		{"a private key", "-----BEGIN RSA PRIVATE KEY-----\nhunter2\n-----END RSA PRIVATE KEY----- end", " end"},
		{"a key that was cut", "-----BEGIN PRIVATE KEY-----\nhunter2", "BEGIN"},
		{"a JWT", `the session eyJhbGciOiJIUzI1NiJ9.eyJodW50ZXIyIjoxfQ.hunter2 is over`, "is over"},
		{"Stripe's keys", `refused sk_live_51hunter2000 and whsec_hunter2hunter2, rk_test_hunter2hunter2 end`, "end"},
		{"GitHub's tokens", `'ghp_hunter2hunter2hunter2' github_pat_11hunter2_hunter2hunter2 end`, "end"},
		{"keys of models", `Incorrect API key provided: sk-proj-hunter2hunter2hunter2. You`, ". You"},
		{"keys of clouds", `AIzaSyhunter2hunter2hunter2hunter2 ya29.hunter2 dop_v1_hunter2hunter2hunter2 end`, "end"},
		{"keys of databases", `npg_hunter2hunter2 vcp_hunter2hunter2hunter2 sbp_hunter2hunter2hunter2 sb_secret_hunter2hunter2 end`, "end"},
		{"a row", `Key (email)=(hunter2) already exists.`, "already exists."},
		{"a row with brackets", "Key (email)=(a)hunter2\nhunter2) already exists.", "already exists."},
		{"an expression", `Key (lower(email))=(hunter2) conflicts with existing key (lower(email))=(hunter2).`, "Key (lower(email))"},
		{"a failing row", "Failing row contains (1, hunter2\nhunter2).", "Failing row contains"},
		{"a value", "invalid input syntax for type integer: \"hunter2\nhunter2\"", "type integer"},
	}
	for _, tt := range tests {
		got := Redact(tt.text)
		if strings.Contains(got, "hunt") || !strings.Contains(got, tt.keep) {
			t.Errorf("%s: got %s, want no secret and %q kept", tt.name, got, tt.keep)
		}
	}
}

// Text without secrets stays unchanged, because operators need the log to find causes.
func TestRedactLeavesTextWithoutSecretsUnchanged(t *testing.T) {
	for _, text := range []string{
		"dial tcp 127.0.0.1:5432: connect: connection refused",
		"postgres://app@db.example:5432/shop?sslmode=require",
		"http://127.0.0.1:9180/readyz answered 503; mail ana@shop.example",
		`password authentication failed for user "app"`,
		"Key features of version 17",
		"SELECT token FROM session WHERE id = $1",
		`"@daily at 3" is not a schedule; task-management-service-for-everybody, risk_live_2, ghost_town_of_orders, gl-matrix`,
	} {
		if got := Redact(text); got != text {
			t.Errorf("Redact(%q) = %q, want it unchanged", text, got)
		}
	}
}

// Redact removes every part of a password, whatever characters it contains and wherever it is.
func TestRedactRemovesPasswordsWithAnyCharacters(t *testing.T) {
	odd := rapid.StringOfN(rapid.RuneFrom([]rune(`/@:?#[]!$&()*+,;=%"'\<>{}|^~-_.€`)), 0, 4, -1)
	rapid.Check(t, func(rt *rapid.T) {
		password := odd.Draw(rt, "before") + "hunter" + odd.Draw(rt, "between") + "hunter" + odd.Draw(rt, "after")
		quoted := strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(password)
		inJSON, _ := json.Marshal(map[string]string{"db_password": password, "host": "db"})
		spaced := strings.Replace(password, "hunter", "hunter ", 1)
		for _, text := range []string{
			"dial postgres://app:" + password + "@db:5432/shop failed",
			"parse postgres://app:" + spaced + "@db:5432/shop failed",
			"host=db password='" + quoted + "' user=app",
			"host=db password = '" + strings.Replace(quoted, "hunter", "hunter ", 1) + "' user=app",
			"ALTER ROLE app PASSWORD '" + strings.ReplaceAll(strings.ReplaceAll(password, `\`, ""), "'", "''") + "'",
			string(inJSON),
		} {
			if got := Redact(text); strings.Contains(got, "hunter") {
				rt.Fatalf("Redact(%q) = %q, want no part of the password", text, got)
			}
		}
	})
}

// The search for clues never skips a pattern that would match.
func TestRedactPrefilterSkipsNoMatchingPattern(t *testing.T) {
	pieces := rapid.SliceOf(rapid.SampledFrom([]string{
		"postgres", "redis", "https", "://", "a:b@c", "pass", "paſſword", "PASSWORD", "pwd", "phrase", "Secret", "toKen", "ticket", "signature", "api", "access", "_", "key", "Key",
		" (x)", "=(y)", "=", ":", " ", "'v'", "\"w\"", "$1", "$$", "Bearer ", "authorization: basic ", "xoxb-1", "xapp-2", "hooks.slack.com/", "/response/", "AGE-SECRET-KEY-1Q",
		"-----BEGIN ", "RSA ", "PRIVATE KEY-----", "Failing row contains", " (1)", "invalid input ", "syntax for ", "type", "\n",
	}))
	rapid.Check(t, func(rt *rapid.T) {
		text := strings.Join(pieces.Draw(rt, "text"), "")
		want := text
		for _, r := range secretPatterns {
			want = r.find.ReplaceAllString(want, r.replace)
		}
		if got := Redact(text); got != want {
			rt.Fatalf("Redact(%q) = %q, want %q as without the prefilter", text, got, want)
		}
	})
}

func TestPrintableEscapesInvisibleCharactersAndTruncates(t *testing.T) {
	tests := []struct {
		name, text string
		max        int
		want       string
	}{
		{"ordinary", "Größe 数 €", 20, "Größe 数 €"},
		{"cut", "abcdef", 3, "abc…"},
		{"just fits", "abc", 3, "abc"},
		{"no room", "abc", 0, "…"},
		{"less than no room", "abc", -1, "…"},
		{"lines and tabs", "a\nb\tc\x00", 20, `a\u000ab\u0009c\u0000`},
		{"right-to-left override", "a\u202eb", 20, `a\u202eb`},
		{"zero-width characters", "a\u200bb\u00adc\ufeffd", 20, `a\u200bb\u00adc\ufeffd`},
		{"fillers", "\u3164\u115f\uffa0\u034f\u2800", 20, `\u3164\u115f\uffa0\u034f\u2800`},
		{"tag character needs eight digits", "\U000e0041", 20, `\U000e0041`},
		{"half a character", "a\xffb", 20, `a\ufffdb`},
		{"a name with a heart", "Ana ❤\ufe0f", 20, "Ana ❤\ufe0f"},
	}
	for _, tt := range tests {
		if got := Printable(tt.text, tt.max); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

// Printable returns one line of visible characters for any input, and no more than promised.
func TestPrintableReturnsBoundedVisibleTextForAnyInput(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		text, maxLength := rapid.String().Draw(rt, "text"), rapid.IntRange(0, 50).Draw(rt, "max")
		got := Printable(text, maxLength)
		for _, r := range got {
			if unicode.Is(unicode.C, r) || unicode.In(r, unicode.Zl, unicode.Zp) {
				rt.Fatalf("%q contains %U, want only visible characters", got, r)
			}
		}
		if !utf8.ValidString(got) || utf8.RuneCountInString(got) > 10*maxLength+1 {
			rt.Fatalf("got %q, want valid UTF-8 of at most %d characters", got, 10*maxLength+1)
		}
	})
}

func TestSecretIsMaskedInFormattingJSONAndLogs(t *testing.T) {
	s := Secret("hunter2")
	asJSON, err := json.Marshal(map[string]any{"one": s, "in": struct{ URL Secret }{s}})
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{
		fmt.Sprintf("%s %v %+v %#v %q %x %d", s, s, s, s, s, s, s), fmt.Sprintf("%+v", struct{ URL Secret }{s}),
		string(asJSON), s.LogValue().String(),
	} {
		if strings.Contains(text, "hunter2") || strings.Contains(text, "68756e") || !strings.Contains(text, "***") {
			t.Errorf("printed as %s, want ***", text)
		}
	}
	if s.Reveal() != "hunter2" {
		t.Errorf("Reveal() = %s, want hunter2", s.Reveal())
	}
}

// Redact and Printable hide registered secrets everywhere, also if one secret starts with another.
func TestRegisteredSecretsAreRedacted(t *testing.T) {
	RegisterSecrets([]string{"plum7tree", "plum7tree-and-more"})
	defer registeredSecrets.Store(nil)
	for _, got := range []string{Redact("(plum7tree)xplum7tree-and-more!"), Printable("(plum7tree)xplum7tree-and-more!", 50)} {
		if got != "(***)x***!" {
			t.Errorf("got %q, want both secrets masked", got)
		}
	}
}
