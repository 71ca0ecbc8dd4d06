package load

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

func TestVerificationFillsOnlyIndexesThatCanRefuseRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, IndexKindsSQL)
	s := TakeBackup(t, url, BackupFormat{HasZstd: true})

	a, err := fetch.StartArchive(t.Context(), s, IgnoreProgress)
	Must(t, err)
	isEmpty := chooseEmptyIndexes(a)
	emptyEntries := ops.Filter(a.Entries, func(e *archive.Entry) bool { return isEmpty[e.ID] })
	empty := ops.Map(emptyEntries, func(e *archive.Entry) string {
		return e.Name
	})
	a.Close()
	if want := []string{"covering", "plain", "search"}; !slices.Equal(empty, want) {
		t.Errorf("empty indexes = %q, want %q", empty, want)
	}
}
