package archive

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// DirectoryArchive is an archive in the directory format. Only this format allows pg_dump to use several sessions.
type DirectoryArchive struct {
	Dir string
	// CompletionOrder orders entries by the time at which their data are complete, lowest first. nil: all are complete.
	CompletionOrder func(*Entry) int64
	// AwaitData reports whether the file of an entry is complete, and otherwise waits a moment. nil: all files are complete.
	AwaitData func(*Entry) (isComplete bool, err error)
}

// ErrUnknownFormat means that a later pg_dump wrote the archive, in a format that this package does not know.
var ErrUnknownFormat = errors.New("the archive has a form that is not known here")

const (
	formatOffset = 10 // in an archive's header
	// In the custom format, this state precedes the position of an entry's data (pg_backup_archiver.h). pg_dump does
	// not know the position if it writes to a stream.
	offsetNotSet, offsetNoData = 1, 3
)

// WriteAsCustomAndDelete writes the same archive in the custom format, as a single session of pg_dump would have written it: the
// table of contents, followed by the data. It deletes each file after reading it, since the disk may not have room for
// both.
func (d DirectoryArchive) WriteAsCustomAndDelete(w io.Writer) error {
	toc, err := os.ReadFile(filepath.Join(d.Dir, "toc.dat"))
	if errors.Is(err, fs.ErrNotExist) {
		return ErrNoArchive
	}
	if err != nil {
		return err
	}
	out := &customWriter{to: w, buffer: make([]byte, bufferSize)}
	data, err := out.writeTableOfContents(toc, d.CompletionOrder)
	for i := 0; err == nil && i < len(data); i++ {
		err = d.moveEntryData(out, data[i])
	}
	return err
}

func (d DirectoryArchive) moveEntryData(out *customWriter, e *Entry) error {
	data := &dataFile{path: filepath.Join(d.Dir, filepath.Base(e.DataFile)), isComplete: d.AwaitData == nil}
	data.await = func() (bool, error) { return d.AwaitData(e) }
	defer data.closeAndDelete()

	if e.Kind == KindLargeObjects {
		return out.moveLargeObjects(e, d.Dir, data)
	}
	if _, err := out.to.Write(out.appendInt([]byte{dataBlock}, e.ID)); err != nil {
		return err
	}
	return out.writeChunks(data)
}

// dataFile reads the rows of a table, a large object or their list, perhaps while pg_dump still writes them. A missing file counts as
// empty: the comparison of the tables will find the missing rows.
type dataFile struct {
	path       string   // without the suffix of a compressed file
	file       *os.File // nil while it is missing
	isComplete bool
	await      func() (isComplete bool, err error)
}

func (d *dataFile) open() (err error) {
	if d.file, err = os.Open(d.path); errors.Is(err, fs.ErrNotExist) {
		d.file, err = os.Open(d.path + ".zst")
	}
	return err
}

func (d *dataFile) Read(p []byte) (n int, err error) {
	for err == nil {
		if d.file == nil {
			err = d.open()
		}
		if err == nil {
			n, err = d.file.Read(p)
		}
		if !errors.Is(err, io.EOF) && !errors.Is(err, fs.ErrNotExist) {
			return n, err
		}
		if d.isComplete {
			return 0, io.EOF
		}
		d.isComplete, err = d.await()
	}
	return 0, err
}

func (d *dataFile) closeAndDelete() {
	if d.file != nil {
		_ = os.Remove(d.file.Name()) // if this fails, the file is deleted with its folder
		_ = d.file.Close()
	}
}

// customWriter writes an archive in the custom format.
type customWriter struct {
	to      io.Writer
	intSize int
	buffer  []byte
}

