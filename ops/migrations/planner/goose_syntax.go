package planner

import (
	"bytes"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// maxGooseLineBytes is the length from which goose cannot read a line.
const maxGooseLineBytes = 4 << 20

// gooseSyntax follows the lines of a file. goose knows no SQL: it splits at lines that end in a semicolon.
type gooseSyntax struct {
	blockLine     int // of the open `StatementBegin`; 0 outside a block
	variablesLine int // of `ENVSUB ON`; 0 while that is off

	messageStart    int  // offset in the current section
	hasBegunMessage bool // after any line that is no comment, even one of spaces
	unsentLine      int  // the last one with text since the message began; 0 if there is none
}

func (g *gooseSyntax) readLine(r *sectionReader, line []byte) []byte {
	if len(line) > maxGooseLineBytes {
		r.refuseFile("Line %d has more than 4 megabytes, which goose cannot read. Split it.", r.line)
	}
	text := bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r")) // as goose does, also in strings
	line = slices.Concat(text, []byte("\n"))

	switch {
	case isLineComment(text) && bytes.Contains(text, []byte("+goose")):
		return g.readAnnotation(r, line)
	case !g.hasBegunMessage && (isLineComment(text) || len(text) == 0):
		return line
	case isBlankLine(text):
		g.hasBegunMessage = r.hasUpMarker
		return line
	}

	r.requireUpMarker()
	g.hasBegunMessage, g.unsentLine = true, r.line
	if g.variablesLine > 0 && r.current.refusalReason == "" {
		r.current.refuse("Line %d turns on ENVSUB, and dbbot lacks your environment variables.", g.variablesLine)
		r.current.needsTool = true
	}
	if g.blockLine == 0 && endsGooseStatement(text) {
		g.endMessage(r.current, line)
	}
	return line
}

var gooseTrailingComment = lazyregexp.New(`(?s)(?:^|\s)--.*`)

func endsGooseStatement(line []byte) bool {
	text := string(line)
	if strings.Contains(text, "--") {
		text = gooseTrailingComment.ReplaceAllString(text, "")
	}
	return strings.HasSuffix(strings.TrimSpace(text), ";")
}

func (g *gooseSyntax) endMessage(s *section, lastLine []byte) {
	g.messageStart = len(s.sql) + len(lastLine)
	g.hasBegunMessage, g.unsentLine = false, 0
	s.messageEnds = append(s.messageEnds, g.messageStart)
}

func (g *gooseSyntax) readAnnotation(r *sectionReader, line []byte) []byte {
	if line[0] != '-' {
		r.refuseFile("The annotation in line %d is indented, which goose refuses. Remove the spaces.", r.line)
	}

	before, after, _ := strings.Cut(strings.ReplaceAll(string(line), "--", ""), "+goose")
	switch strings.ToLower(strings.TrimSpace(before + after)) {
	case "up":
		r.beginUp()
	case "down":
		g.finishSection(r)
		return r.beginDown()
	case "statementbegin":
		r.requireUpMarker()
		g.requireClosedBlock(r)
		g.blockLine = r.line
	case "statementend":
		return g.endBlock(r, line)
	case "no transaction":
		r.up.isOutsideTransaction = true
	case "envsub on":
		g.variablesLine = r.line
	case "envsub off":
		g.variablesLine = 0
	default:
		r.refuseFile("Line %d has an annotation that goose does not know. Correct it, or remove “+goose”.", r.line)
	}
	return line
}

// endBlock adds the semicolon that the last statement of a block may lack.
func (g *gooseSyntax) endBlock(r *sectionReader, line []byte) []byte {
	if g.blockLine == 0 {
		r.refuseFile("Line %d ends a block that has no beginning. %s", r.line, gooseBlockFix)
	}
	if lacksSemicolon(r.current.sql[g.messageStart:]) {
		line = slices.Concat([]byte("; "), line)
	}

	g.blockLine = 0
	g.endMessage(r.current, line)
	return line
}

func lacksSemicolon(sql []byte) (isLacking bool) {
	for len(sql) > 0 {
		kind, length := ops.NextSQLToken(sql)
		if kind != ops.SQLBlank {
			isLacking = sql[0] != ';'
		}
		sql = sql[length:]
	}
	return isLacking
}

func (g *gooseSyntax) requireClosedBlock(r *sectionReader) {
	if g.blockLine > 0 {
		r.refuseFile("The block from line %d has no end. Add the line “-- +goose StatementEnd”.", g.blockLine)
	}
}

func (g *gooseSyntax) finishSection(r *sectionReader) {
	g.requireClosedBlock(r)
	if g.unsentLine > 0 {
		r.current.refuse("goose finds no semicolon at the end of line %d. Add one.", g.unsentLine)
	}

	*g = gooseSyntax{variablesLine: g.variablesLine}
	if r.down != nil { // after a second marker, the section continues
		g.messageStart = len(r.down.sql)
	}
}

func (g *gooseSyntax) finishFile(r *sectionReader) {
	g.finishSection(r)
	if r.down != nil {
		r.down.isOutsideTransaction = r.up.isOutsideTransaction
	}
}
