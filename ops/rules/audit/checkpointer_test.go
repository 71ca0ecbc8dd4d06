package audit

import (
	"context"
	"errors"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

// growingChain is a chain that grows and that a test can tamper with.
type growingChain struct{ entries []Entry }

func (g *growingChain) addEntry(event string) {
	var prev []byte
	seq := int64(len(g.entries) + 1)
	if seq > 1 {
		prev = g.entries[seq-2].Hash
	}
	g.entries = append(g.entries, Seal(Entry{Seq: seq, At: firstEntryTime, Event: event}, prev, testKey))
}

func (g *growingChain) readFrom(_ context.Context, from int64) iter.Seq2[Entry, error] {
	return streamEntries(g.entries[min(int(from-1), len(g.entries)):])
}

func expectCheckpoint(t *testing.T, a *Checkpointer, wantSeq int64) {
	t.Helper()
	c, made, err := a.VerifyAndStoreCheckpoint(t.Context(), firstEntryTime)
	if err != nil || made != (wantSeq > 0) || c.Seq != wantSeq || made && !testKey.HasSigned(c) {
		t.Fatalf("checkpoint = %+v, made = %v, %v; want a signed one for entry %d (0 means none)", c, made, err, wantSeq)
	}
}

func TestCheckpointIsMadeOnlyAfterSignificantAuditEntries(t *testing.T) {
	for _, file := range []string{"", filepath.Join(t.TempDir(), "checkpoints")} {
		l := &growingChain{}
		a := &Checkpointer{Key: testKey, File: file, ReadChain: l.readFrom}
		l.addEntry(ProcessStarted) // starts and stops need no new checkpoint
		l.addEntry(ProcessStopped)
		expectCheckpoint(t, a, 0)
		l.addEntry("asked")
		expectCheckpoint(t, a, 3)
		expectCheckpoint(t, a, 0)
		l.addEntry(Checkpointed) // neither does the entry about a checkpoint
		expectCheckpoint(t, a, 0)
		l.addEntry("agreed")
		l.addEntry(ProcessStarted)
		expectCheckpoint(t, a, 6)
		if found, damaged, err := ReadCheckpointFileIfExists(file); file != "" && (len(found) != 2 || len(damaged) > 0 || err != nil) {
			t.Errorf("file has %v, damaged %v, %v; want 2 intact checkpoints", found, damaged, err)
		}
	}
}

// The next checkpoint detects every change to the chain since the last one, even in another process.
func TestCheckpointerDetectsTamperingSinceLastCheckpoint(t *testing.T) {
	file := filepath.Join(t.TempDir(), "checkpoints")
	l := &growingChain{}
	a := &Checkpointer{Key: testKey, File: file, ReadChain: l.readFrom}
	for range 5 {
		l.addEntry("asked")
	}
	expectCheckpoint(t, a, 5)
	next := &Checkpointer{Key: testKey, File: file, ReadChain: l.readFrom}
	for name, tamper := range map[string]func(){
		"cut":          func() { l.entries = l.entries[:3] },
		"cut, grown":   func() { l.entries = l.entries[:3]; l.addEntry("x"); l.addEntry("x"); l.addEntry("x") },
		"all gone":     func() { l.entries = nil },
		"changed tail": func() { l.addEntry("y"); l.entries[5].Detail = "z" },
	} {
		original := cloneEntries(l.entries)
		tamper()
		for _, a := range []*Checkpointer{a, next} {
			var fault *ChainFault
			if _, made, err := a.VerifyAndStoreCheckpoint(t.Context(), firstEntryTime); !errors.As(err, &fault) || made {
				t.Errorf("%s: made %v, %v; want a ChainFault", name, made, err)
			}
		}
		l.entries = original
	}
	l.addEntry("asked")
	expectCheckpoint(t, next, 6)
}

func TestCheckpointerExplainsWhyCheckpointFailed(t *testing.T) {
	l := &growingChain{}
	l.addEntry("asked")
	other := must(NewKey("another key of 32 bytes or more!"))
	broken := errors.New("connection lost")
	file := filepath.Join(t.TempDir(), "checkpoints")
	if err := os.WriteFile(file, []byte(strings.Repeat("x", maxLineBytes+1)), checkpointFileMode); err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		checkpointer Checkpointer
		wantText     string
	}{
		"no entry":    {Checkpointer{Key: testKey, ReadChain: (&growingChain{}).readFrom}, "There are no entries"},
		"another key": {Checkpointer{Key: other, ReadChain: l.readFrom}, "matches this key"},
		"no folder":   {Checkpointer{Key: testKey, File: filepath.Join(t.TempDir(), "no", "x"), ReadChain: l.readFrom}, "could not be written"},
		"no file":     {Checkpointer{Key: testKey, File: file, ReadChain: l.readFrom}, "cannot be read"},
		"no database": {Checkpointer{Key: testKey, ReadChain: func(context.Context, int64) iter.Seq2[Entry, error] {
			return func(yield func(Entry, error) bool) { yield(Entry{}, broken) }
		}}, "connection lost"},
	} {
		_, made, err := tt.checkpointer.VerifyAndStoreCheckpoint(t.Context(), firstEntryTime)
		if made || err == nil || !strings.Contains(err.Error(), tt.wantText) {
			t.Errorf("%s: made %v, %v; want an error with %q", name, made, err, tt.wantText)
		}
		if marked, ok := errors.AsType[*ops.Error](err); ok && marked.Hint == "" {
			t.Errorf("%s: error %v has no hint, want one", name, err)
		}
	}
}

// Checkpoints of other keys are ignored.
func TestCheckpointerIgnoresCheckpointsOfOtherKeys(t *testing.T) {
	file := filepath.Join(t.TempDir(), "checkpoints")
	l := &growingChain{}
	l.addEntry("asked")
	theirs := must(NewKey("another key of 32 bytes or more!")).SignCheckpoint(newChain(9, testKey)[8], firstEntryTime)
	if err := AppendCheckpoint(file, theirs); err != nil {
		t.Fatal(err)
	}
	expectCheckpoint(t, &Checkpointer{Key: testKey, File: file, ReadChain: l.readFrom}, 1)
}
