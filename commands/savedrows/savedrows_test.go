package savedrows_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/savedrows"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

const orders = saved.TableName(`public."Order"`)

func TestEachReasonHasWholeSentences(t *testing.T) {
	for _, reason := range []saved.Reason{
		saved.Edited,
		saved.DeletedSince,
		saved.Referenced,
		saved.Taken,
		saved.Orphaned,
		saved.Refused,
		saved.Unjudged,
		saved.Overwritten,
		saved.LosesReference,
		saved.Dangling,
		saved.Undeleted,
		saved.MissesTrigger,
		saved.UnderConversion,
		saved.UnderDefault,
		saved.UnderTrigger,
		saved.LacksValue,
		saved.WrittenLate,
		saved.RemovedSince,
	} {
		for _, tense := range []savedrows.Tense{savedrows.Forecast, savedrows.Result} {
			count := saved.Count{Table: orders, Reason: reason, Rule: "r", Rows: 3, Keys: []string{"7"}}
			got := savedrows.DescribeNamed([]saved.Count{count}, tense)[0]
			if !strings.Contains(got, "Order") || strings.Contains(got, "{") ||
				!strings.HasSuffix(got, ": 7 and 2 more.") {
				t.Errorf("%s: got %q, want the table and the keys", reason, got)
			}
		}
	}
}

func TestKindsOfRowsWithOneReasonShareASentence(t *testing.T) {
	got := savedrows.DescribeNamed([]saved.Count{
		{Table: orders, Kind: saved.Updated, Reason: saved.Edited, Rows: 1, Keys: []string{"1"}},
		{Table: orders, Kind: saved.Inserted, Reason: saved.Edited, Rows: 1, Keys: []string{"9"}},
	}, savedrows.Result)

	const want = "[Undo has not returned 2 rows of Order, because of later writes: 1, 9.]"
	if fmt.Sprint(got) != want {
		t.Errorf("got %q, want %s", got, want)
	}
}

func TestNoTableIsLeftOutForRoom(t *testing.T) {
	var counts []saved.Count
	for n := range 12 {
		counts = append(counts,
			saved.Count{Table: saved.TableName(fmt.Sprint("public.t", n)), Reason: saved.Taken, Rows: 1})
	}

	lines := savedrows.DescribeNamed(counts, savedrows.Forecast)
	if len(lines) != 8 || !strings.Contains(lines[7], "1 row of t11") {
		t.Errorf("got %q, want eight lines that end with the last table", lines)
	}
}
