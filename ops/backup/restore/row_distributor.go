package restore

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"sync"
)

func neverPause() bool { return false }

// rowDistributor divides the rows of a table between several readers. Neighbouring rows stay together, so that indexes of ranges remain useful.
type rowDistributor struct {
	partSize int // in bytes, at least the size of the end marker. A longer row is not divided
	readers  sync.WaitGroup

	mu         sync.Mutex
	source     io.Reader // in the text format of COPY
	incomplete []byte    // the beginning of the next row
	endErr     error     // why readers get no more parts: io.EOF after the last row, or the first error
	consumeErr error     // the first error of a consumer
}

func (d *rowDistributor) hasRows() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.endErr == nil
}

// readParts passes whole rows to consume, which no other consumer gets. They end early if shouldPause reports true. If there are no more rows,
// readParts does nothing. If consume fails, the rows of all other consumers end, too.
func (d *rowDistributor) readParts(shouldPause func() bool, consume func(io.Reader) error) {
	d.mu.Lock()
	if d.endErr != nil {
		d.mu.Unlock()
		return
	}
	d.readers.Add(1)
	defer d.readers.Done()
	d.mu.Unlock()
	r := &partReader{rowDistributor: d, buffer: make([]byte, d.partSize), shouldPause: shouldPause}
	err := consume(r)
	if !r.isInRow {
		d.mu.Lock()
	}
	defer d.mu.Unlock()
	d.consumeErr = cmp.Or(d.consumeErr, err)
	if err != nil {
		d.endErr = cmp.Or(d.endErr, io.EOF)
	}
}

// waitForReaders returns the first error of a consumer. The rows must have ended.
func (d *rowDistributor) waitForReaders() error {
	d.readers.Wait()
	return d.consumeErr
}

type partReader struct {
	*rowDistributor
	shouldPause func() bool
	buffer      []byte
	unread      []byte // the rest of the part
	isInRow     bool   // the part ends within a long row. Until the row ends, this reader holds the lock.
}

func (r *partReader) Read(p []byte) (int, error) {
	if len(r.unread) == 0 {
		if err := r.readPart(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

func (r *partReader) readPart() error {
	beginsInRow := r.isInRow
	if !beginsInRow {
		if r.shouldPause() {
			return io.EOF
		}
		r.mu.Lock()
	}
	r.isInRow = false
	if r.endErr == nil {
		r.unread, r.endErr = r.fillBuffer(beginsInRow)
	}
	err := r.endErr
	if !r.isInRow {
		r.mu.Unlock()
	}
	if len(r.unread) > 0 {
		return nil
	}
	return err
}

// fillBuffer returns the next part. It ends with a row, unless the row is longer than the buffer.
func (r *partReader) fillBuffer(beginsInRow bool) (part []byte, err error) {
	known := copy(r.buffer, r.incomplete)
	r.incomplete = r.incomplete[:0]
	n, err := io.ReadFull(r.source, r.buffer[known:])
	part, hasEnd := cutEndMarker(r.buffer[:known+n], beginsInRow)
	if hasEnd && err == nil {
		_, err = io.Copy(io.Discard, r.source) // finds damage after the last row
		err = cmp.Or(err, io.EOF)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) { // of ReadFull; the source remembers its own errors
		err = io.EOF
	}
	if err != nil {
		return part, err
	}
	end := bytes.LastIndexByte(part, '\n') + 1
	if end == 0 {
		r.isInRow = true
		return part, nil
	}
	r.incomplete = append(r.incomplete, part[end:]...)
	return part[:end], nil
}

// cutEndMarker returns the rows before the line "\.", which pg_dump writes after the last row. No row has such a line.
func cutEndMarker(part []byte, beginsInRow bool) (rows []byte, hasEnd bool) {
	const marker = "\\.\n"
	if !beginsInRow && bytes.HasPrefix(part, []byte(marker)) {
		return nil, true
	}
	if i := bytes.Index(part, []byte("\n"+marker)); i >= 0 {
		return part[:i+1], true
	}
	return part, false
}
