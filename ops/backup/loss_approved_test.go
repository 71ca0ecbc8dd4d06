package backup

import (
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/backup/loss"
)

// deleteAfter returns requests that follow a backup. Negative rows return, and 0 stands for a replaced database.
func deleteAfter(b Backup, rows ...int64) (deletions loss.Changes) {
	for i, count := range rows {
		deletion := loss.Change{At: b.Started.Add(time.Duration(i+1) * time.Hour), MayReturnRows: count == 0}
		deletion.Counted.Deleted = map[string]int64{"public.a": count}
		deletions = append(deletions, deletion)
	}
	return deletions
}

// checkLosses updates the backups as the newest one and the next check do, and describes the open losses.
func checkLosses(all []Backup, deletions loss.Changes) string {
	now := all[0].Started.Add(time.Minute)
	apply := func(record *loss.Record) { record.ApplyChanges(deletions) }
	copy(all, UpdateLosses(all, now, apply, apply))

	var open []loss.LostTable
	for _, b := range all {
		open = append(open, b.ListOpenLosses()...)
	}
	return describeLostTables(open)
}

func TestApprovedDeletionsExplainOnlyTheirOwnRows(t *testing.T) {
	const lostA = "a went from 1,000 rows to 400"
	for name, tt := range map[string]struct {
		newest  string
		deleted []int64
		want    string
	}{
		"one request":         {"a=400 b=1000", []int64{600}, ""},
		"batches":             {"a=400 b=1000", []int64{200, 200, 200}, ""},
		"new rows too":        {"a=50 b=1000", []int64{1200}, ""},
		"ordinary deletions":  {"a=400 b=1000", []int64{560}, ""},
		"partly undone":       {"a=400 b=1000", []int64{600, 300, -300}, ""},
		"no request":          {"a=400 b=1000", nil, lostA},
		"100 further rows":    {"a=400 b=1000", []int64{500}, lostA},
		"undone":              {"a=400 b=1000", []int64{600, -600}, lostA},
		"database replaced":   {"a=400 b=1000", []int64{600, 0}, lostA},
		"mostly unsaved rows": {"a=400 b=1000", []int64{5000}, lostA},
		"another table":       {"a=400 b=400", []int64{600}, "b went from 1,000 rows to 400"},
		"dropped":             {"b=1000", []int64{1000}, "a disappeared"},
	} {
		t.Run(name, func(t *testing.T) {
			all := newBackupsWithTables(t, tt.newest, "a=1000 b=1000")
			if got := checkLosses(all, deleteAfter(all[1], tt.deleted...)); got != tt.want {
				t.Errorf("open losses = %q, want %q", got, tt.want)
			}
			if anomalies := DescribeAnomalies(all[0], all[1:]); (len(anomalies) > 0) != (tt.want != "") {
				t.Errorf("anomalies = %q, want them only with a loss", anomalies)
			}
			if all[1].IsKeptWithoutLimit() != (tt.want != "") {
				t.Errorf("the earlier backup is kept for %+v, want a limit only without a loss", all[1].KeepReason)
			}
		})
	}
}

func TestNightAfterAnApprovedDeletion(t *testing.T) {
	for name, tt := range map[string]struct {
		newest string
		later  []int64
		want   string
	}{
		"nothing happens":       {"a=390", nil, ""},
		"a further loss":        {"a=100", nil, "a went from 400 rows to 100"},
		"a further request":     {"a=100", []int64{300}, ""},
		"undone":                {"a=1000", []int64{-600}, ""},
		"partly undone":         {"a=500", []int64{-100}, ""},
		"undone and then lost":  {"a=400", []int64{-600}, "a went from 1,000 rows to 400"},
		"undone and done again": {"a=400", []int64{-600, 600}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			all := newBackupsWithTables(t, tt.newest, "a=400", "a=1000", "a=1000", "a=1000")
			for i := range all {
				all[i].Archive.Size = all[i].Contents.Tables[0].Rows << 20
			}

			deletions := slices.Concat(deleteAfter(all[2], 600), deleteAfter(all[1], tt.later...))
			checkLosses(all[1:], deletions[:1])
			if got := checkLosses(all, deletions); got != tt.want {
				t.Errorf("open losses = %q, want %q", got, tt.want)
			}
			if anomalies := DescribeAnomalies(all[0], all[1:]); tt.want == "" && len(anomalies) > 0 {
				t.Errorf("anomalies = %q, want none", anomalies)
			}
			if all[2].KeepReason.HasExpired(all[1].Started.Add(EndedLossTTL)) {
				t.Errorf("the backup with all rows is kept for %+v, want 35 days", all[2].KeepReason)
			}
		})
	}
}
