package audit

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"time"
)

// ChainFault is the first fault in a chain. The entries after it cannot be verified.
type ChainFault struct {
	Seq     int64 // number of the entry with the fault
	Kind    FaultKind
	Message string // a sentence without a full stop
}

func (c *ChainFault) Error() string { return c.Message }

// FaultKind says how somebody must have changed the chain.
type FaultKind string

const (
	EntryChanged   FaultKind = "changed"   // the entry's content does not fit its hash
	EntryMissing   FaultKind = "missing"   // one or more entries were removed, but not from the end
	EntryMisplaced FaultKind = "misplaced" // the entry was duplicated or moved
	ChainForked    FaultKind = "forked"    // the entry has a valid hash, but follows another entry
	ChainReplaced  FaultKind = "replaced"  // a checkpoint names another entry: the chain was written anew or restored from a copy
	ChainTruncated FaultKind = "cut"       // the last entries were removed: a checkpoint names a later one
)

type Report struct {
	EntryCount      int64 // number of valid entries
	LastEntry       Entry // the last valid entry; zero if there is none
	CheckpointCount int   // number of checkpoints that were compared with the chain
	Fault           *ChainFault
	// UncertaintyReason says, as a sentence without a full stop, why the chain may be wrong although no fault was found. Empty if the chain
	// is good.
	UncertaintyReason string
}

// Verify checks a chain until the first fault. The chain must begin with the entry fromSeq; 0 allows any first entry. The caller must have
// checked the signatures of the checkpoints; only they can show that the end of the chain was cut off or that the whole chain was replaced.
// With a zero Key, Verify checks the order, the links and the checkpoints, but not the content of the entries. An error means that the
// chain could not be read.
func Verify(entries iter.Seq2[Entry, error], expectedFirstSeq int64, key Key, checkpoints []Checkpoint) (Report, error) {
	v := &verifier{fromSeq: expectedFirstSeq, key: key, checkpoints: map[int64]Checkpoint{}}
	for _, c := range checkpoints {
		v.lastCheckpointSeq = max(v.lastCheckpointSeq, c.Seq)
		other, isDuplicate := v.checkpoints[c.Seq]
		if isDuplicate && !bytes.Equal(other.Hash, c.Hash) {
			v.Fault = &ChainFault{c.Seq, ChainForked, fmt.Sprintf("Two signed checkpoints have different hashes for entry %d", c.Seq)}
			return v.Report, nil
		}
		v.checkpoints[c.Seq] = c
	}
	for e, err := range entries {
		if err != nil {
			return v.Report, err
		}
		v.verifyNextEntry(e)
		if v.Fault != nil && !v.mayBeWrongKey() {
			return v.Report, nil
		}
	}
	v.checkChainEnd()
	return v.Report, nil
}

// verifier is the state of Verify between two entries.
type verifier struct {
	Report
	fromSeq           int64
	key               Key
	checkpoints       map[int64]Checkpoint // by Checkpoint.Seq
	lastCheckpointSeq int64
	keyFits           bool // a later entry has a valid hash, although the first does not: so the key is right, and the first was changed
}

func (v *verifier) verifyNextEntry(e Entry) {
	if v.Fault != nil { // see mayBeWrongKey
		v.keyFits = v.key.HasSealed(e)
		return
	}
	v.fromSeq = cmp.Or(v.fromSeq, e.Seq)
	v.Fault = v.checkEntry(e)
	if v.Fault != nil {
		return
	}
	if _, hasCheckpoint := v.checkpoints[e.Seq]; hasCheckpoint {
		v.CheckpointCount++
	}
	v.EntryCount++
	v.LastEntry = e
}

func (v *verifier) checkEntry(e Entry) *ChainFault {
	nextSeq, prevHash := v.nextSequenceAndHash()
	checkpoint, hasCheckpoint := v.checkpoints[e.Seq]
	switch {
	case e.Seq > nextSeq:
		return &ChainFault{nextSeq, EntryMissing, "Missing: " + describeEntries(nextSeq, e.Seq-1)}
	case e.Seq < nextSeq:
		return &ChainFault{nextSeq, EntryMisplaced, fmt.Sprintf("Entry %d is missing. In its place is a copy of entry %d", nextSeq, e.Seq)}
	case v.key.IsSet() && !v.key.HasSealed(e):
		return &ChainFault{e.Seq, EntryChanged, fmt.Sprintf("Entry %d was changed: its signature does not match", e.Seq)}
	case prevHash != nil && !bytes.Equal(e.PrevHash, prevHash):
		return &ChainFault{e.Seq, ChainForked, fmt.Sprintf("Entry %d does not follow entry %d: an entry between them was changed or removed", e.Seq, e.Seq-1)}
	case hasCheckpoint && !bytes.Equal(e.Hash, checkpoint.Hash):
		message := fmt.Sprintf("Entry %d differs from the checkpoint of %s", e.Seq, formatTime(checkpoint.At))
		return &ChainFault{e.Seq, ChainReplaced, message}
	}
	return nil
}

// nextSequenceAndHash returns the number of the next entry and the hash to which it must refer; nil if that hash is not known.
func (v *verifier) nextSequenceAndHash() (seq int64, prevHash []byte) {
	switch {
	case v.EntryCount > 0:
		return v.LastEntry.Seq + 1, v.LastEntry.Hash
	case v.fromSeq == 1:
		return 1, GenesisHash()
	}
	if c, hasCheckpoint := v.checkpoints[v.fromSeq-1]; hasCheckpoint {
		return v.fromSeq, c.Hash
	}
	return v.fromSeq, nil
}

// mayBeWrongKey reports whether the key may be wrong rather than the entry: the first entry has an invalid hash, and no checkpoint proves
// that the key is right. Verify then reads on, because a later entry with a valid hash proves it, too.
func (v *verifier) mayBeWrongKey() bool {
	return v.Fault.Kind == EntryChanged && v.EntryCount == 0 && len(v.checkpoints) == 0 && !v.keyFits
}

func (v *verifier) checkChainEnd() {
	lastSeq := max(v.LastEntry.Seq, v.fromSeq-1, 0)
	switch {
	case v.Fault != nil:
		v.UncertaintyReason = "No entry matches this key: the key is wrong, or all entries were changed"
		v.Fault = nil
	case v.lastCheckpointSeq > lastSeq:
		c := v.checkpoints[v.lastCheckpointSeq]
		missing := describeEntries(lastSeq+1, v.lastCheckpointSeq)
		message := fmt.Sprintf("Missing at the end: %s and possibly more. They were there at the checkpoint of %s", missing, formatTime(c.At))
		v.Fault = &ChainFault{lastSeq + 1, ChainTruncated, message}
	case v.EntryCount == 0:
		v.UncertaintyReason = "There are no entries"
	case !v.key.IsSet():
		v.UncertaintyReason = "Without the audit key, dbbot cannot check whether the text of entries was changed"
	}
}

func describeEntries(first, last int64) string {
	if first == last {
		return fmt.Sprintf("entry %d", first)
	}
	return fmt.Sprintf("entries %d to %d", first, last)
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }
