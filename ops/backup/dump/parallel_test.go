package dump

import (
	"bytes"
	"encoding/binary"
	"maps"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/testkit"
)

// buildTableOfContents builds a table of contents in the directory format of pg_dump 15. Some of its rows depend on others, which
// must be restored first.
func buildTableOfContents(needs ...string) []byte {
	out := []byte("PGDMP\x01\x0e\x00\x04\x08\x03")
	number := func(n int) { out = binary.LittleEndian.AppendUint32(append(out, 0), uint32(n)) }
	texts := func(all ...string) {
		for _, one := range all {
			number(len(one))
			out = append(out, one...)
		}
	}
	for range 8 { // compression and time
		number(0)
	}
	texts("shop", "15.18", "15.18")
	number(len(needs))
	for i, need := range needs {
		id := strconv.Itoa(i + 1)
		number(i + 1)
		number(1) // it has data
		texts("1259", "1638"+id, "t"+id, archive.KindTableData)
		number(3) // section
		texts("", "", "COPY t"+id+" FROM stdin;", "public", "", "", "shop", "false")
		if need != "" {
			texts(need)
		}
		texts("", id+".dat")
	}
	return out
}

// A stream is restored in the order of its table of contents, so its data must have the same order.
func TestParallelArchiveOrdersDataByCompletionAndDependencies(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/toc.dat", buildTableOfContents("", "1", "", ""), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	err := archive.DirectoryArchive{
		Dir: dir, CompletionOrder: func(e *archive.Entry) int64 { return int64(e.ID % 4) },
		AwaitData: func(e *archive.Entry) (bool, error) {
			return true, os.WriteFile(dir+"/"+e.DataFile, []byte("1\n\\.\n\n\n"), 0o600)
		},
	}.WriteAsCustomAndDelete(&out)
	if err != nil {
		t.Fatal(err)
	}
	r, err := archive.Open(&out)
	order := ""
	for _, e := range r.Entries {
		order += e.Name
		if next, _, missing := r.NextData(); missing != nil || next != e {
			t.Errorf("NextData = %+v, %v; want %+v", next, missing, e)
		}
	}
	if want := "t4t1t3t2"; order != want || err != nil { // t2 depends on t1 and comes last
		t.Errorf("order = %s, %v; want %s", order, err, want)
	}
}

func TestCompletionOrderAssignsLargestTablesToSessionsFirst(t *testing.T) {
	t.Parallel()
	w := &copyProgress{tables: map[uint32]tableSize{1: {bytes: 900}, 2: {bytes: 300}, 3: {bytes: 200}, 4: {bytes: 100}}}
	if got, want := w.estimateCompletionOrder(2), map[uint32]int64{1: 900, 2: 300, 3: 500, 4: 600}; !maps.Equal(got, want) {
		t.Errorf("completion order = %v, want %v", got, want)
	}
}

func TestParallelBackupIsSilentOnlyIfNoFileGrows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const createFolder = `for arg; do [[ $arg == --file=* ]] && dir=${arg#--file=}; done; mkdir "$dir"; echo row > "$dir/9.dat"; `
	for name, test := range map[string]struct{ script, want string }{
		"grows":  {`for _ in {1..40}; do echo row >> "$dir/9.dat"; sleep 0.1; done; echo "pg_dump: error: last row" >&2; exit 1`, "last row"},
		"stalls": {"exec sleep 600", "the server sent no data for 3s"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, shopTemplate.NewDatabase(t))
			w.ParallelSessions, w.timeouts.serverSilence = 2, 3*time.Second
			w.replaceProgram(t, "pg_dump", createFolder+test.script)
			w.expectBackupFails(t, t.Context(), test.want)
		})
	}
}
