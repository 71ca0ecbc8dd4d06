package audit

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"time"
)

// ExportSignature is the last line of an export. With it, the holder of the audit key confirms that the chain had no fault and contained
// exactly these entries. So others can verify the export without the audit key.
type ExportSignature struct {
	FirstSeq  int64     `json:"first"`
	LastSeq   int64     `json:"last"`
	Digest    string    `json:"digest"` // hex SHA-256 over all previous lines, including their line breaks
	At        time.Time `json:"at"`     // time of the last entry
	PublicKey string    `json:"by"`     // base64
	Signature []byte    `json:"signature"`
}

// HasValidSignature checks the signature against the public key in the line itself.
func (e ExportSignature) HasValidSignature() bool {
	return verifySignature(e.PublicKey, e.signedBytes(), e.Signature)
}

func (e ExportSignature) signedBytes() []byte {
	data := appendNumber(appendNumber(appendText(nil, "dbbot-export-v1"), e.FirstSeq), e.LastSeq)
	return appendText(appendNumber(appendText(data, e.Digest), e.At.UnixMicro()), e.PublicKey)
}

// hexBytes are written in hex, so that people can compare them.
type hexBytes []byte

func (h hexBytes) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, h), nil }

func (h *hexBytes) UnmarshalText(text []byte) (err error) {
	*h, err = hex.DecodeString(string(text))
	return err
}

// plainEntry is an Entry without its methods, so that exportLine can embed it without calling Entry.MarshalJSON again.
type plainEntry Entry

type exportLine struct {
	plainEntry
	Prev hexBytes `json:"prev"`
	Hash hexBytes `json:"hash"`
}

type signatureLine struct {
	Signature *ExportSignature `json:"closing"`
}

// MarshalJSON writes the hashes in hex and leaves out empty fields.
func (e Entry) MarshalJSON() ([]byte, error) {
	e.At = e.At.UTC()
	return json.Marshal(exportLine{plainEntry(e), e.PrevHash, e.Hash})
}

// UnmarshalJSON accepts only the exact bytes that MarshalJSON writes, so that a line cannot contain anything that the hash does not cover.
func (e *Entry) UnmarshalJSON(text []byte) error {
	var l exportLine
	if err := json.Unmarshal(text, &l); err != nil {
		return err
	}
	*e = Entry(l.plainEntry)
	e.PrevHash, e.Hash = l.Prev, l.Hash
	if canonical, err := json.Marshal(*e); err != nil || !bytes.Equal(canonical, text) {
		return errors.New("not in dbbot's format")
	}
	return nil
}

// Export writes the entries as lines of JSON, and a signature as the last line. The chain must begin with the entry fromSeq; 0 allows any
// first entry. If the chain has a fault, the export ends there without a signature, and the error is the *ChainFault.
func Export(w io.Writer, entries iter.Seq2[Entry, error], fromSeq int64, key Key) (ExportSignature, error) {
	sum := sha256.New()
	encoder := json.NewEncoder(io.MultiWriter(w, sum))
	firstSeq := fromSeq
	writtenEntries := inspectChain(entries, func(e Entry) error {
		firstSeq = cmp.Or(firstSeq, e.Seq)
		return encoder.Encode(e)
	})
	report, err := Verify(writtenEntries, fromSeq, key, nil)
	switch {
	case err != nil:
		return ExportSignature{}, err
	case report.Fault != nil:
		return ExportSignature{}, report.Fault
	case report.UncertaintyReason != "":
		return ExportSignature{}, errors.New(report.UncertaintyReason)
	}
	signature := ExportSignature{
		FirstSeq: firstSeq, LastSeq: report.LastEntry.Seq, Digest: digest(sum), At: report.LastEntry.At, PublicKey: key.PublicKey(),
	}
	signature.Signature = key.sign(signature.signedBytes())
	return signature, json.NewEncoder(w).Encode(signatureLine{&signature})
}

// SelectPeriod returns one unbroken part of the chain, because an export with a gap would not verify. It trusts the
// time of an entry only with a valid seal. Otherwise a changed time could hide entries from a signed export.
// A zero end means until now.
func SelectPeriod(entries iter.Seq2[Entry, error], start, end time.Time, key Key) iter.Seq2[Entry, error] {
	isEarlier := func(e Entry) bool { return e.At.Before(start) && key.HasSealed(e) }

	return func(yield func(Entry, error) bool) {
		for entry, err := range SkipWhile(entries, isEarlier) {
			isLater := err == nil && !end.IsZero() && !entry.At.Before(end) && key.HasSealed(entry)
			if isLater || !yield(entry, err) {
				return
			}
		}
	}
}

