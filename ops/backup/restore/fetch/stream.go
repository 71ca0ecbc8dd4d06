package fetch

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
	"github.com/dbbot/dbbot/ops/backup/restore"
)

// FileReader reads a file of a backup, decrypted and decompressed. It returns io.EOF only if all bytes were read
// and the checksum is right. Otherwise it ends with a DamageError or an error of the store. Read and Close may run in
// different goroutines.
type FileReader struct {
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

// These are the values for the parameter decode of OpenFile.
const DecodeFile, KeepEncoded = true, false

// OpenFile opens a file of the backup. If decode is set, the reader decrypts and decompresses it. progress receives the
// number of stored bytes that were read.
func OpenFile(
	ctx context.Context, s restore.Source, f backup.File, decode bool, progress func(done int64),
) (*FileReader, error) {
	stored, err := s.Store.Get(ctx, s.Backup.ID.FilePath(f.Name))
	if errors.Is(err, backup.ErrMissing) {
		return nil, &restore.DamageError{Problems: []string{f.Name + " is missing."}}
	}
	if err != nil {
		return nil, err
	}
	in := &FileReader{file: f, stored: stored, checksum: sha256.New(), progress: progress, layerName: "read"}
	in.decoded = (*storedReader)(in)
	if !decode {
		return in, nil
	}
	if f.IsEncrypted {
		keys, err := parseIdentities(s)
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

func (f *FileReader) addDecryptionLayer(keys []age.Identity) {
	f.layerName = "decrypted"
	decrypted, err := age.Decrypt(f.decoded, keys...)
	if err == nil {
		f.decoded = decrypted
		return
	}
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		f.layerName = "decrypted with dbbot's age key"
	}
	f.endErr = f.readRestAndVerify(err)
}

// storedReader is the lowest layer of a FileReader. It reads the stored bytes and updates the checksum.
type storedReader FileReader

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

func (f *FileReader) Read(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.endErr != nil {
		return 0, f.endErr
	}
	n, err := f.decoded.Read(p)
	f.decodedBytes += int64(n)
	if err != nil {
		f.endErr = f.readRestAndVerify(err)
	}
	return n, f.endErr
}

// readRestAndVerify returns the result of reading the file. decodeErr is the error of the last layer. It first
// reads the remaining stored bytes to complete the checksum.
func (f *FileReader) readRestAndVerify(decodeErr error) (eofIfValid error) {
	if f.storeErr == nil {
		_, _ = io.Copy(io.Discard, (*storedReader)(f)) // storeErr has the error
	}
	if f.storeErr != nil {
		return f.storeErr
	}
	var problems []string
	addProblem := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	switch {
	case f.storedBytes != f.file.Size:
		addProblem("%s has %s instead of %d.",
			f.file.Name, ops.FormatCount(int(f.storedBytes), "byte"), f.file.Size)
	case hex.EncodeToString(f.checksum.Sum(nil)) != f.file.SHA256:
		addProblem("%s was changed: its SHA-256 is different.", f.file.Name)
	}
	if !errors.Is(decodeErr, io.EOF) {
		addProblem("%s cannot be %s.", f.file.Name, f.layerName)
	} else {
		isDecoded := f.layerName != "read" && f.file.UncompressedSize != 0
		if isDecoded && f.decodedBytes != f.file.UncompressedSize {
			addProblem("%s unpacks to %s instead of %d.",
				f.file.Name, ops.FormatCount(int(f.decodedBytes), "byte"), f.file.UncompressedSize)
		}
	}
	if len(problems) > 0 {
		return &restore.DamageError{Problems: problems}
	}
	return io.EOF
}

func (f *FileReader) writeAllTo(w io.Writer) error {
	_, err := io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{f}, make([]byte, 1<<20))
	return err
}

// ReadToEnd reads the rest of the file. It returns nil if the whole file is correct.
func (f *FileReader) ReadToEnd() error {
	_, err := io.Copy(io.Discard, f)
	return err
}

// Close stops reading. A later Read returns io.ErrClosedPipe, unless the file had ended before.
func (f *FileReader) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	_ = f.stored.Close()
	if f.endErr == nil {
		f.endErr = io.ErrClosedPipe
	}
}

// parseIdentities parses the decryption keys. Its error contains no part of them.
func parseIdentities(s restore.Source) ([]age.Identity, error) {
	identities, err := age.ParseIdentities(strings.NewReader(s.Identity.Reveal()))
	if err != nil {
		return nil, &ops.Error{
			Message: "dbbot cannot read the age key for backups.",
			Hint:    "Use the line that age-keygen writes. It begins with AGE-SECRET-KEY-.",
		}
	}
	return identities, nil
}

// maxGlobalsBytes limits the script with the roles of a server. It is enough for a hundred thousand roles.
const maxGlobalsBytes = 64 << 20

func ReadGlobals(ctx context.Context, s restore.Source) (string, error) {
	file := s.Backup.Globals
	if file == nil || file.UncompressedSize > maxGlobalsBytes {
		return "", &ops.Error{
			Message: "dbbot cannot read the roles of " + string(s.Backup.ID) +
				", because they are missing or too many.",
			Hint: "Give each role its login with ALTER ROLE … LOGIN PASSWORD.",
		}
	}

	in, err := OpenFile(ctx, s, *file, DecodeFile, func(int64) {})
	if err != nil {
		return "", err
	}
	defer in.Close()

	script, err := io.ReadAll(io.LimitReader(in, maxGlobalsBytes))
	if err != nil {
		return "", err
	}
	return string(script), in.ReadToEnd()
}
