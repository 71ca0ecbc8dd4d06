package service

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/pgbackrest"
)

func TestPgBackRestInfoIsDescribedAndCachedUnlessItFails(t *testing.T) {
	day := time.Now().Add(-24 * time.Hour)
	for name, tt := range map[string]struct {
		info pgbackrest.Info
		err  error
		want string // the details, or the fault
	}{
		"healthy": {pgbackrest.Info{
			Backups: []pgbackrest.Backup{
				{Label: "F_I", Kind: pgbackrest.Incremental, Finished: day.Add(12 * time.Hour), StoredBytes: 1 << 20, HasErrors: true},
				{Label: "F", Kind: pgbackrest.Full, Finished: day, StoredBytes: 5 << 30},
			},
			Archive: []pgbackrest.WALArchive{{ID: "14-1"}, {ID: "15-1", Min: "01", Max: "06"}}, Running: true,
		}, nil, "The newest full backup is 1 day old (F, 5 GB stored). The newest incremental backup is 12 h old (F_I, 1 MB stored). Pages in it are damaged. WAL of 15-1 is archived from 01 to 06. A backup runs now."},
		"faulty":        {pgbackrest.Info{Fault: "no valid backups"}, nil, "It says: no valid backups."},
		"not installed": {pgbackrest.Info{}, &ops.Error{Message: "pgBackRest is not installed here."}, "pgBackRest is not installed here."},
		"broken":        {pgbackrest.Info{}, errors.New("swordfish"), "It did not answer."},
	} {
		t.Run(name, func(t *testing.T) {
			calls := 0
			c := newClusterInfoCache()
			c.readInfo = func(_ context.Context, stanza string) (pgbackrest.Info, error) { calls++; return tt.info, tt.err }
			for range 2 {
				got := c.readClusterBackup(t.Context(), "main")
				if text := strings.Join(append(got.Details, got.Fault), " "); strings.TrimSpace(text) != tt.want || got.Name != "pgBackRest, stanza main" {
					t.Errorf("name = %q, text = %q; want the stanza main and %q", got.Name, text, tt.want)
				}
				if n := tt.info.Newest(); n != nil && !got.NewestBackupAt.Equal(n.Finished) {
					t.Errorf("NewestBackupAt = %v, want %v", got.NewestBackupAt, n.Finished)
				}
			}
			if want := map[bool]int{true: 1, false: 2}[tt.err == nil]; calls != want {
				t.Errorf("calls of pgBackRest = %d, want %d", calls, want)
			}
		})
	}
	if got := newClusterInfoCache().readClusterBackup(t.Context(), ""); got != nil {
		t.Errorf("backup without a stanza = %+v, want nil", got)
	}
}
