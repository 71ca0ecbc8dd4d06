package privateserver

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

func TestDirectoryThatIsBeingCreatedIsNoOrphan(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("TMPDIR", t.TempDir())
	ctx, stop := context.WithCancel(t.Context())
	var remover sync.WaitGroup
	defer remover.Wait()
	defer stop()

	remover.Go(func() {
		for ctx.Err() == nil {
			dirs, _ := filepath.Glob(filepath.Join(os.TempDir(), directoryPrefix+"*")) // the pattern is valid
			for _, dir := range dirs {
				_, _ = endAndRemoveIfOrphaned(dir) // the test removes the same directories
			}
		}
	})

	for range 2000 {
		dir, lock, err := createLockedDirectory("", serverUser{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(filepath.Join(dir, lockFileName)); err != nil {
			t.Fatal(err)
		}

		_ = os.RemoveAll(dir) // otherwise the end of the test removes it
		lock.Close()
	}
}