// writeTableOfContents writes the table of contents and returns the entries whose data must follow, in the order in which they
// must follow. A restore inserts the data in the order of the table of contents, so a reader of a stream needs them in
// the same order.
func (c *customWriter) writeTableOfContents(toc []byte, completionOrder func(*Entry) int64) (dataEntries []*Entry, err error) {
	r := newReader(bytes.NewReader(toc))
	if !r.readHeader() {
		return nil, cmp.Or(r.readError(), ErrUnknownFormat)
	}
	c.intSize = r.intSize
	count := r.readInt()
	out := slices.Clone(toc[:r.position()])
	out[formatOffset] = customFormat
	texts := map[*Entry][]byte{}
	for range count {
		start := r.position()
		e := r.readEntry()
		if r.readError() != nil {
			return nil, r.err
		}
		r.Entries = append(r.Entries, e)
		fileFieldSize := int64(1 + r.intSize + len(e.DataFile)) // the last field, which the custom format replaces
		texts[e] = toc[start : r.position()-fileFieldSize]
		if e.DataFile != "" {
			dataEntries = append(dataEntries, e)
		}
	}
	if completionOrder != nil {
		slices.SortStableFunc(dataEntries, func(a, b *Entry) int {
			return cmp.Or(r.restoreRank(a)-r.restoreRank(b), cmp.Compare(completionOrder(a), completionOrder(b)))
		})
	}
	remaining := dataEntries
	for _, e := range r.Entries {
		state := byte(offsetNoData)
		if e.DataFile != "" { // the entries with data exchange their places to match the order of the data
			e = remaining[0]
			remaining = remaining[1:]
			state = offsetNotSet
		}
		out = append(out, texts[e]...)
		out = append(out, state)
		out = append(out, make([]byte, r.offsetSize)...)
	}
	_, err = c.to.Write(out)
	return dataEntries, err
}

// restoreRank is 1 for rows that must follow the rows of other tables (tables of extensions with foreign keys),
// otherwise 0.
func (r *Reader) restoreRank(e *Entry) int {
	if slices.ContainsFunc(e.Dependencies, func(id int) bool { return r.Tables[id] != nil }) {
		return 1
	}
	return 0
}

// moveLargeObjects writes the large objects in list. Each of them has its own file in dir.
func (c *customWriter) moveLargeObjects(e *Entry, dir string, list io.Reader) error {
	if _, err := c.to.Write(c.appendInt([]byte{largeObjectsBlock}, e.ID)); err != nil {
		return err
	}
	lines := bufio.NewScanner(list)
	for lines.Scan() {
		var oid uint32
		var name string
		if _, err := fmt.Sscan(lines.Text(), &oid, &name); err != nil {
			return err
		}
		file := &dataFile{path: filepath.Join(dir, filepath.Base(name)), isComplete: true}
		if err := file.open(); err != nil {
			return err
		}
		_, err := c.to.Write(c.appendInt(nil, int(int32(oid)))) // #nosec G115: as pg_dump writes it
		if err == nil {
			err = c.writeChunks(file)
		}
		file.closeAndDelete()
		if err != nil {
			return err
		}
	}
	_, err := c.to.Write(c.appendInt(nil, 0))
	return errors.Join(lines.Err(), err)
}

// writeChunks writes data in chunks, each after its length, and a length of 0 at the end.
func (c *customWriter) writeChunks(data io.Reader) error {
	for {
		n, err := data.Read(c.buffer)
		isEOF := errors.Is(err, io.EOF)
		if err != nil && !isEOF {
			return err
		}
		if n > 0 {
			if _, err := c.to.Write(c.appendInt(nil, n)); err != nil {
				return err
			}
			if _, err := c.to.Write(c.buffer[:n]); err != nil {
				return err
			}
		}
		if isEOF {
			_, err := c.to.Write(c.appendInt(nil, 0))
			return err
		}
	}
}

// appendInt appends a number in the format that Reader.readInt reads.
func (c *customWriter) appendInt(data []byte, n int) []byte {
	sign := byte(0)
	if n < 0 {
		sign, n = 1, -n
	}
	data = append(data, sign)
	for range c.intSize {
		data = append(data, byte(n)) // #nosec G115: byte by byte
		n >>= 8
	}
	return data
}
