package requests

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"unicode"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// planIdentityBytes only has to tell two plans of one database apart.
const planIdentityBytes = 6

// IdentifyShortPlan returns a word that changes with the SQL or the warnings of a plan. It ignores the figures in
// warnings, such as the number of calls, because they change all the time.
func IdentifyShortPlan(plan answer.View) string {
	var texts []string
	for _, part := range plan.Parts {
		switch {
		case part.Code != nil:
			texts = append(texts, part.Code.Text)
		case part.Section != nil && part.Section.Severity >= ops.Warning:
			texts = append(texts, keepLetters(strings.Join(part.FormatLines(), "")))
		}
	}

	sum := sha256.Sum256([]byte(strings.Join(texts, "\x00")))
	return hex.EncodeToString(sum[:planIdentityBytes])
}

func keepLetters(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) }), "")
}
