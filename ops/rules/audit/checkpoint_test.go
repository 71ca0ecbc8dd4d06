package audit

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"
)

// ParseCheckpoint returns what String has written, even from a copied conversation.
func TestAuditCheckpointIsParsedFromSurroundingText(t *testing.T) {
	c := testKey.SignCheckpoint(newChain(3, testKey)[2], firstEntryTime.Add(1500*time.Millisecond))
	if c.Seq != 3 || !c.At.Equal(firstEntryTime.Add(time.Second)) || !testKey.HasSigned(c) {
		t.Fatalf("checkpoint = %+v, want a signed one for entry 3, in whole seconds", c)
	}
	for _, around := range []string{"%s", "```%s```", "dbbot  03:00\n  `%s`\n\n", "Checkpoint: %s (edited)"} {
		found, damaged, err := ReadCheckpoints(strings.NewReader(fmt.Sprintf(around, c)))
		if err != nil || len(damaged) > 0 || len(found) != 1 || !reflect.DeepEqual(found[0], c) {
			t.Errorf("%q: got %v, damaged %v, %v; want %v", around, found, damaged, err, c)
		}
	}
}

// Changing any byte of a checkpoint makes it invalid, except where the same value can be written in another way.
func TestForgedAuditCheckpointsAreRejected(t *testing.T) {
	c := testKey.SignCheckpoint(newChain(3, testKey)[2], firstEntryTime)
	line := c.String()
	for at := range len(line) {
		for _, by := range []byte("0189aAfFzZ:=-+/ ") {
			forged := line[:at] + string(by) + line[at+1:]
			found, _, err := ReadCheckpoints(strings.NewReader(forged))
			if err != nil {
				t.Fatal(err)
			}
			for _, got := range found {
				if !reflect.DeepEqual(got, c) {
					t.Fatalf("%s was read as %+v, want it rejected or unchanged", forged, got)
				}
			}
		}
	}
	other := must(NewKey("another key of 32 bytes or more!")).SignCheckpoint(newChain(3, testKey)[2], firstEntryTime)
	if testKey.HasSigned(other) || !other.HasValidSignature() {
		t.Error("another key's checkpoint is ours or invalid, want it valid and not ours")
	}
	if other.PublicKey = c.PublicKey; other.HasValidSignature() {
		t.Error("another key's signature is valid for our key, want it invalid")
	}
}

func TestMalformedAuditCheckpointsAreRejectedAndReported(t *testing.T) {
	line := testKey.SignCheckpoint(newChain(1, testKey)[0], firstEntryTime).String()
	for _, text := range []string{"", "hello", checkpointPrefix, line[:len(line)-20], strings.Replace(line, "seq=1", "seq=0", 1), strings.Replace(line, "hash=", "hash=00", 1), strings.Replace(line, "Z", "", 1)} {
		if c, err := ParseCheckpoint(text); err == nil {
			t.Errorf("%q was read as %+v, want an error", text, c)
		}
	}
	found, damaged, err := ReadCheckpoints(strings.NewReader("hello\n" + line + "\n" + line[:60] + "\n" + strings.Replace(line, "seq=1", "seq=2", 1)))
	if err != nil || len(found) != 1 || !reflect.DeepEqual(damaged, []int{3, 4}) {
		t.Errorf("found %d, damaged %v, %v; want 1, lines 3 and 4", len(found), damaged, err)
	}
	if _, _, err := ReadCheckpoints(strings.NewReader(strings.Repeat("x", maxLineBytes+1))); err == nil {
		t.Error("an overlong line was read, want an error")
	}
}

func TestConcurrentAppendsKeepCheckpointFileIntact(t *testing.T) {
	path, entries := filepath.Join(t.TempDir(), "checkpoints"), newChain(40, testKey)
	if found, damaged, err := ReadCheckpointFileIfExists(path); len(found)+len(damaged) > 0 || err != nil {
		t.Errorf("missing file: found %v, damaged %v, %v; want nothing", found, damaged, err)
	}
	var all sync.WaitGroup // several processes may share the file
	for _, e := range entries {
		all.Go(func() {
			if err := AppendCheckpoint(path, testKey.SignCheckpoint(e, firstEntryTime)); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	found, damaged, err := ReadCheckpointFileIfExists(path)
	if len(found) != 40 || len(damaged) > 0 || err != nil {
		t.Errorf("%d found, damaged %v, %v; want 40 intact", len(found), damaged, err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != checkpointFileMode {
		t.Errorf("mode = %v, %v; want checkpointFileMode", info.Mode(), err)
	}
}

// A crash in the middle of a line damages only that line.
func TestTruncatedCheckpointLineDamagesOnlyItself(t *testing.T) {
	path, entries := filepath.Join(t.TempDir(), "checkpoints"), newChain(2, testKey)
	half := testKey.SignCheckpoint(entries[0], firstEntryTime).String()[:70]
	if err := os.WriteFile(path, []byte(half), checkpointFileMode); err != nil {
		t.Fatal(err)
	}
	if err := AppendCheckpoint(path, testKey.SignCheckpoint(entries[1], firstEntryTime)); err != nil {
		t.Fatal(err)
	}
	found, damaged, err := ReadCheckpointFileIfExists(path)
	if len(found) != 1 || found[0].Seq != 2 || !reflect.DeepEqual(damaged, []int{1}) || err != nil {
		t.Errorf("%v, damaged %v, %v; want checkpoint 2, and line 1 damaged", found, damaged, err)
	}
}

func TestUnusableAuditCheckpointPathReturnsError(t *testing.T) {
	c := testKey.SignCheckpoint(newChain(1, testKey)[0], firstEntryTime)
	if err := AppendCheckpoint(filepath.Join(t.TempDir(), "no", "folder"), c); err == nil {
		t.Error("appending in a missing folder succeeded, want an error")
	}
	if _, _, err := ReadCheckpointFileIfExists(t.TempDir()); err == nil {
		t.Error("reading a folder succeeded, want an error")
	}
	if err := AppendCheckpoint(t.TempDir(), c); err == nil {
		t.Error("appending to a folder succeeded, want an error")
	}
}

func FuzzParsedCheckpointRoundTrips(f *testing.F) {
	line := testKey.SignCheckpoint(newChain(1, testKey)[0], firstEntryTime).String()
	f.Add(line)
	f.Add(line[:50])
	f.Add(checkpointPrefix + " seq=1 at= hash= key= sig=")
	f.Fuzz(func(t *testing.T, text string) {
		c, err := ParseCheckpoint(text)
		if err != nil {
			return
		}
		if again, err := ParseCheckpoint(c.String()); err != nil || !reflect.DeepEqual(again, c) {
			t.Fatalf("%q was read as %+v, then %+v, %v; want the same", text, c, again, err)
		}
		if c.HasValidSignature() && !strings.Contains(line, c.PublicKey) {
			t.Fatalf("%q has a valid signature of another key, want it invalid", text)
		}
	})
}
