package archive

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// This file counts rows in the output of pg_dump while it passes. That needs no lock and no time on the server, runs no
// user's functions, and counts exactly what a restore will bring back.

// How pg_dump compresses the data in an archive. dbbot requests no compression. Its earlier versions requested zstd from PostgreSQL 16 on.
const uncompressed, gzipCompressed, zstdCompressed = 0, 1, 3

// UnknownRows is the number of rows if the data have an unsupported compression.
const UnknownRows = -1

// EndMarker is the line after the last row of a table. No row has such a line.
const EndMarker = "\\.\n"

// trailingLines is the number of lines after the last row of a table: "\." and two empty lines.
const trailingLines = 3

// decoders are reused, since a dump can have many tables.
var decoders = sync.Pool{New: func() any {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)) // without goroutines, so that a decoder need not be closed
	if err != nil {
		panic(err) // the options are constants
	}
	return decoder
}}

// lineCounter counts the line breaks that pass through it. COPY writes a line break in a value as \n, so each row is one line.
type lineCounter struct {
	to    io.Writer
	lines int64
}

func (l *lineCounter) Write(p []byte) (int, error) {
	l.lines += int64(bytes.Count(p, []byte{'\n'}))
	return l.to.Write(p)
}

func (l *lineCounter) copyFrom(text io.Reader) error {
	_, err := io.Copy(l, text)
	return err
}

func (r *Reader) CanReadData() bool {
	return r.IsKnownFormat && (r.compression == uncompressed || r.compression == zstdCompressed)
}

// ReadRows passes the rows of a table to consume, in the format of COPY. from must begin at the offset that NextData
// returned.
func (r *Reader) ReadRows(from io.Reader, consume func(io.Reader) error) error {
	return decompress(&chunkReader{archive: r.withInput(from)}, r.compression, consume)
}

// ReadLargeObjects passes each large object to consume. from must begin at the offset that NextData returned.
func (r *Reader) ReadLargeObjects(from io.Reader, consume func(oid uint32, content io.Reader) error) error {
	return r.withInput(from).visitLargeObjects(func(oid uint32, data io.Reader) error {
		return decompress(data, r.compression, func(content io.Reader) error { return consume(oid, content) })
	})
}

func (r *Reader) withInput(from io.Reader) *Reader {
	return &Reader{input: bufio.NewReaderSize(from, bufferSize), intSize: r.intSize}
}

func (r *Reader) visitLargeObjects(visit func(oid uint32, data io.Reader) error) error {
	for oid := r.readInt(); oid != 0 && r.err == nil; oid = r.readInt() {
		data := &chunkReader{archive: r}
		if err := visit(uint32(oid), data); err != nil {
			return err
		}
		data.discard()
	}
	return r.readError()
}

func decompress(data io.Reader, compression int, consume func(io.Reader) error) error {
	if compression == uncompressed {
		return consume(data)
	}
	decoder, _ := decoders.Get().(*zstd.Decoder)
	defer decoders.Put(decoder)
	if err := decoder.Reset(data); err != nil {
		return err
	}
	defer func() { _ = decoder.Reset(nil) }() // releases the data
	return consume(decoder)
}

// chunkReader reads the data of one entry in the custom format. The data consist of chunks, each after its length.
type chunkReader struct {
	archive   *Reader
	remaining int // bytes of the current chunk
	ended     bool
}

// ensureUnreadChunk reads the length of the next chunk if the current one is finished. It returns false at the end of the data.
func (c *chunkReader) ensureUnreadChunk() (hasData bool) {
	r := c.archive
	if c.remaining == 0 && !c.ended && r.err == nil {
		c.remaining = r.readInt()
		c.ended = c.remaining == 0
	}
	if c.remaining < 0 && r.err == nil {
		r.err = fmt.Errorf("the archive has a chunk of %d bytes", c.remaining)
	}
	return !c.ended && r.err == nil
}

// Read fills p from several chunks, since pg_dump writes one chunk for each row.
func (c *chunkReader) Read(p []byte) (n int, err error) {
	for n < len(p) && c.ensureUnreadChunk() {
		var count int
		count, c.archive.err = c.archive.input.Read(p[n:min(len(p), n+c.remaining)])
		n += count
		c.remaining -= count
	}
	switch {
	case n > 0:
		return n, nil
	case c.ended:
		return 0, io.EOF
	}
	return 0, c.archive.readError()
}

func (c *chunkReader) discard() {
	for c.ensureUnreadChunk() {
		c.archive.discard(c.remaining)
		c.remaining = 0
	}
}
