package rest

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// ErrTokenRefused is among the causes of an error if a service has refused the token, or a request with it.
var ErrTokenRefused = errors.New("the token was refused")

// QuoteReason returns a sentence with a service's reason for a refusal, or "" if it gave none.
func QuoteReason(service, reason string) string {
	reason = strings.TrimSuffix(PrintableFirstLine(reason, maxQuotedLength), ".")
	if reason == "" {
		return ""
	}
	return service + " says: “" + quoteReplacer.Replace(reason) + "”."
}

// quoteReplacer removes what ops.Words reads as markup, and what would seem to end the quotation.
var quoteReplacer = strings.NewReplacer("`", "'", `"`, "'", "“", "'", "”", "'")

// lifetimeLimitText is in GitHub's answer if an organization allows only tokens that expire sooner. That answer has no
// code (https://github.com/NixOS/org/issues/247).
const lifetimeLimitText = "token's lifetime"

// explainRefusedToken explains the statuses 401 and 403.
func (s *Service) explainRefusedToken(refusal *Refusal, cause error) error {
	message := s.Name + " does not accept the token."
	advice := s.TokenHint
	if s.TokenSource.Variable != "" {
		advice = s.TokenSource.AdviseReplacement()
	}

	switch {
	case refusal.Status == http.StatusUnauthorized || refusal.isTokenInvalid:
	case strings.Contains(refusal.Message, lifetimeLimitText):
		message = s.Name + " does not accept the token, because it lasts longer than the organization allows."
	default:
		message = s.Name + " does not allow the token to do this."
		advice = s.TokenHint
	}

	return &ops.Error{
		Message: message,
		Hint:    strings.TrimSpace(QuoteReason(s.Name, refusal.Message) + " " + advice),
		Cause:   MarkTokenRefused(cause),
	}
}

// MarkTokenRefused lets errors.Is find ErrTokenRefused in an error, without changing its text.
func MarkTokenRefused(err error) error { return refusedTokenError{err} }

type refusedTokenError struct{ error }

func (r refusedTokenError) Unwrap() []error { return []error{r.error, ErrTokenRefused} }

// hideToken removes the token from an answer. ops.Redact does not know a token that somebody has just typed.
func (s *Service) hideToken(answer []byte) []byte {
	if len(s.Token) < minHiddenTokenLength {
		return answer
	}
	return bytes.ReplaceAll(answer, []byte(s.Token.Reveal()), fmt.Append(nil, s.Token))
}

// minHiddenTokenLength protects ordinary words, of which a shorter token may be a part.
const minHiddenTokenLength = 8