// SkipWhile leaves out the first entries, up to the first one that is wanted or cannot be read.
func SkipWhile(entries iter.Seq2[Entry, error], isUnwanted func(Entry) bool) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		isSkipping := true
		for entry, err := range entries {
			isSkipping = isSkipping && err == nil && isUnwanted(entry)
			if !isSkipping && !yield(entry, err) {
				return
			}
		}
	}
}

func digest(sum hash.Hash) string { return hex.EncodeToString(sum.Sum(nil)) }

// ExportReader reads an export. Signature and IsIntact are set when Entries has reached the end.
type ExportReader struct {
	Signature *ExportSignature // nil if the export was cut off
	IsIntact  bool             // the signature is valid and covers exactly the entries that were read
	source    io.Reader
}

// NewExportReader does not read anything yet.
func NewExportReader(r io.Reader) *ExportReader { return &ExportReader{source: r} }

// Entries yields the entries. It works only once. If dbbot did not write a line, the error is a *ChainFault; if that is the first line, the
// file is no export.
func (e *ExportReader) Entries(yield func(Entry, error) bool) {
	sum, firstSeq, lastSeq := sha256.New(), int64(0), int64(0)
	lines := bufio.NewScanner(e.source)
	lines.Buffer(nil, maxLineBytes)
	for n := 1; lines.Scan(); n++ {
		var entry Entry
		err := entry.UnmarshalJSON(lines.Bytes())
		if err == nil && e.Signature == nil {
			sum.Write(append(lines.Bytes(), '\n'))
			lastSeq = entry.Seq
			if n == 1 {
				firstSeq = entry.Seq
			}
			if !yield(entry, nil) {
				return
			}
			continue
		}
		signature, ok := parseSignatureLine(lines.Bytes())
		if !ok || e.Signature != nil {
			err := error(&ChainFault{lastSeq + 1, EntryChanged, fmt.Sprintf("Line %d was changed", n)})
			if n == 1 {
				err = errors.New("this is not an export of dbbot: its first line is not an entry")
			}
			yield(Entry{}, err)
			return
		}
		coversEntries := signature.FirstSeq == firstSeq && signature.LastSeq == lastSeq && signature.Digest == digest(sum)
		e.Signature, e.IsIntact = &signature, coversEntries && signature.HasValidSignature()
	}
	if err := lines.Err(); err != nil {
		yield(Entry{}, err)
	}
}

func parseSignatureLine(text []byte) (ExportSignature, bool) {
	var line signatureLine
	err := json.Unmarshal(text, &line)
	if err != nil || line.Signature == nil {
		return ExportSignature{}, false
	}
	canonical, err := json.Marshal(line)
	return *line.Signature, err == nil && bytes.Equal(canonical, text)
}

// checkpointFileMode lets only dbbot's user add checkpoints. Their content is not secret.
const checkpointFileMode fs.FileMode = 0o600

// AppendCheckpoint adds a checkpoint to a file, which it creates if necessary, and returns when the data is on the disk. Several processes
// may share the file, because AppendCheckpoint adds the line with a single write. If a crash has left an incomplete line, the new one
// begins after a line break; ReadCheckpoints reports the incomplete line as damaged.
func AppendCheckpoint(path string, c Checkpoint) (err error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, checkpointFileMode)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	line := c.String() + "\n"
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	if size == 0 {
		if err := syncFolder(path); err != nil {
			return err
		}
	} else {
		var lastByte [1]byte
		if _, err := file.ReadAt(lastByte[:], size-1); err != nil {
			return err
		}
		if lastByte[0] != '\n' {
			line = "\n" + line
		}
	}
	if _, err := file.WriteString(line); err != nil {
		return err
	}
	return file.Sync()
}

// syncFolder makes sure that the name of a new file survives a crash.
func syncFolder(path string) error {
	folder, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}

// ReadCheckpointFileIfExists calls ReadCheckpoints for a file. A missing file has no checkpoints.
func ReadCheckpointFileIfExists(path string) (checkpoints []Checkpoint, damagedLines []int, err error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	defer file.Close()
	return ReadCheckpoints(file)
}
