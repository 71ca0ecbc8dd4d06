package ops

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// secretValuePattern matches a value in quotes, whose closing quote may be cut off, or everything up to the next white space. It hides too
// much rather than too little.
const secretValuePattern = `(?:\\?'(?:[^'\\]|\\[^'"]|''|\\')*(?:'|$)|\\"[^"]*(?:"|$)|"(?:[^"\\]|\\.)*(?:"|$)|\S+)`

// secretPatterns finds secrets in text. The order matters: URLs come first, because a password in a URL may look like the start of another
// secret. A pattern can only match if the text contains one of its clues, in lower case. To search for the clues first is cheap, and most
// texts contain none.
var secretPatterns = []secretPattern{
	// user:password@ up to the last @ of the word, also in an invalid URL. The password in a database's URL may contain blanks, so that
	// pattern goes up to the last @ of the line.
	{lazyregexp.New(`(?i)\b((?:postgres(?:ql)?|pgx5?|rediss?)://[^\s:@]*):.*@`), `$1:***@`, []string{"://"}},
	{lazyregexp.New(`([a-zA-Z][a-zA-Z0-9+.-]*://[^\s:@]*):\S*@`), `$1:***@`, []string{"://"}},
	// password = 'x', DB_PASSWORD=x, "client_secret": "x", Token:x, sslpassword=x
	{
		lazyregexp.New(`(?is)([\w-]*` + SecretNamePattern(InText) + `[\w-]*[\\"']{0,2}\s*[=:]\s*)` + secretValuePattern),
		`$1***`, ListSecretNames(InText),
	},
	{lazyregexp.New(`(?is)\b(password\s+)(?:e?'(?:[^'\\]|''|\\.)*(?:'|$)|\$\w*\$.*)`), `$1***`, []string{"password"}}, // CREATE ROLE … PASSWORD '…'
	{lazyregexp.New(`(?i)\b(bearer\s+|authorization:\s*\w+\s+)\S+`), `$1***`, []string{"bearer", "authorization"}},
	slackTokens,
	webhookPaths,
	{lazyregexp.New(`(https?://hooks\.slack[^/\s]*/)\S+`), `$1***`, []string{"hooks.slack"}},
	{lazyregexp.New(`(https?://[^/\s]+/(?:response|actions|commands)/)\S+`), `$1***`, []string{"://"}}, // response URLs
	ageKeys,
	apiKeys,
	privateKeys,
	// row values in PostgreSQL's error details, which may contain brackets and line breaks
	{lazyregexp.New(`(?is)\b(key \(.*?\))=\(.*\)`), `$1=(***)`, []string{"key ("}},
	{lazyregexp.New(`(?is)(failing row contains) \(.*`), `$1 (***)`, []string{"failing row contains"}},
	{lazyregexp.New(`(?is)(invalid input (?:syntax|value) for [^:"]*:? )".*`), `$1***`, []string{"invalid input"}},
}

// apiKeyPatterns match the keys of well-known services, according to their documentation. apiKeyPrefixes are the clues for these patterns:
// the starts of the keys, in lower case.
var (
	apiKeyPatterns = []string{
		`[srp]k_(?:live|test)_\w{8,}`, `whsec_[\w+/=]{8,}`, `sk-[\w-]{16,}`, // Stripe, and its webhooks; OpenAI, Anthropic and their like
		`gh[a-z]_\w{16,}`, `github_pat_\w{16,}`, `gl[a-z]{2,8}-[\w.-]{16,}`, `ATBB\w{16,}`, `ATATT\w[\w=-]{16,}`, // GitHub, GitLab, Atlassian
		`eyJ[\w-]{6,}\.[\w-]{6,}(?:\.[\w-]*)*`,                                          // JSON Web Tokens
		`(?:AKIA|ASIA)[A-Z0-9]{12,}`, `AIza[\w-]{20,}`, `ya29\.[\w-]+`, `GOCSPX-[\w-]+`, // Amazon, Google
		`do[opr]_v1_\w{16,}`, `dapi[0-9a-f]{32}`, `hf_\w{16,}`, `hvs\.[\w-]{16,}`, // DigitalOcean, Databricks, Hugging Face, Vault
		`npg_\w{8,}`, `napi_\w{16,}`, `vc[a-z]_\w{16,}`, `sbp_\w{16,}`, `sb_secret_\w{8,}`, `pscale_\w+_[\w.-]{16,}`, // Neon, Vercel, Supabase, PlanetScale
		`dbbot_agent_\w{16,}`, `npm_\w{16,}`, `pypi-[\w-]{16,}`, // dbbot, npm, PyPI
		`SG\.[\w-]{8,}\.[\w-]{8,}`, `sntry[a-z]_[\w+/=]{16,}`, `shp[a-z]{2}_\w{16,}`, // SendGrid, Sentry, Shopify
	}
	apiKeyPrefixes = strings.Fields(`k_live_ k_test_ whsec_ sk- gh github_pat_ gl atbb atatt eyj akia asia aiza ya29. gocspx- _v1_ dapi hf_ hvs.
		npg_ napi_ vc sbp_ sb_secret_ pscale_ dbbot_agent_ npm_ pypi- sg. sntry shp`)
)

// registeredSecrets has the secrets of this process's configuration.
var registeredSecrets atomic.Pointer[secretList]

type secretList struct {
	values   []string
	replacer *strings.Replacer
}

// RegisterSecrets makes Redact and Printable hide these values wherever they appear.
func RegisterSecrets(values []string) {
	values = slices.Clone(values)
	slices.SortFunc(values, func(a, b string) int { return len(b) - len(a) }) // longer ones first, because a secret may start with another one
	var pairs []string
	for _, value := range values {
		pairs = append(pairs, value, secretMask)
	}
	registeredSecrets.Store(&secretList{values, strings.NewReplacer(pairs...)})
}

// maskRegisteredSecrets searches first, because the replacer copies even a text without a secret.
func maskRegisteredSecrets(s string) string {
	secrets := registeredSecrets.Load()
	isInText := func(secret string) bool { return strings.Contains(s, secret) }
	if secrets == nil || !slices.ContainsFunc(secrets.values, isInText) {
		return s
	}
	return secrets.replacer.Replace(s)
}

// Redact removes passwords, tokens, response URLs, keys and row values from text for logs and messages. It is the last line of defence:
// secrets should not get into such text at all. Redact before you shorten a text, because Redact does not recognize half a secret.
func Redact(s string) string {
	s = maskRegisteredSecrets(s)
	lower := strings.ReplaceAll(strings.ToLower(s), "ſ", "s") // (?i) also matches ſ
	for _, r := range secretPatterns {
		if r.hasClueIn(lower) {
			s = r.find.ReplaceAllString(s, r.replace)
		}
	}
	return s
}

// Secret is text that fmt, slog, JSON and YAML do not print. Only Reveal returns it. There is one gap: for %v of a struct, fmt does not
// call the methods of unexported fields. So never print a struct with a Secret in an unexported field.
type Secret string

const secretMask = "***"

func (s Secret) Reveal() string { return string(s) }

// Format prints *** for every verb.
func (s Secret) Format(f fmt.State, _ rune) { fmt.Fprint(f, secretMask) }

func (s Secret) LogValue() slog.Value { return slog.StringValue(secretMask) }

// MarshalText writes *** to JSON and YAML, because secrets must not be stored there.
func (s Secret) MarshalText() ([]byte, error) { return []byte(secretMask), nil }
