// Package secrets checks the secrets of applications: whether they are set, long enough and not publicly known. It also
// knows the names of secret columns, keys that are public, and placeholders. Its findings never contain a value or anything that
// helps to guess one. Read secrets.go first.
package secrets

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// DefaultMinLength is the default minimum length of a secret, in characters. RFC 7518 (3.2) requires at least 256 bits for an HS256 key.
const DefaultMinLength = 32

type Secret struct {
	Name      string     // the name of the variable: JWT_SECRET
	Value     ops.Secret // empty if it is not set
	MinLength int        // in characters; 0 means DefaultMinLength
}

const (
	// maxRepeatedLength is the length up to which isRepetitive finds a repeated piece.
	maxRepeatedLength = 16
	maxNameLength     = 60
)

// Check returns one finding for each secret, in the same order.
func Check(secrets []Secret) (findings []ops.Finding) {
	nameByValue := map[ops.Secret]string{}
	for _, s := range secrets {
		finding := s.finding()
		earlier, isReused := nameByValue[s.Value]
		if !isReused {
			nameByValue[s.Value] = s.printableName()
		}
		if isReused && finding.Severity == ops.OK {
			finding.Severity, finding.Summary = ops.Warning, "same value as "+earlier
			finding.Why = "Anyone who learns one of them has the other, too."
			finding.Fix = ops.Words("Give each its own value: " + s.generateCommand())
		}
		findings = append(findings, finding)
	}
	return findings
}

func (s Secret) printableName() string { return ops.Printable(s.Name, maxNameLength) }

func (s Secret) minLength() int { return cmp.Or(s.MinLength, DefaultMinLength) }

// generateCommand returns a shell command that generates a long enough secret. Each byte becomes two hexadecimal digits.
func (s Secret) generateCommand() string {
	return fmt.Sprintf("openssl rand -hex %d", max((s.minLength()+1)/2, DefaultMinLength/2))
}

func (s Secret) finding() ops.Finding {
	finding := ops.Finding{
		Topic: ops.Topic{ID: "secret", Title: "Secret " + s.printableName()}, Severity: ops.Critical,
		Fix: ops.Textf("Set it to a new random value: %v", ops.Code(s.generateCommand())),
	}
	value := s.Value.Reveal()
	switch {
	case value == "":
		finding.Summary, finding.Why = "not set", "The application runs without it, or with a default that anyone can look up."
	case IsWellKnown(value):
		finding.Summary, finding.Why = "a publicly known value", "It is in sample code and in attackers' lists."
	case isRepetitive(value):
		finding.Summary, finding.Why = "easy to guess: repetitions or sequences", "Its length does not help."
	case utf8.RuneCountInString(value) < s.minLength():
		finding.Summary = fmt.Sprintf("shorter than %d characters", s.minLength())
		finding.Why = "Attackers can find a short secret by trying values offline."
	default:
		return ops.Finding{
			Topic: finding.Topic, Severity: ops.OK,
			Summary: fmt.Sprintf("set, at least %d characters, and not a known default", s.minLength()),
		}
	}
	return finding
}

// isRepetitive reports whether a value is as weak as a much shorter one: it repeats a piece ("aaaa", "abcabcabc"), consists mostly of
// sequences ("0123456789abcdef") or has very few different characters. Of 32 random decimal digits, fewer than 7 are different only once in
// fifty thousand times.
func isRepetitive(value string) bool {
	neighbours, characters := 0, map[rune]bool{}
	for i := range len(value) - 1 {
		if difference := int(value[i+1]) - int(value[i]); difference == 1 || difference == -1 {
			neighbours++
		}
		period := i + 1
		if period <= min(maxRepeatedLength, len(value)/2) && value[period:] == value[:len(value)-period] {
			return true
		}
	}
	for _, r := range value {
		characters[r] = true
	}
	isMostlySequence := neighbours*3 > len(value)*2
	hasFewCharacters := len(characters) < min(7, len(value)/5+1)
	return len(value) > 3 && (isMostlySequence || hasFewCharacters)
}

// knownSamples are secrets from documentation and default configurations that many people copy. They look random, but attackers try them
// first.
var knownSamples = []string{
	"192b9bdd22ab9ed4d12e236c78afcb9a393ec15f71bbf5dc987d54727823bcbf", // Flask
	"09d25e094faa6ca2556c818166b7a9563b93f7099f6f0f4caa6cf63b88e8d3e7", // FastAPI
	"404e635266556a586e3272357538782f413f4428472b4b6250645367566b5970", // tutorials of Spring Security
	"sw2ycwtib9zpoohopsmm",                 // Grafana
	"255d861b-5ea1-5996-9aa3-922530ec40b1", // Directus
	"6116487b-cda1-52c2-b5b5-c8022c45e263", // Directus
	"thistokenisnotsosecretchangeit",       // Symfony
}

// commonWordsPattern matches values that consist only of words that people write instead of a secret, short numbers and separators:
// "changeme", "your-256-bit-secret", "super_secret_jwt_token_with_at_least_32_characters_long".
var commonWordsPattern = lazyregexp.New(`^(?:[^a-z0-9]*(?:` + strings.Join(strings.Fields(`
	a an and any app application at be by change changed changeit changeme default dev develop development do example fake fix
	for foo foobar bar baz generate generated here i in insecure insert is it least local localhost long me min minimum modified
	must my new no not of only or please prod production put random replace replaced replacement required safe sample set
	shared should so some something string strong super test testing that the this to todo tobemodified ultra unsafe use value very
	with you your
	admin api auth authentication bit bits byte bytes char character characters chars cookie credential cookies database db encryption
	hash jwt key keyboard cat letmein login master next nextauth pass passw0rd passwd password passphrase phrase pepper postgres private
	qwerty qwertyuiop asdf asdfgh zxcvbn redis refresh root salt secret secrets secretkey server session sessions shh+ sign signing signature
	token tokens user username welcome access`), "|") + `)[^a-z0-9]*[0-9]{0,4})+[^a-z0-9]*$`)

// IsWellKnown reports whether a value consists of common words or is a known sample.
func IsWellKnown(value string) bool {
	value = strings.ToLower(strings.TrimSpace(value))
	return slices.Contains(knownSamples, value) || commonWordsPattern.MatchString(value) ||
		strings.HasPrefix(value, "django-insecure-") // Django puts this in front of generated secrets that are only for development
}
