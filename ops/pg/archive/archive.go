// Package archive reads and writes archives of pg_dump in their own format. It counts the rows of each table, and
// loads the definitions into a database, for restores and rehearsals. Read archive.go first, then load.go.
package archive

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Contents is what an archive contains according to its own data.
type Contents struct {
	Tables           map[int]*Entry // those with rows, by Entry.ID
	LargeObjectCount int64
	IsKnownFormat    bool // if false, the other fields are unknown
}

// PostgreSQL 12 to 18 write archives of these versions. Version 1.15 changed how the compression is stored, and 1.16
// added the kind of a relation.
const oldestVersion, newestVersion = 0x10e, 0x110

var ErrNoArchive = errors.New("that is no archive of pg_dump")

// Reader reads an archive (pg_backup_archiver.c, pg_backup_custom.c).
type Reader struct {
	Contents
	Entries     []*Entry // in the archive's order; empty in ReadContents
	SessionSQL  string   // settings for sessions that run the entries' SQL: encoding, strings, search path
	input       *bufio.Reader
	inputBytes  *countingReader // counts the bytes that input has read, including its buffer
	version     int
	intSize     int
	offsetSize  int
	format      byte
	compression int    // of the data
	skipData    func() // skips the data that NextData has found; nil if somebody has read them
	err         error  // the first error
}

type countingReader struct {
	io.Reader
	n int64
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.n += int64(n)
	return n, err
}

// The format of an archive that is a stream, and the kinds of its blocks.
const (
	customFormat                 = 1
	dataBlock, largeObjectsBlock = 1, 3
)

const bufferSize = 512 << 10

// Open reads the table of contents, unless the archive has an unknown format.
func Open(from io.Reader) (*Reader, error) {
	r := newReader(from)
	err := r.readTableOfContents(func(e *Entry) { r.Entries = append(r.Entries, e) })
	return r, err
}

func newReader(from io.Reader) *Reader {
	read := &countingReader{Reader: from}
	return &Reader{input: bufio.NewReaderSize(read, bufferSize), inputBytes: read, Contents: Contents{Tables: map[int]*Entry{}}}
}

// position returns the number of bytes of the archive that were read.
func (r *Reader) position() int64 { return r.inputBytes.n - int64(r.input.Buffered()) }

// readTableOfContents calls visit for each entry, unless the archive has an unknown format.
func (r *Reader) readTableOfContents(visit func(*Entry)) error {
	if r.readHeader() {
		r.IsKnownFormat = true
		for n := r.readInt(); n > 0 && r.err == nil; n-- {
			visit(r.readEntry())
		}
	}
	return r.readError()
}

