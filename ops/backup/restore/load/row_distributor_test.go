package load

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"
)

// Each row reaches exactly one consumer, in one piece, wherever the parts end.
func TestRowDistributorGivesEachWholeRowToOneConsumer(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		rows := rapid.SliceOf(rapid.StringMatching(`([a.]|\\\\){0,20}\n`)).Draw(t, "rows")
		d := &rowDistributor{
			source:   strings.NewReader(strings.Join(rows, "") + "\\.\n\n\n"),
			partSize: rapid.IntRange(3, 30).Draw(t, "size"),
		}
		var mu sync.Mutex
		var got []string
		consume := func(parts io.Reader) error {
			text, err := io.ReadAll(parts)
			mu.Lock()
			defer mu.Unlock()
			got = slices.AppendSeq(got, strings.Lines(string(text)))
			return err
		}
		partsBeforePause := rapid.IntRange(0, 5).Draw(t, "pause")
		d.readParts(func() bool { partsBeforePause--; return partsBeforePause < 0 }, consume)
		var consumers sync.WaitGroup
		for range 3 {
			consumers.Go(func() { d.readParts(neverPause, consume) })
		}
		consumers.Wait()
		slices.Sort(got)
		if err := d.waitForReaders(); err != nil || !slices.Equal(got, slices.Sorted(slices.Values(rows))) {
			t.Errorf("rows = %q, %v; want %q", got, err, rows)
		}
	})
}

func TestRowDistributorStopsAfterConsumerFailsWithinRow(t *testing.T) {
	t.Parallel()
	refusal := errors.New("refused")
	d := &rowDistributor{source: strings.NewReader("a long row\nanother\n\\.\n"), partSize: 4}
	d.readParts(neverPause, func(parts io.Reader) error {
		_, _ = parts.Read(make([]byte, 2))
		return refusal
	})
	d.readParts(neverPause, func(io.Reader) error { t.Error("a second consumer was called, want none"); return nil })
	if err := d.waitForReaders(); !errors.Is(err, refusal) {
		t.Errorf("error = %v, want that of the consumer", err)
	}
}
