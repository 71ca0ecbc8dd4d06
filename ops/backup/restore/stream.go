package restore

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"
	"sync"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// damageError describes damage of a backup, one sentence for each problem. Every other error means that the backup
// could not be checked.
type damageError struct{ problems []string }

func (d *damageError) Error() string { return strings.Join(d.problems, " ") }

// splitDamage returns the problems if err is a damageError, and otherwise err.
func splitDamage(err error) ([]string, error) {
	if d, ok := errors.AsType[*damageError](err); ok {
		return d.problems, nil
	}
	return nil, err
}

// backupFileReader reads a file of a backup, decrypted and decompressed. It returns io.EOF only if all bytes were read
// and the checksum is right. Otherwise it ends with a damageError or an error of the store. Read and Close may run in
// different goroutines.
type backupFileReader struct {
	mu       sync.Mutex
	file     backup.File
	stored   io.ReadCloser
	checksum hash.Hash
	progress func(done int64)

	decoded      io.Reader // the output of the last decoder
	layerName    string    // what decoded does, for messages: "read", "decrypted" …
	storedBytes  int64     // bytes read from stored
	decodedBytes int64     // bytes read from decoded
	storeErr     error     // an error of the store, so that the file could not be checked
	endErr       error     // the result after the last byte; nil before that
}

// These are the values for the parameter decode of openFile.
const decodeFile, keepEncoded = true, false

// openFile opens a file of the backup. If decode is set, the reader decrypts and decompresses it. progress receives the
// number of stored bytes that were read.
func (s Source) openFile(ctx context.Context, f backup.File, decode bool, progress func(done int64)) (*backupFileReader, error) {
	stored, err := s.Store.Get(ctx, s.Backup.ID.FilePath(f.Name))
	if errors.Is(err, backup.ErrMissing) {
		return nil, &damageError{[]string{f.Name + " is missing."}}
	}
	if err != nil {
		return nil, err
	}
	in := &backupFileReader{file: f, stored: stored, checksum: sha256.New(), progress: progress, layerName: "read"}
	in.decoded = (*storedReader)(in)
	if !decode {
		return in, nil
	}
	if f.IsEncrypted {
		keys, err := s.parseIdentities()
		if err != nil {
			_ = stored.Close() // nothing was read
			return nil, err
		}
		in.addDecryptionLayer(keys)
	}
	if f.HasZstdLayer && in.endErr == nil {
		// Without concurrency, this decoder is fastest for a single reader, and need not be closed.
		decompressor, err := zstd.NewReader(in.decoded, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false))
		if err != nil {
			_ = stored.Close() // nothing was read
			return nil, err
		}
		in.decoded = decompressor
		in.layerName = "decompressed"
	}
	return in, nil
}

func (b *backupFileReader) addDecryptionLayer(keys []age.Identity) {
	b.layerName = "decrypted"
	decrypted, err := age.Decrypt(b.decoded, keys...)
	if err == nil {
		b.decoded = decrypted
		return
	}
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		b.layerName = "decrypted with dbbot's age key"
	}
	b.endErr = b.readRestAndVerify(err)
}

// storedReader is the lowest layer of a backupFileReader. It reads the stored bytes and updates the checksum.
type storedReader backupFileReader

func (s *storedReader) Read(p []byte) (int, error) {
	n, err := s.stored.Read(p)
	s.storedBytes += int64(n)
	s.checksum.Write(p[:n])
	if err != nil && !errors.Is(err, io.EOF) {
		s.storeErr = err
	}
	s.progress(s.storedBytes)
	return n, err
}

func (b *backupFileReader) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.endErr != nil {
		return 0, b.endErr
	}
	n, err := b.decoded.Read(p)
	b.decodedBytes += int64(n)
	if err != nil {
		b.endErr = b.readRestAndVerify(err)
	}
	return n, b.endErr
}

// readRestAndVerify returns the result of reading the file. decodeErr is the error of the last layer. readRestAndVerify first reads the
// remaining stored bytes to complete the checksum.
func (b *backupFileReader) readRestAndVerify(decodeErr error) (eofIfValid error) {
	if b.storeErr == nil {
		_, _ = io.Copy(io.Discard, (*storedReader)(b)) // storeErr has the error
	}
	if b.storeErr != nil {
		return b.storeErr
	}
	var problems []string
	addProblem := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	switch {
	case b.storedBytes != b.file.Size:
		addProblem("%s has %s instead of %d.", b.file.Name, ops.FormatCount(int(b.storedBytes), "byte"), b.file.Size)
	case hex.EncodeToString(b.checksum.Sum(nil)) != b.file.SHA256:
		addProblem("%s was changed: its SHA-256 is different.", b.file.Name)
	}
	if !errors.Is(decodeErr, io.EOF) {
		addProblem("%s cannot be %s.", b.file.Name, b.layerName)
	} else {
		isDecoded := b.layerName != "read" && b.file.UncompressedSize != 0
		if isDecoded && b.decodedBytes != b.file.UncompressedSize {
			addProblem("%s unpacks to %s instead of %d.", b.file.Name, ops.FormatCount(int(b.decodedBytes), "byte"), b.file.UncompressedSize)
		}
	}
	if len(problems) > 0 {
		return &damageError{problems}
	}
	return io.EOF
}

func (b *backupFileReader) writeAllTo(w io.Writer) error {
	_, err := io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{b}, make([]byte, 1<<20))
	return err
}

// readToEnd reads the rest of the file. It returns nil if the whole file is correct.
func (b *backupFileReader) readToEnd() error {
	_, err := io.Copy(io.Discard, b)
	return err
}

// Close stops reading. A later Read returns io.ErrClosedPipe, unless the file had ended before.
func (b *backupFileReader) Close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	_ = b.stored.Close()
	if b.endErr == nil {
		b.endErr = io.ErrClosedPipe
	}
}
