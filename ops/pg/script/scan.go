package script

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// maxCommentDepth limits nested comments, since the parser's time for them grows with the square of their depth. maxDepth
// limits the depth of statements, since the parser's C code makes a nested call for each level, and an overflow of the stack
// ends the process. In a test with 8 MB of stack, 20,000 terms of 1+1+1… were enough for that.
const maxCommentDepth = 100

// scannedStatement is what the scanner knows about a statement. It ends with its semicolon.
type scannedStatement struct {
	start        int
	end          int
	words        int // 0 if there are only white space, comments and semicolons
	depth        int // an upper limit for the depth of the parser's tree
	commentDepth int // the deepest nesting of comments

	// These offsets are set for INSERT … VALUES. otherRowWords counts the words after the first row.
	rowsStart, firstRowEnd, lastRowEnd, otherRowWords int
}

// scanner finds the ends of statements without a parser, as psql does. Nothing runs because of its result alone. dbbot uses it
// to find statements that are too deep for the parser, and to split long files that the parser reads in parts.
type scanner struct {
	text          string
	offset        int
	current       scannedStatement
	levels        []nestingLevel // of brackets; the first level is the statement itself
	setOperations int
	firstLetters  string // of the first four words, to recognize CREATE FUNCTION and CREATE PROCEDURE
	previousWord  string // empty if another token followed
	bodyDepth     int    // of BEGIN ATOMIC … END
	inValues      bool   // in the rows of an INSERT
	firstRowWords int    // words up to the end of the first row
}

// nestingLevel measures the possible depth of the tree between two brackets, or between CASE and END. Expressions separated by commas,
// AND, OR or the words of a CASE are siblings, so their depths do not add up. A JOIN contains all joins before it.
type nestingLevel struct {
	depth, deepest int
	joinDepth      int
	isCase         bool
}

func (n *nestingLevel) beginSibling() { n.deepest, n.depth = max(n.deepest, n.depth), n.joinDepth }

// nextStatement returns the next statement. It returns false at the end of the text; the statement may then still contain comments.
func (s *scanner) nextStatement() (scannedStatement, bool) {
	*s = scanner{
		text: s.text, offset: s.offset, previousWord: s.previousWord,
		current: scannedStatement{start: s.offset}, levels: append(s.levels[:0], nestingLevel{}),
	}
	for s.offset < len(s.text) {
		if s.scanToken() {
			break
		}
	}
	for len(s.levels) > 1 {
		s.closeNestingLevel()
	}
	s.current.end = s.offset
	s.current.depth = max(s.levels[0].deepest, s.levels[0].depth) + s.setOperations
	return s.current, s.current.words > 0 || s.offset < len(s.text)
}

// scanToken reads one token, and reports whether the token ended the statement.
func (s *scanner) scanToken() (isEnd bool) {
	c := s.text[s.offset]
	kind, n := ops.NextSQLToken(s.text[s.offset:])
	if kind == ops.SQLBlank {
		s.current.commentDepth = max(s.current.commentDepth, commentNesting(s.text[s.offset:s.offset+n]))
		s.offset += n
		return false
	}
	top := &s.levels[len(s.levels)-1]
	switch {
	case c == ';' && len(s.levels) == 1 && s.bodyDepth == 0:
		s.offset++
		return true
	case c == ',' || c == ';':
		top.joinDepth = 0
		top.beginSibling()
		s.offset++
		return false
	}
	top.depth++
	s.current.words++
	s.inValues = s.inValues && (len(s.levels) > 1 || c == '(')
	previousWord := s.previousWord
	s.previousWord = ""
	switch {
	case c == '(' || c == '[':
		if s.inValues && s.current.rowsStart == 0 {
			s.current.rowsStart = s.offset
		}
		s.levels = append(s.levels, nestingLevel{})
		s.offset++
	case c == ')' || c == ']':
		s.closeNestingLevel()
		s.offset++
	default:
		start := s.offset
		s.offset += n
		if kind == ops.SQLWord {
			s.scanWord(previousWord, start)
		}
	}
	return false
}

func commentNesting(blank string) (deepest int) {
	depth := 0
	for i := 0; i+1 < len(blank); i++ {
		switch blank[i : i+2] {
		case "/*":
			depth++
			deepest, i = max(deepest, depth), i+1
		case "*/":
			depth, i = max(0, depth-1), i+1
		}
	}
	return deepest
}

func (s *scanner) closeNestingLevel() {
	if len(s.levels) == 1 {
		return
	}
	inner := s.levels[len(s.levels)-1]
	s.levels = s.levels[:len(s.levels)-1]
	s.levels[len(s.levels)-1].depth += max(inner.deepest, inner.depth)
	if len(s.levels) == 1 && s.inValues {
		s.recordValuesRowEnd()
	}
}

func (s *scanner) recordValuesRowEnd() {
	s.current.lastRowEnd = min(s.offset+1, len(s.text))
	if s.current.firstRowEnd == 0 {
		s.current.firstRowEnd = s.current.lastRowEnd
		s.firstRowWords = s.current.words
	}
	s.current.otherRowWords = s.current.words - s.firstRowWords
}

// maxKeywordBytes is one more than the length of the longest keyword in scanWord, "intersect", so that a longer word never
// matches a keyword.
const maxKeywordBytes = 10

// scanWord handles the word that begins at start and ends at the scanner's offset.
func (s *scanner) scanWord(previousWord string, start int) {
	word := strings.ToLower(s.text[start:min(s.offset, start+maxKeywordBytes)])
	s.previousWord = word
	isName := previousWord == "as" || s.isQualified(start)
	top := &s.levels[len(s.levels)-1]
	switch word {
	case "union", "intersect", "except":
		s.setOperations++
		top.beginSibling()
	case "and", "or":
		top.beginSibling()
	case "when", "then", "else":
		if top.isCase {
			top.beginSibling()
		}
	case "join":
		top.joinDepth = top.depth
	case "case":
		if !isName {
			s.levels = append(s.levels, nestingLevel{isCase: true})
			return
		}
	case "end":
		if top.isCase && !isName {
			s.closeNestingLevel()
			return
		}
	case "values":
		s.inValues = len(s.levels) == 1 && strings.HasPrefix(s.firstLetters, "i")
	}
	if len(s.firstLetters) < 4 {
		s.firstLetters += word[:1]
	}
	s.trackFunctionBody(previousWord, word)
}

func (s *scanner) isQualified(offset int) bool { return offset > 0 && s.text[offset-1] == '.' }

// functionInitials are the initials of CREATE FUNCTION, CREATE PROCEDURE, CREATE OR REPLACE FUNCTION and CREATE OR REPLACE
// PROCEDURE.
var functionInitials = []string{"cf", "cp", "corf", "corp"}

// trackFunctionBody tracks BEGIN ATOMIC … END in the definition of a function or procedure, much as psql does.
func (s *scanner) trackFunctionBody(previousWord, word string) {
	hasPrefix := func(initials string) bool { return strings.HasPrefix(s.firstLetters, initials) }
	if len(s.levels) > 1 || !slices.ContainsFunc(functionInitials, hasPrefix) {
		return
	}
	switch {
	case word == "atomic" && previousWord == "begin":
		s.bodyDepth++
	case word == "end" && s.bodyDepth > 0:
		s.bodyDepth--
	}
}
