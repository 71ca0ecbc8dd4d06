package load

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"sync"

	"github.com/dbbot/dbbot/ops/pg/archive"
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

func (r *rowDistributor) hasRows() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.endErr == nil
}

// readParts passes whole rows to consume, which no other consumer gets. They end early if shouldPause reports true. If there are no more rows,
// readParts does nothing. If consume fails, the rows of all other consumers end, too.
func (r *rowDistributor) readParts(shouldPause func() bool, consume func(io.Reader) error) {
	r.mu.Lock()
	if r.endErr != nil {
		r.mu.Unlock()
		return
	}
	r.readers.Add(1)
	defer r.readers.Done()
	r.mu.Unlock()
	reader := &partReader{rowDistributor: r, buffer: make([]byte, r.partSize), shouldPause: shouldPause}
	err := consume(reader)
	if !reader.isInRow {
		r.mu.Lock()
	}
	defer r.mu.Unlock()
	r.consumeErr = cmp.Or(r.consumeErr, err)
	if err != nil {
		r.endErr = cmp.Or(r.endErr, io.EOF)
	}
}

// waitForReaders returns the first error of a consumer. The rows must have ended.
func (r *rowDistributor) waitForReaders() error {
	r.readers.Wait()
	return r.consumeErr
}

type partReader struct {
	*rowDistributor
	shouldPause func() bool
	buffer      []byte
	unread      []byte // the rest of the part
	isInRow     bool   // the part ends within a long row. Until the row ends, this reader holds the lock.
}

func (pr *partReader) Read(p []byte) (int, error) {
	if len(pr.unread) == 0 {
		if err := pr.readPart(); err != nil {
			return 0, err
		}
	}
	n := copy(p, pr.unread)
	pr.unread = pr.unread[n:]
	return n, nil
}

func (pr *partReader) readPart() error {
	beginsInRow := pr.isInRow
	if !beginsInRow {
		if pr.shouldPause() {
			return io.EOF
		}
		pr.mu.Lock()
	}
	pr.isInRow = false
	if pr.endErr == nil {
		pr.unread, pr.endErr = pr.fillBuffer(beginsInRow)
	}
	err := pr.endErr
	if !pr.isInRow {
		pr.mu.Unlock()
	}
	if len(pr.unread) > 0 {
		return nil
	}
	return err
}

// fillBuffer returns the next part. It ends with a row, unless the row is longer than the buffer.
func (pr *partReader) fillBuffer(beginsInRow bool) (part []byte, err error) {
	known := copy(pr.buffer, pr.incomplete)
	pr.incomplete = pr.incomplete[:0]
	n, err := io.ReadFull(pr.source, pr.buffer[known:])
	part, hasEnd := cutEndMarker(pr.buffer[:known+n], beginsInRow)
	if hasEnd && err == nil {
		_, err = io.Copy(io.Discard, pr.source) // finds damage after the last row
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
		pr.isInRow = true
		return part, nil
	}
	pr.incomplete = append(pr.incomplete, part[end:]...)
	return part[:end], nil
}

// cutEndMarker returns the rows before the line "\.", which pg_dump writes after the last row. No row has such a line.
func cutEndMarker(part []byte, beginsInRow bool) (rows []byte, hasEnd bool) {
	const marker = archive.EndMarker
	if !beginsInRow && bytes.HasPrefix(part, []byte(marker)) {
		return nil, true
	}
	if i := bytes.Index(part, []byte("\n"+marker)); i >= 0 {
		return part[:i+1], true
	}
	return part, false
}
