package script

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/pganalyze/pg_query_go/v6/parser"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// refusableWord matches what every readable file with a RefusalReason contains.
var refusableWord = lazyregexp.New(`(?i)\\|\b(?:copy|begin|start|commit|end|rollback|abort|prepare)\b`)

// RefusalReason returns Script.RefusalReason without parsing most files.
func RefusalReason(sql []byte) string {
	if problem := encodingProblem(sql); problem != "" || !refusableWord.Match(sql) {
		return problem
	}
	return Parse(sql).RefusalReason
}

// encodingProblem returns why the file is not UTF-8 text that a server could run. The result is empty if it is.
func encodingProblem(sql []byte) string {
	switch {
	case bytes.HasPrefix(sql, []byte("\xff\xfe")), bytes.HasPrefix(sql, []byte("\xfe\xff")):
		return "The file is UTF-16. Save it as UTF-8."
	case bytes.HasPrefix(sql, []byte("\xef\xbb\xbf")):
		return "The file begins with a byte order mark, which PostgreSQL cannot read. Save it as UTF-8 without one."
	case bytes.IndexByte(sql, 0) >= 0:
		return fmt.Sprintf("Line %d has a zero byte. Save the file as UTF-8 text.", lineAt(sql, bytes.IndexByte(sql, 0)))
	case !utf8.Valid(sql):
		return fmt.Sprintf("Line %d is not UTF-8. Save the file as UTF-8.", lineAt(sql, invalidUTF8Offset(sql)))
	}
	return ""
}

func invalidUTF8Offset(sql []byte) int {
	for i := 0; i < len(sql); {
		r, n := utf8.DecodeRune(sql[i:])
		if r == utf8.RuneError && n <= 1 {
			return i
		}
		i += n
	}
	return len(sql)
}

func lineAt(sql []byte, offset int) int {
	return 1 + bytes.Count(sql[:min(offset, len(sql))], []byte("\n"))
}

type parseError struct {
	message string
	offset  int // in bytes
	start   int // offset of the text that the parser got
}

func (p *parseError) Error() string { return p.message }

// newParseError converts the parser's error about a part of the text. start is the offset of the part.
func newParseError(err error, part string, start int) error {
	converted := &parseError{message: removeQuotedLiteral(err.Error()), offset: start + len(part), start: start}
	if e, ok := errors.AsType[*parser.Error](err); ok && e.Cursorpos > 0 {
		converted.offset = start + byteOffset(part, e.Cursorpos-1)
	}
	return converted
}

