package planner

import (
	"bytes"
	"fmt"
	"slices"
)

// section is one direction of a file that has both.
type section struct {
	tool *sectionFormat
	sql  []byte // with the line numbers of the file

	isOutsideTransaction bool
	messageEnds          []int // offsets in sql at which the tool splits it; none if it sends the section whole
	refusalReason        string
	needsTool            bool // the reason is no fault: the tool can run the section
}

// refuse keeps the first reason.
func (s *section) refuse(format string, args ...any) {
	if s.refusalReason == "" {
		s.refusalReason = fmt.Sprintf(format, args...)
	}
}

// sectionReader cuts a file into its sections. The syntax of a tool gets each line, and calls the reader's methods.
type sectionReader struct {
	up, down    *section // down is nil until its marker
	current     *section
	hasUpMarker bool
	line        int
}

type sectionSyntax interface {
	// readLine gets a line with its ending, and returns what the current section gets for it.
	readLine(r *sectionReader, line []byte) []byte
	finishFile(r *sectionReader)
}

// cutSections also returns the sections of a file that the tool refuses, because an older version may have applied it.
func (s *sectionFormat) cutSections(content []byte) (up, down *section) {
	r := &sectionReader{up: &section{tool: s}}
	r.current = r.up

	content, hasMark := bytes.CutPrefix(content, byteOrderMark)
	if hasMark {
		r.refuseFile("Line 1 begins with a byte order mark, which %s refuses. Save the file as UTF-8 without one.",
			s.tool)
	}
	if bytes.HasPrefix(content, []byte("\xff\xfe")) || bytes.HasPrefix(content, []byte("\xfe\xff")) {
		r.refuseFile("The file is UTF-16. Save it as UTF-8.")
	}

	syntax := s.newSyntax()
	for line := range bytes.Lines(content) {
		r.line++
		text := syntax.readLine(r, line)
		r.current.sql = append(r.current.sql, text...)
	}

	if !r.hasUpMarker {
		r.refuseFile("The file lacks the line “%s”. Add it as line 1.", s.upMarker)
	}
	syntax.finishFile(r)
	return r.up, r.down
}

func (s *sectionReader) refuseFile(format string, args ...any) {
	s.up.refuse(format, args...)
	s.current.refuse(format, args...)
}

func (s *sectionReader) beginUp() {
	if s.hasUpMarker {
		s.refuseFile("Line %d begins a second up section. Move it into a file of its own.", s.line)
	}
	s.hasUpMarker = true
}

// beginDown returns what replaces the marker, so that it does not look like that of another tool.
func (s *sectionReader) beginDown() []byte {
	if s.down != nil {
		s.refuseFile("Line %d begins a second down section. Remove that line.", s.line)
		return []byte("\n")
	}

	s.down = &section{tool: s.up.tool}
	s.current = s.down
	s.requireUpMarker()
	return bytes.Repeat([]byte("\n"), s.line)
}

func (s *sectionReader) requireUpMarker() {
	if !s.hasUpMarker {
		s.refuseFile("Line %d needs the line “%s” before it. Only comments with -- may come first.",
			s.line, s.up.tool.upMarker)
	}
}

func isLineComment(line []byte) bool { return bytes.HasPrefix(bytes.TrimSpace(line), []byte("--")) }

func isBlankLine(line []byte) bool { return len(bytes.TrimSpace(line)) == 0 }

// toFile omits empty lines at the end, so that a new down section is no edit of the up section.
func (s *section) toFile(whole *File) *File {
	if s == nil {
		return nil
	}

	sql := slices.Concat(bytes.TrimRight(s.sql, " \t\r\n"), []byte("\n"))
	s.sql = nil
	return &File{Path: whole.Path, SQL: sql, Sum: hexSum(sql), WholeSum: whole.Sum, section: s}
}

// NeedsTool reports whether the file is correct, but only its tool or the application can run it. It accepts nil.
func (f *File) NeedsTool() bool { return f != nil && f.section != nil && f.section.needsTool }
