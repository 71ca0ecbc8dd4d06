package planner

import (
	"bytes"
	"fmt"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

var (
	// downMarker matches the comments with which tools begin the down migration in a file with both directions: goose,
	// sql-migrate, micrate, dbmate, rambler, MyBatis and tern.
	downMarker = lazyregexp.New(`(?i)^--(?:` +
		`\s*(?:\+(?:goose|migrate|micrate)\s+down|migrate:down|rambler\s+down|//\s*@undo)\b|` +
		`--\s*create above / drop below\s*----)`)

	// The markers of node-pg-migrate are ordinary words, so they count only together.
	pairedUpMarker   = lazyregexp.New(`(?i)^--[\s-]*up\s+migration[\s-]*$`)
	pairedDownMarker = lazyregexp.New(`(?i)^--[\s-]*down\s+migration[\s-]*$`)
)

// FindDownMarker returns the start and the end of the comment with which another tool begins the file's down section.
// It returns nil if there is none, or if no statement follows. Text in strings and block comments is no marker.
func (f *File) FindDownMarker() []int {
	var marker, pairedMarker []int
	hasPairedUp := false

	start := len(f.SQL) - len(bytes.TrimPrefix(f.SQL, []byte("\uFEFF")))
	for start < len(f.SQL) && marker == nil {
		_, length := ops.NextSQLToken(f.SQL[start:])
		end := start + length
		switch token := f.SQL[start:end]; {
		case !bytes.HasPrefix(token, []byte("--")):
		case downMarker.Match(token):
			marker = []int{start, end}
		case pairedUpMarker.Match(token):
			hasPairedUp = true
		case pairedMarker == nil && pairedDownMarker.Match(token):
			pairedMarker = []int{start, end}
		}
		start = end
	}

	if marker == nil && hasPairedUp {
		marker = pairedMarker
	}
	if marker == nil || marker[1]+ops.FirstSQLTokenOffset(f.SQL[marker[1]:]) == len(f.SQL) {
		return nil
	}
	return marker
}

// checkNoDownSection refuses an up file with both directions, because dbbot runs whole files.
func (f *File) checkNoDownSection() error {
	marker := f.FindDownMarker()
	if marker == nil || f.section != nil && f.section.refusalReason != "" { // that reason names the cause
		return nil
	}

	line := 1 + bytes.Count(f.SQL[:marker[0]], []byte("\n"))
	return &ops.Error{
		Message: fmt.Sprintf("dbbot does not run %s: line %d, “%s”, begins another tool's down migration.",
			ops.PrintableName(f.Path), line, ops.PrintableName(string(f.SQL[marker[0]:marker[1]]))),
		Hint: "Run the file with that tool, or remove its down section.",
	}
}
