package script

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	pg_query "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// Limits for the parser's trees. A tree takes about fifty times the memory of its text: 20 MB of small statements took 0.9 GB.
// So a long file is parsed statement by statement, without its rows of data, and a file with more statements than anybody can
// review is not analysed.
const (
	maxWholeBytes = 256 << 10 // largest file that is parsed at once
	maxTrees      = 20_000    // for one file; INSERTs into the same columns share a tree
	maxWords      = 200_000   // in one statement without its rows
)

// splitStatements splits the text after each semicolon that ends a statement. The parser is that of PostgreSQL 17, so it
// handles dollar quotes, nested comments and function bodies as the server does. Errors are *parseError.
func splitStatements(text string) ([]Statement, error) {
	terminated := strings.ReplaceAll(text, drizzleBreakpoint, terminatedBreakpoint)
	scanned, err := scanStatements(terminated)
	if err != nil {
		return nil, err
	}
	c := splitter{text: terminated, originalText: text, line: 1}
	if len(text) <= maxWholeBytes {
		err = c.parseWholeText()
	} else {
		err = c.parseEachStatement(scanned)
	}
	if err != nil && len(text) <= maxWholeBytes { // one of the statements may need a newer parser
		newer := splitter{text: terminated, originalText: text, line: 1, acceptsNewerSyntax: true}
		if newer.parseEachStatement(scanned) == nil {
			c, err = newer, nil
		}
	}
	// Nobody knows what a procedure does. A procedure that commits works only outside of transactions, and as the only
	// statement of a file.
	if err == nil && len(c.statements) == 1 && c.statements[0].Node.GetCallStmt() != nil {
		c.statements[0].ForbidsTransaction = true
	}
	return c.statements, err
}

// scanStatements returns the statements as the scanner sees them. It returns an error if the parser could not handle them.
func scanStatements(text string) ([]scannedStatement, error) {
	s := scanner{text: text}
	var statements []scannedStatement
	for {
		p, ok := s.nextStatement()
		switch {
		case p.depth > maxDepth:
			start := p.start + ops.FirstSQLTokenOffset(text[p.start:p.end])
			return nil, &parseError{message: "a statement is too long or too deeply nested", offset: start}
		case p.commentDepth > maxCommentDepth:
			return nil, &parseError{message: "comments are nested too deeply", offset: p.start}
		case !ok:
			return statements, nil
		}
		statements = append(statements, p)
	}
}

// Drizzle ends a statement at drizzleBreakpoint, even without a semicolon. The parser gets a text of the same length that has one.
const (
	drizzleBreakpoint    = "--> statement-breakpoint"
	terminatedBreakpoint = ";-- statement-breakpoint"
)

var sqlAfterBreakpoint = lazyregexp.New(drizzleBreakpoint + `[ \t]+[^\s-]`)

// breakpointProblem finds SQL in the line of a breakpoint. For PostgreSQL it is a comment, but drizzle-kit runs it.
func breakpointProblem(text string) (refusalReason string) {
	found := sqlAfterBreakpoint.FindStringIndex(text)
	if found == nil {
		return ""
	}
	return fmt.Sprintf("Line %d has SQL after %s, which drizzle-kit runs and PostgreSQL ignores. Put it into a new line.",
		1+strings.Count(text[:found[0]], "\n"), drizzleBreakpoint)
}

type splitter struct {
	acceptsNewerSyntax bool

	text         string // with semicolons at Drizzle's breakpoints
	originalText string
	start        int // offset of the next statement
	line         int // at start
	column       int // at start, in characters from 0
	statements   []Statement
}

// addStatement adds the statement between the end of the previous one and end.
func (s *splitter) addStatement(end int, n *pg_query.Node) {
	if end > 0 && end <= len(s.originalText) && strings.HasPrefix(s.originalText[end-1:], drizzleBreakpoint) {
		end--
	}
	text := s.originalText[s.start:end]
	first := ops.FirstSQLTokenOffset(text)
	statement := Statement{Text: text, Offset: s.start, Line: s.line + strings.Count(text[:first], "\n"), Node: n, column: s.column}
	if last := len(s.statements) - 1; last >= 0 && s.statements[last].Node == n { // another INSERT with the same node
		statement.Tag = s.statements[last].Tag
	} else {
		statement.Tag = commandTag(n)
		statement.ForbidsTransaction = forbidsTransaction(n)
		statement.block = parseDoBlock(statement)
	}
	s.statements = append(s.statements, statement)
	s.start = end
	s.line += strings.Count(text, "\n")
	if last := strings.LastIndexByte(text, '\n'); last >= 0 {
		s.column, text = 0, text[last+1:]
	}
	s.column += utf8.RuneCountInString(text)
}

