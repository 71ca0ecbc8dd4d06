package audit

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"iter"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Checkpoint proves that the chain contained an entry. If it is stored outside the database, it shows when somebody has cut off the end of
// the chain. Its key (Ed25519) is derived from the audit key. Everybody can verify a checkpoint with the public key that it contains, but
// must compare that key with the one in other checkpoints or in the channel.
type Checkpoint struct {
	Seq       int64
	Hash      []byte // hash of that entry
	At        time.Time
	PublicKey string // base64
	Signature []byte
}

// checkpointPrefix marks a checkpoint in any text.
const checkpointPrefix = "dbbot-checkpoint-v1"

// SignCheckpoint signs that the chain contains e at this time. It drops fractions of a second.
func (k Key) SignCheckpoint(e Entry, at time.Time) Checkpoint {
	c := Checkpoint{Seq: e.Seq, Hash: e.Hash, At: at.UTC().Truncate(time.Second), PublicKey: k.PublicKey()}
	c.Signature = k.sign(c.signedBytes())
	return c
}

// HasValidSignature checks the signature against the public key in the checkpoint itself. HasSigned also checks whose key that is.
func (c Checkpoint) HasValidSignature() bool {
	return verifySignature(c.PublicKey, c.signedBytes(), c.Signature)
}

func (k Key) HasSigned(c Checkpoint) bool {
	return c.PublicKey == k.PublicKey() && c.HasValidSignature()
}

func (c Checkpoint) signedBytes() []byte {
	data := appendNumber(appendText(nil, checkpointPrefix), c.Seq)
	data = appendNumber(appendText(data, string(c.Hash)), c.At.Unix())
	return appendText(data, c.PublicKey)
}

func (k Key) sign(message []byte) []byte { return ed25519.Sign(k.signingKey(), message) }

func verifySignature(publicKey string, message, signature []byte) bool {
	key, err := base64.StdEncoding.Strict().DecodeString(publicKey)
	return err == nil && len(key) == ed25519.PublicKeySize && ed25519.Verify(key, message, signature)
}

// String returns the checkpoint as one line, for channels and files.
func (c Checkpoint) String() string {
	return fmt.Sprintf("%s seq=%d at=%s hash=%x key=%s sig=%s", checkpointPrefix, c.Seq, c.At.Format(time.RFC3339), c.Hash, c.PublicKey,
		base64.StdEncoding.EncodeToString(c.Signature))
}

// ParseCheckpoint parses the result of String. The line may contain other text around it, for example if somebody copied it from a channel.
// ParseCheckpoint does not check the signature.
func ParseCheckpoint(line string) (Checkpoint, error) {
	parseErr := &ops.Error{
		Message: "This is not a complete checkpoint.", Hint: "A checkpoint is one line that begins with " + checkpointPrefix + ".",
	}
	var c Checkpoint
	var at, hash, signature string
	_, fields, _ := strings.Cut(line, checkpointPrefix)
	words := strings.Fields(strings.ReplaceAll(fields, "`", " "))
	if len(words) < 5 {
		return Checkpoint{}, parseErr
	}
	_, err := fmt.Sscanf(strings.Join(words[:5], " "), "seq=%d at=%s hash=%s key=%s sig=%s", &c.Seq, &at, &hash, &c.PublicKey, &signature)
	if err == nil {
		c.At, err = time.Parse(time.RFC3339, at)
	}
	if err == nil {
		c.Hash, err = hex.DecodeString(hash)
	}
	if err == nil {
		c.Signature, err = base64.StdEncoding.Strict().DecodeString(signature)
	}
	if err != nil || c.Seq < 1 || len(c.Hash) != sha256.Size || len(c.Signature) != ed25519.SignatureSize {
		return Checkpoint{}, parseErr
	}
	return c, nil
}

// maxLineBytes is more than the longest possible entry needs, even if every character is escaped.
const maxLineBytes = 1 << 20

