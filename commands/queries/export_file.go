package queries

import (
	"bufio"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/query"
)

// exportFile collects an export on disk until it is complete, so that nobody gets a part of it. The file has no name,
// so the system deletes it even if dbbot is killed.
type exportFile struct {
	file        *os.File
	buffer      *bufio.Writer
	encoder     answer.CSVEncoder
	line        []byte
	size        int
	hasNonASCII bool
}

func newExportFile(encoder answer.CSVEncoder) (*exportFile, error) {
	file, err := os.CreateTemp("", "dbbot-export-")
	if err != nil {
		return nil, temporaryFileError(err)
	}

	f := &exportFile{file: file, buffer: bufio.NewWriterSize(file, 64<<10), encoder: encoder}
	if err := os.Remove(file.Name()); err != nil {
		f.discard()
		return nil, temporaryFileError(err)
	}
	return f, nil
}

func (e *exportFile) discard() {
	_ = e.file.Close() //nolint:errcheck // nobody needs the content any more
}

func (e *exportFile) WriteHeader(columns []query.Column) error {
	e.line = e.encoder.AppendHeader(e.line[:0], ops.Map(columns, func(c query.Column) string { return c.Name }))
	return e.writeLine()
}

func (e *exportFile) WriteRow(values [][]byte) error {
	e.line = e.encoder.AppendRow(e.line[:0], values)
	return e.writeLine()
}

func (e *exportFile) writeLine() error {
	e.size += len(e.line)
	if e.size+len(answer.ByteOrderMark) > query.MaxExportBytes {
		return query.ErrExportTooLarge
	}

	e.hasNonASCII = e.hasNonASCII || slices.ContainsFunc(e.line, func(b byte) bool { return b >= utf8.RuneSelf })
	if _, err := e.buffer.Write(e.line); err != nil {
		return temporaryFileError(err)
	}
	return nil
}

// finish writes the rest to the disk.
func (e *exportFile) finish() error {
	if err := e.buffer.Flush(); err != nil {
		return temporaryFileError(err)
	}
	return nil
}

// openForPrograms returns the content after finish.
func (e *exportFile) openForPrograms() (content io.Reader, size int) {
	return io.NewSectionReader(e.file, 0, int64(e.size)), e.size
}

// openForSpreadsheets is openForPrograms with a byte order mark, if the content needs one.
func (e *exportFile) openForSpreadsheets() (content io.Reader, size int) {
	content, size = e.openForPrograms()
	if !e.hasNonASCII {
		return content, size
	}
	return io.MultiReader(strings.NewReader(answer.ByteOrderMark), content), size + len(answer.ByteOrderMark)
}

func temporaryFileError(cause error) error {
	return &ops.Error{
		Message: "dbbot could not write a temporary file in " + ops.PrintableName(os.TempDir()) + ".",
		Hint:    "dbbot's operator can free space there, or set TMPDIR to another folder.", Cause: cause,
	}
}