// parseWholeText parses the whole text at once, and lets the parser find the ends of the statements.
func (s *splitter) parseWholeText() error {
	tree, err := pg_query.Parse(s.text)
	if err != nil {
		return newParseError(err, s.text, 0)
	}
	for i, raw := range tree.GetStmts() {
		end := len(s.text)
		if i+1 < len(tree.GetStmts()) {
			end = int(raw.GetStmtLocation()+raw.GetStmtLen()) + len(";")
		}
		dropOtherRows(raw.GetStmt())
		s.addStatement(end, raw.GetStmt())
	}
	return nil
}

// dropOtherRows drops all rows of an INSERT but the first. No check needs the others, and there can be many.
func dropOtherRows(n *pg_query.Node) {
	rows := n.GetInsertStmt().GetSelectStmt().GetSelectStmt()
	if len(rows.GetValuesLists()) > 1 {
		rows.ValuesLists = []*pg_query.Node{rows.GetValuesLists()[0]}
	}
}

func (s *splitter) parseEachStatement(statements []scannedStatement) error {
	insertNodes := map[string]*pg_query.Node{} // keys are the results of insertTextWithoutRows
	nodeCount := 0
	for i, p := range statements {
		if p.words == 0 {
			continue
		}
		end := p.end
		if onlyBlanksFollow(statements[i+1:]) {
			end = len(s.text)
		}
		key := insertTextWithoutRows(s.text, p)
		n, needsVersion := insertNodes[key], 0
		if n == nil {
			nodeCount++
			if nodeCount > maxTrees || p.words-p.otherRowWords > maxWords {
				start := p.start + ops.FirstSQLTokenOffset(s.text[p.start:p.end])
				return &parseError{message: "the file is too long to analyse", offset: start}
			}
			withFirstRow := s.text[p.start:p.end]
			if p.lastRowEnd > 0 {
				withFirstRow = s.text[p.start:p.firstRowEnd] + s.text[p.lastRowEnd:p.end]
			}
			var err error
			n, err = parseSingleStatement(withFirstRow, p.start)
			if err != nil && s.acceptsNewerSyntax {
				n, needsVersion = parseNewerSyntax(withFirstRow)
			}
			if n == nil {
				return err
			}
		}
		if key != "" {
			insertNodes[key] = n
		}
		s.addStatement(end, n)
		added := &s.statements[len(s.statements)-1]
		added.NeedsVersion = needsVersion
		if needsVersion > 0 {
			added.MovesPartitionRows = partitionMove.MatchString(MaskLiterals(added.Text))
		}
	}
	return nil
}

// onlyBlanksFollow reports whether only white space, comments and semicolons are left.
func onlyBlanksFollow(rest []scannedStatement) bool {
	return !slices.ContainsFunc(rest, func(p scannedStatement) bool { return p.words > 0 })
}

// insertTextWithoutRows returns the text of an INSERT without its rows, or "" for any other statement.
func insertTextWithoutRows(text string, p scannedStatement) string {
	if p.lastRowEnd == 0 {
		return ""
	}
	head := text[p.start:p.rowsStart]
	return head[ops.FirstSQLTokenOffset(head):] + text[p.lastRowEnd:p.end]
}

var errNotOneStatement = errors.New("a statement ends unexpectedly")

// parseSingleStatement parses sql, which must be a single statement. start is its offset in the file.
func parseSingleStatement(sql string, start int) (*pg_query.Node, error) {
	tree, err := pg_query.Parse(sql)
	switch {
	case err != nil:
		return nil, newParseError(err, sql, start)
	case len(tree.GetStmts()) != 1:
		return nil, newParseError(fmt.Errorf("%w (%d)", errNotOneStatement, len(tree.GetStmts())), "", start)
	}
	return tree.GetStmts()[0].GetStmt(), nil
}

// SplitAsSupabase returns the statements of a file as the Supabase CLI stores them: without the final semicolon and surrounding
// white space. A comment belongs to the statement after it. A comment at the end of the file is an entry of its own.
func SplitAsSupabase(sql string) []string {
	s := scanner{text: sql}
	statements := []string{}
	for hasMore := true; hasMore; {
		var p scannedStatement
		p, hasMore = s.nextStatement()
		text := strings.TrimSpace(strings.TrimRight(sql[p.start:p.end], ";"))
		if text != "" {
			statements = append(statements, text)
		}
	}
	return statements
}