// ReadCheckpoints returns all checkpoints in a file or a copied conversation, and ignores other lines. damagedLines are the numbers of
// lines with a checkpoint that is incomplete or has a wrong signature.
func ReadCheckpoints(r io.Reader) (checkpoints []Checkpoint, damagedLines []int, err error) {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxLineBytes)
	for n := 1; lines.Scan(); n++ {
		if !strings.Contains(lines.Text(), checkpointPrefix) {
			continue
		}
		c, err := ParseCheckpoint(lines.Text())
		if err != nil || !c.HasValidSignature() {
			damagedLines = append(damagedLines, n)
			continue
		}
		checkpoints = append(checkpoints, c)
	}
	return checkpoints, damagedLines, lines.Err()
}

// Checkpointer makes checkpoints of the chain. Each time, it checks that the chain still contains the last one.
type Checkpointer struct {
	Key       Key
	File      string // where checkpoints are stored; empty if only this process remembers the last one
	ReadChain func(ctx context.Context, fromSeq int64) iter.Seq2[Entry, error]

	last Checkpoint // the last one that this process made
}

// VerifyAndStoreCheckpoint verifies the chain since the last checkpoint, signs the last entry and stores the new checkpoint. signed is false if nothing
// important has happened since the last checkpoint of any process; starts and stops of processes are not important, so that they cause no
// messages. If somebody has tampered with the chain, the error is a *ChainFault, and there is no new checkpoint. VerifyAndStoreCheckpoint is not safe
// for concurrent use.
func (c *Checkpointer) VerifyAndStoreCheckpoint(ctx context.Context, now time.Time) (checkpoint Checkpoint, signed bool, err error) {
	last, err := c.findLastCheckpoint()
	if err != nil {
		return Checkpoint{}, false, err
	}
	var checkpoints []Checkpoint
	if last.Seq > 0 {
		checkpoints = []Checkpoint{last}
	}
	fromSeq := max(last.Seq, 1)
	hasImportantEntry := false
	entries := inspectChain(c.ReadChain(ctx, fromSeq), func(e Entry) error {
		isImportant := e.Event != ProcessStarted && e.Event != ProcessStopped
		hasImportantEntry = hasImportantEntry || e.Seq > last.Seq && isImportant
		return nil
	})
	report, err := Verify(entries, fromSeq, c.Key, checkpoints)
	switch {
	case err != nil:
		return Checkpoint{}, false, err
	case report.Fault != nil:
		return Checkpoint{}, false, report.Fault
	case report.UncertaintyReason != "":
		return Checkpoint{}, false, &ops.Error{
			Message: report.UncertaintyReason + ".",
			Hint:    "Check that audit.key and state.url are those with which the audit log began.",
		}
	case report.LastEntry.Event == Checkpointed, report.LastEntry.Seq == last.Seq, !hasImportantEntry:
		return Checkpoint{}, false, nil
	}
	checkpoint = c.Key.SignCheckpoint(report.LastEntry, now)
	if c.File != "" {
		if err := AppendCheckpoint(c.File, checkpoint); err != nil {
			return checkpoint, false, &ops.Error{
				Message: "The checkpoint of the audit log could not be written to its file.",
				Hint:    "Check audit.file: its folder, its owner and the free space.", Cause: err,
			}
		}
	}
	c.last = checkpoint
	return checkpoint, true, nil
}

// inspectChain returns the same entries and calls inspect for each of them. An error of inspect replaces the entry's error.
func inspectChain(chain iter.Seq2[Entry, error], inspect func(Entry) error) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for e, err := range chain {
			if err == nil {
				err = inspect(e)
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

// findLastCheckpoint returns the latest checkpoint with a signature of this key. Checkpoints of other keys prove nothing.
func (c *Checkpointer) findLastCheckpoint() (Checkpoint, error) {
	last := c.last
	if c.File == "" {
		return last, nil
	}
	checkpoints, _, err := ReadCheckpointFileIfExists(c.File)
	if err != nil {
		return last, &ops.Error{
			Message: fmt.Sprintf("The checkpoint file %s cannot be read.", ops.Printable(c.File, maxWordLength)),
			Hint:    "audit.file must belong to the user that runs dbbot.", Cause: err,
		}
	}
	for _, checkpoint := range checkpoints {
		if c.Key.HasSigned(checkpoint) && checkpoint.Seq > last.Seq {
			last = checkpoint
		}
	}
	return last, nil
}