// ReadContents reads an archive in the custom format completely, and counts its rows. It does not interpret an archive in an unknown
// format. openRows may be nil. Otherwise its writer gets the rows of a table with their end marker, and must not fail.
func ReadContents(from io.Reader, openRows func(*Entry) io.Writer) (Contents, error) {
	r := newReader(from)
	err := r.readTableOfContents(func(*Entry) {}) // the entries would only take memory
	if err != nil {
		return r.Contents, err
	}
	if !r.IsKnownFormat {
		_, err = io.Copy(io.Discard, r.input)
		return r.Contents, err
	}
	for err == nil {
		var e *Entry
		e, _, err = r.NextData()
		if err == nil {
			r.countRows(e, openRows)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return r.Contents, err
}

// readError returns the first error. The end of the input is an unexpected one here.
func (r *Reader) readError() error {
	if errors.Is(r.err, io.EOF) {
		r.err = io.ErrUnexpectedEOF
	}
	return r.err
}

// readHeader reads the part before the table of contents. It returns false if the format is unknown or the header
// cannot be read.
func (r *Reader) readHeader() (isKnownFormat bool) {
	magic, err := r.input.Peek(5)
	if len(magic) == 0 {
		r.err = err
		if errors.Is(err, io.EOF) {
			r.err = ErrNoArchive
		}
		return false
	}
	if string(magic) != "PGDMP" {
		r.err = ErrNoArchive
		return false
	}
	_, _ = r.input.Discard(5) // was peeked
	r.version = int(r.readByte())<<8 | int(r.readByte())
	r.readByte() // revision
	r.intSize, r.offsetSize, r.format = int(r.readByte()), int(r.readByte()), r.readByte()
	isKnownVersion := r.version >= oldestVersion && r.version <= newestVersion
	if !isKnownVersion || r.intSize > 8 || r.err != nil {
		return false
	}
	if r.version >= 0x10f {
		r.compression = int(r.readByte())
	} else if r.readInt() != 0 {
		r.compression = gzipCompressed
	}
	for range 7 { // the creation time
		r.readInt()
	}
	for range 3 { // name of the database, versions of server and pg_dump
		r.skipText()
	}
	return r.err == nil
}

// NextData finds the data of the next table, or the next large objects. offset is their position in the archive.
// NextData skips data that nobody has read. After the last data it returns io.EOF.
func (r *Reader) NextData() (e *Entry, offset int64, err error) {
	for r.err == nil {
		if skip := r.skipData; skip != nil {
			r.skipData = nil
			skip()
			continue
		}
		if _, err := r.input.Peek(1); err != nil { // an archive may end only here
			return nil, 0, err
		}
		kind, id := r.readByte(), r.readInt()
		offset = r.position()
		switch {
		case r.err != nil:
		case kind == dataBlock:
			r.skipData = func() { (&chunkReader{archive: r}).discard() }
			if e := r.Tables[id]; e != nil {
				return e, offset, nil
			}
		case kind == largeObjectsBlock:
			r.skipData = func() { _ = r.visitLargeObjects(func(uint32, io.Reader) error { return nil }) } // r.err has its error
			return &Entry{ID: id, Kind: KindLargeObjects}, offset, nil
		default:
			r.err = fmt.Errorf("the archive has a block of kind %d", kind)
		}
	}
	return nil, 0, r.readError()
}

// TakeRemainingInput returns the rest of the archive, beginning with the data that NextData has found.
func (r *Reader) TakeRemainingInput() io.Reader {
	r.skipData = nil
	return r.input
}

// countRows counts the rows of the table, or the large objects, that NextData has found.
func (r *Reader) countRows(e *Entry, openRows func(*Entry) io.Writer) {
	r.skipData = nil
	if e.Kind == KindLargeObjects {
		_ = r.visitLargeObjects(func(uint32, io.Reader) error { r.LargeObjectCount++; return nil }) // r.err has its error
		return
	}

	rows := &lineCounter{to: io.Discard}
	if openRows != nil {
		rows.to = openRows(e)
	}
	data := &chunkReader{archive: r}
	isCounted := r.CanReadData() && decompress(data, r.compression, rows.copyFrom) == nil // the next reader reports damaged data
	data.discard()

	e.Rows = UnknownRows
	if isCounted {
		e.Rows = rows.lines - trailingLines
	}
	e.IsComplete = r.err == nil && (!isCounted || e.Rows >= 0) // truncated data lack the trailing lines
}

func (r *Reader) readByte() byte {
	if r.err != nil {
		return 0
	}
	var b byte
	b, r.err = r.input.ReadByte()
	return b
}

// readInt reads a sign and intSize bytes, the lowest byte first.
func (r *Reader) readInt() (n int) {
	if r.err != nil {
		return 0
	}
	b, err := r.input.Peek(1 + r.intSize)
	if err != nil {
		r.err = err
		return 0
	}
	for i, part := range b[1:] {
		n |= int(part) << (8 * i)
	}
	if b[0] != 0 {
		n = -n
	}
	_, r.err = r.input.Discard(len(b))
	return n
}

// readText reads a string. It allocates no more memory than the text needs, even if a damaged archive claims a huge
// length.
func (r *Reader) readText() string {
	n := r.readInt()
	if n <= 0 || r.err != nil {
		return ""
	}
	var text strings.Builder
	_, r.err = io.CopyN(&text, r.input, int64(n))
	return text.String()
}

func (r *Reader) skipText() { r.discard(r.readInt()) }

func (r *Reader) discard(n int) {
	if n <= 0 || r.err != nil {
		return
	}
	_, r.err = r.input.Discard(n)
}
