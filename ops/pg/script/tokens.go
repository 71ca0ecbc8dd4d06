package script

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v6"
)

// HaveSameTokens reports whether two texts differ only in comments, spacing and the case of keywords. The body of a
// function is one token, because PostgreSQL stores it as it is written.
func HaveSameTokens(a, b string) bool {
	tokensOfA, errOfA := listTokens(a)
	tokensOfB, errOfB := listTokens(b)
	return errOfA == nil && errOfB == nil && slices.Equal(tokensOfA, tokensOfB)
}

// SumTokens returns a checksum that is equal for texts with the same tokens. It is empty if sql cannot be scanned.
func SumTokens(sql string) string {
	tokens, err := listTokens(sql)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(tokens, "\x00"))))
}

// FindSearchWord returns a part in lower case that each text with the same tokens has, apart from letter case. It is
// the first line of the longest token.
func FindSearchWord(sql string) (word string) {
	tokens, _ := listTokens(sql) // none after an error
	for _, token := range tokens {
		if line, _, _ := strings.Cut(token, "\n"); len(line) > len(word) {
			word = line
		}
	}
	return strings.ToLower(word)
}

func listTokens(sql string) (tokens []string, _ error) {
	sql = strings.ReplaceAll(strings.TrimPrefix(sql, "\ufeff"), "\r\n", "\n")
	scanned, err := pg_query.Scan(sql)

	all := scanned.GetTokens()
	for i, token := range all {
		end := len(sql)
		if i+1 < len(all) {
			end = int(all[i+1].GetStart())
		}
		text := strings.TrimSpace(sql[token.GetStart():end])

		switch {
		case token.GetToken() == pg_query.Token_SQL_COMMENT, token.GetToken() == pg_query.Token_C_COMMENT:
		case token.GetKeywordKind() != pg_query.KeywordKind_NO_KEYWORD:
			tokens = append(tokens, strings.ToLower(text))
		default:
			tokens = append(tokens, text)
		}
	}

	for len(tokens) > 0 && tokens[len(tokens)-1] == ";" { // formatters add the last one
		tokens = tokens[:len(tokens)-1]
	}
	return tokens, err
}