// explainParseError returns the values of Script.ParseError and Script.RefusalReason for an error of splitStatements. If psql
// would understand the text, but the server does not, the file is refused.
func explainParseError(text string, err error) (problem, refusalReason string) {
	e, ok := errors.AsType[*parseError](err)
	if !ok {
		return "dbbot could not split the file into statements", ""
	}
	if n := findCopyFromStdin(text[:e.offset]); n > 0 {
		return "", copyFromStdinMessage(lineAt([]byte(text), n))
	}
	if strings.HasPrefix(text[e.offset:], `\`) {
		return "", explainPsqlCommands(text, e.offset)
	}

	problem = fmt.Sprintf("%s (line %d)", e.message, lineAt([]byte(text), e.offset))
	if i := findInvisibleCharacter(text[e.start:], e.offset-e.start); i >= 0 {
		r, _ := utf8.DecodeRuneInString(text[e.start+i:])
		problem += fmt.Sprintf("; line %d has %s", lineAt([]byte(text), e.start+i), describeInvisibleCharacter(r))
	}
	return problem, ""
}

func byteOffset(text string, runes int) int {
	for i := range text {
		if runes == 0 {
			return i
		}
		runes--
	}
	return len(text)
}

// maxPsqlCommands is the number of psql commands after the first that a message names. To find each, the text is parsed again.
const maxPsqlCommands = 4

// explainPsqlCommands names the lines with psql commands, beginning with the one at the offset, and says what to write instead.
// pg_dump writes two.
func explainPsqlCommands(text string, offset int) string {
	var otherLines []string
	firstLine, command := lineAt([]byte(text), offset), psqlCommand.FindString(text[offset:])
	for next := offset; len(otherLines) < maxPsqlCommands; {
		end := next + len(psqlCommandLine.FindString(text[next:]))
		text = text[:next] + strings.Repeat(" ", end-next) + text[end:]
		_, err := splitStatements(text)
		e, ok := errors.AsType[*parseError](err)
		if !ok || e.offset < end || !psqlCommandLine.MatchString(text[e.offset:]) {
			break
		}
		next = e.offset
		otherLines = append(otherLines, strconv.Itoa(lineAt([]byte(text), next)))
	}
	message := fmt.Sprintf("Line %d is a psql command (%s), which PostgreSQL does not know.", firstLine, ops.PrintableName(command))
	switch command {
	case `\i`, `\ir`, `\include`, `\include_relative`:
		message += " Replace it with the content of that file."
	case `\copy`:
		message += " Write INSERT statements instead."
	case `\g`, `\gx`:
		message += " Write a semicolon instead."
	default:
		message += " Remove it."
	}
	if len(otherLines) > 0 {
		message += " The same applies to " + ops.Plural(len(otherLines), "line ", "lines ") + strings.Join(otherLines, ", ") + "."
	}
	return message
}

// psqlCommandLine matches a psql command up to the end of its line. It does not match \. at the end of COPY rows.
var psqlCommandLine = lazyregexp.New(`^\\[^.\r\n][^\r\n]*`)

var psqlCommand = lazyregexp.New(`^\\[a-zA-Z_!?.]*`)

var nearClause = lazyregexp.New(`(?s) at or near "(.*)"$`)

var singleWord = lazyregexp.New(`^(?:[\p{L}_][\p{L}\p{N}_]{0,62}|[^\p{L}\p{N}\s'"$]{1,2})$`)

// removeQuotedLiteral removes the text at which the parser stopped from its message, unless the text is a single word. A string
// could contain a secret.
func removeQuotedLiteral(message string) string {
	match := nearClause.FindStringSubmatchIndex(message)
	if match != nil && !singleWord.MatchString(message[match[2]:match[3]]) {
		message = message[:match[0]]
	}
	return ops.RedactedExcerpt(message)
}

var copyFromStdin = lazyregexp.New(`(?is)\bcopy\b[^;]*\bfrom\s+stdin\b[^;]*;`)

// findCopyFromStdin returns the offset of a COPY … FROM stdin, or 0. before is the text before the point where the parser
// stopped, since the parser stops at the rows after such a COPY.
func findCopyFromStdin(before string) int {
	for _, match := range copyFromStdin.FindAllStringIndex(before, 20) {
		statements, err := splitStatements(before[:match[1]])
		if err == nil && len(statements) > 0 && isCopyFromStdin(statements[len(statements)-1]) {
			last := statements[len(statements)-1]
			return last.Offset + ops.FirstSQLTokenOffset(last.Text) + 1
		}
	}
	return 0
}

func copyFromStdinMessage(line int) string {
	return fmt.Sprintf("Line %d copies rows from stdin, which only works in psql. "+
		"Write INSERT statements instead, as pg_dump --inserts does.", line)
}

func isCopyFromStdin(s Statement) bool {
	c := s.Node.GetCopyStmt()
	return c != nil && c.GetFilename() == "" && !c.GetIsProgram() && c.GetIsFrom()
}

// findRefusalReason returns why dbbot cannot run the statements although the parser accepts them. The result is empty if dbbot can
// run them.
func findRefusalReason(statements []Statement, refuseOpen func(Statement) string) string {
	for _, s := range statements {
		c := s.Node.GetCopyStmt()
		switch {
		case isCopyFromStdin(s):
			return copyFromStdinMessage(s.Line)
		case c != nil && c.GetFilename() == "" && !c.GetIsProgram():
			return fmt.Sprintf("Line %d copies rows to stdout, which nobody reads.", s.Line)
		}
	}
	return findTransactionProblem(statements, refuseOpen)
}

// findTransactionProblem returns a problem with the transactions that the file itself begins. A statement that forbids transactions
// can run in none of them. DO blocks and calls of procedures may work, so they are no problem.
func findTransactionProblem(statements []Statement, refuseOpen func(Statement) string) string {
	var open *Statement // the statement that began the open transaction
	for i, s := range statements {
		transaction := s.Node.GetTransactionStmt()
		runsUnknownCode := s.Node.GetDoStmt() != nil || s.Node.GetCallStmt() != nil
		switch {
		case sqltree.BeginsTransaction(s.Node), transaction.GetChain():
			open = &statements[i]
		case sqltree.IsTransactionBoundary(s.Node):
			open = nil
		case open != nil && s.ForbidsTransaction && !runsUnknownCode:
			return fmt.Sprintf("Line %d (%s) cannot run in a transaction, but line %d begins one. "+
				"Move it after the COMMIT.", s.Line, s.Tag, open.Line)
		}
	}
	if open != nil {
		return refuseOpen(*open)
	}
	return ""
}

func explainUnendedTransaction(begin Statement) string {
	return fmt.Sprintf("Line %d (%s) begins a transaction that the file does not end, so PostgreSQL rolls it back. "+
		"Add COMMIT at the end.", begin.Line, begin.Tag)
}

// findChangedStringSyntax reports a SET of standard_conforming_strings to off. From there on, the server reads backslashes in
// strings in another way than the parser here.
func findChangedStringSyntax(statements []Statement) string {
	for _, s := range statements {
		v := s.Node.GetVariableSetStmt()
		if !strings.EqualFold(v.GetName(), "standard_conforming_strings") {
			continue
		}
		isSetToOn := len(v.GetArgs()) == 1 && isTrue(v.GetArgs()[0])
		if !isSetToOn {
			return fmt.Sprintf("line %d changes standard_conforming_strings", s.Line)
		}
	}
	return ""
}
