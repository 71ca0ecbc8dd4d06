// Package script splits an SQL file into statements and classifies them, with PostgreSQL's own parser.
// Read script.go first.
package script

import (
	"slices"
	"sort"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

type Script struct {
	// Statements are in the order of the file, and their texts joined are the file. There are none if the file is empty, or has
	// a ParseError or RefusalReason.
	Statements     []Statement
	ParseError     string // why the parser could not read the file. The file can still run, but is risky, since nobody has checked it
	RefusalReason  string // why the file cannot run at all, as a sentence
	Mode           RunMode
	AllowComments  []AllowComment
	PrismaWarnings []string // Prisma's own warnings about lost data, from the beginning of the file
}

// Statement is a statement with its semicolon, and the white space and comments before it.
type Statement struct {
	Text               string
	Line               int            // of the first word, from 1
	Offset             int            // of Text in the file, in bytes
	Tag                string         // PostgreSQL's command tag, for example "CREATE TABLE"
	Node               *pg_query.Node // an INSERT has only its first row here; in a long file, INSERTs into the same columns share a node
	ForbidsTransaction bool           // PostgreSQL refuses the statement inside a transaction, or a later one that needs its result
	IsFollowedByCommit bool           // its tool ends a message with it, outside a transaction

	NeedsVersion       int  // the oldest PostgreSQL version that understands the statement; 0 if all supported ones do
	MovesPartitionRows bool // SPLIT PARTITION or MERGE PARTITIONS. Node only detaches a partition

	IsConditional bool   // the statement is in a DO block with an IF
	OnlyEvaluates bool   // besides its SQL statements, the DO block only has expressions, as in RAISE and PERFORM
	OnlyChecks    bool   // like OnlyEvaluates, and the block only tests conditions: IF … THEN RAISE
	OnlyRepeats   bool   // like OnlyEvaluates, but the block may also have loops
	HandledErrors string // the errors that its DO block handles, for example "duplicate_object"

	column int         // column in which Text begins, from 0
	block  []Statement // see ExecutedStatements
}

type RunMode string

const (
	InTransaction RunMode = "transaction" // all statements in one transaction of dbbot
	OneByOne      RunMode = "alone"       // each statement on its own, since at least one cannot run in a transaction
	AsWritten     RunMode = "as written"  // in one batch, since the file controls its own transactions or could not be parsed
)

// AllowComment is a comment `-- dbbot:allow <rule> <reason>`. It silences a rule of package lint for the statement after it or
// around it, or before it on the same line.
type AllowComment struct {
	Rule      string
	Reason    string // a comment without a reason has no effect
	Statement int    // index; -1 if the file could not be parsed
	Line      int
}

// Parse parses a file. It never fails: ParseError and RefusalReason report a file that cannot be parsed. ParseError contains no
// strings or numbers of the file, since they could be secret.
func Parse(sql []byte) Script { return parse(sql, explainUnendedTransaction) }

// ParseCommittedAtEnd is like Parse, for a file whose tool sends COMMIT after it. The file may leave a transaction open.
func ParseCommittedAtEnd(sql []byte) Script {
	return parse(sql, func(Statement) string { return "" })
}

// parse calls refuseOpen with the statement that begins a transaction that is still open at the end of the file.
func parse(sql []byte, refuseOpen func(begin Statement) (reason string)) Script {
	if problem := encodingProblem(sql); problem != "" {
		return Script{RefusalReason: problem, Mode: AsWritten}
	}
	text := string(sql)
	if problem := breakpointProblem(text); problem != "" {
		return Script{RefusalReason: problem, Mode: AsWritten}
	}
	s := Script{Mode: AsWritten, PrismaWarnings: readPrismaWarnings(text)}
	statements, err := splitStatements(text)
	if err != nil {
		s.ParseError, s.RefusalReason = explainParseError(text, err)
		s.AllowComments = findAllowComments(text, nil)
		return s
	}
	s.RefusalReason = findRefusalReason(statements, refuseOpen)
	if s.RefusalReason != "" {
		return s
	}
	s.ParseError = findChangedStringSyntax(statements)
	if s.ParseError != "" {
		s.AllowComments = findAllowComments(text, nil)
		return s
	}
	separateNewEnumValues(statements)
	s.Statements = statements
	s.Mode = chooseRunMode(statements)
	s.AllowComments = findAllowComments(text, statements)
	return s
}

func chooseRunMode(statements []Statement) RunMode {
	mode := InTransaction
	for _, s := range statements {
		switch {
		case sqltree.IsTransactionBoundary(s.Node), s.SetsTransactionMode(): // a transaction of dbbot begins with queries of the history
			return AsWritten
		case s.ForbidsTransaction:
			mode = OneByOne
		}
	}
	return mode
}

// IsOneTransaction reports whether PostgreSQL applies or undoes all statements together.
func (s Script) IsOneTransaction() bool {
	return s.Mode == InTransaction || s.Mode == AsWritten && s.AtomicGroupEnd(0) == len(s.Statements)
}

// IsOnePlainTransaction is IsOneTransaction for a file that allows queries before its statements, and commits them.
func (s Script) IsOnePlainTransaction() bool {
	isUnusual := func(statement Statement) bool {
		control := statement.Node.GetTransactionStmt()
		isCommit := control.GetKind() == pg_query.TransactionStmtKind_TRANS_STMT_COMMIT && !control.GetChain()
		isPlainBegin := sqltree.BeginsTransaction(statement.Node) && len(control.GetOptions()) == 0
		isOtherControl := control != nil && !isCommit && !isPlainBegin
		return isOtherControl || statement.SetsTransactionMode() || statement.ForbidsTransaction
	}
	return s.ParseError == "" && s.IsOneTransaction() && !slices.ContainsFunc(s.Statements, isUnusual)
}

// AtomicGroupEnd returns the index after the last statement that PostgreSQL applies or undoes together with statement n. The
// file must not run in one transaction of dbbot.
func (s Script) AtomicGroupEnd(firstStatement int) (endIndex int) {
	if s.Mode == OneByOne {
		return firstStatement + 1
	}
	hasBegun := false
	for i := firstStatement; i < len(s.Statements); i++ {
		statement := s.Statements[i]
		switch {
		case statement.EndsTransaction():
			return i + 1
		case statement.ForbidsTransaction && !hasBegun:
			return max(i, firstStatement+1)
		case statement.IsFollowedByCommit:
			return i + 1
		case sqltree.IsTransactionBoundary(statement.Node):
			hasBegun = true
		}
	}
	return len(s.Statements)
}

var allowPattern = lazyregexp.New(`^--\s*dbbot:allow\s+(\S+)\s*(.*?)\s*$`)

// findAllowComments uses PostgreSQL's scanner, so that the same text inside a string does not count.
func findAllowComments(text string, statements []Statement) []AllowComment {
	if !strings.Contains(text, "dbbot:allow") {
		return nil
	}
	scan, err := pg_query.Scan(text)
	if err != nil {
		return nil
	}
	var comments []AllowComment
	line, countedTo := 1, 0
	for _, t := range scan.GetTokens() {
		if t.GetToken() != pg_query.Token_SQL_COMMENT {
			continue
		}
		match := allowPattern.FindStringSubmatch(text[t.GetStart():t.GetEnd()])
		if match == nil {
			continue
		}
		start := int(t.GetStart())
		line += strings.Count(text[countedTo:start], "\n")
		countedTo = start
		comments = append(comments, AllowComment{
			Rule: match[1], Reason: match[2], Line: line, Statement: statementOfComment(text, start, statements),
		})
	}
	return comments
}

func statementOfComment(text string, offset int, statements []Statement) int {
	i := sort.Search(len(statements), func(i int) bool { return statements[i].Offset > offset }) - 1
	if i < 1 {
		return i
	}
	before := text[statements[i].Offset:offset]
	isBeforeFirstWord := ops.FirstSQLTokenOffset(statements[i].Text) > len(before)
	if isBeforeFirstWord && !strings.Contains(before, "\n") {
		return i - 1 // the comment follows the previous statement on the same line
	}
	return i
}

var prismaWarningBlock = lazyregexp.New(`(?s)^\s*/\*\s*\n\s*Warnings:\s*\n(.*?)\*/`)

// readPrismaWarnings reads the comment that Prisma writes at the beginning of a file that loses data. It returns one entry for
// each item of the list.
func readPrismaWarnings(text string) []string {
	block := prismaWarningBlock.FindStringSubmatch(text)
	if block == nil {
		return nil
	}
	var warnings []string
	for line := range strings.Lines(block[1]) {
		line = strings.TrimSpace(line)
		item, isItem := strings.CutPrefix(line, "- ")
		switch {
		case isItem:
			warnings = append(warnings, item)
		case line != "" && len(warnings) > 0:
			warnings[len(warnings)-1] += " " + line
		}
	}
	return warnings
}
