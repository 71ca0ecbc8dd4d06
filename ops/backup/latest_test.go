package backup

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestLatestRestorableSkipsFailedBackupsWithNote(t *testing.T) {
	for name, tt := range map[string]struct {
		failedCount int // number of newest backups that failed verification
		want        int
		wantText    string
	}{
		"all good":       {0, 0, ""},
		"the newest bad": {1, 1, "is 1 day newer, but failed verification"},
		"several bad":    {3, 3, "3 newer ones"},
		"all bad":        {5, 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			all := nightlyBackups(5)
			for i := range tt.failedCount {
				markFailed(&all[i])
			}
			b, note := LatestRestorable(all)
			if b.ID != all[tt.want].ID || !strings.Contains(note, tt.wantText) || (note == "") != (tt.wantText == "") {
				t.Errorf("LatestRestorable = %s, %q; want %s, %q", b.ID, note, all[tt.want].ID, tt.wantText)
			}
			if note != "" && (!strings.Contains(note, string(all[0].ID)) || !strings.Contains(note, string(b.ID))) {
				t.Errorf("note = %q, want the IDs of both backups", note)
			}
		})
	}
}

func TestOfferedBackupIsTheLastOneBeforeALoss(t *testing.T) {
	byDbbot := &KeepReason{By: ops.DbbotUser, Why: "newer backups lack public.customers"}
	byPerson := &KeepReason{By: "U0LEE", Why: "before the release"}
	for name, tt := range map[string]struct {
		emptyCount int // of the newest backups
		kept       map[int]*KeepReason
		failed     []int
		want       int
		wantsLoss  bool
	}{
		"no loss":                            {},
		"the newest one failed":              {failed: []int{0}, want: 1},
		"one empty backup":                   {emptyCount: 1, kept: map[int]*KeepReason{1: byDbbot}, want: 1, wantsLoss: true},
		"three empty backups":                {emptyCount: 3, kept: map[int]*KeepReason{3: byDbbot}, want: 3, wantsLoss: true},
		"the later of two losses":            {emptyCount: 1, kept: map[int]*KeepReason{1: byDbbot, 3: byDbbot}, want: 1, wantsLoss: true},
		"somebody has confirmed the loss":    {emptyCount: 1},
		"a person kept it before the loss":   {emptyCount: 2, kept: map[int]*KeepReason{2: byPerson}, want: 2, wantsLoss: true},
		"a person keeps one without a loss":  {kept: map[int]*KeepReason{2: byPerson}},
		"the kept one is damaged since then": {emptyCount: 1, kept: map[int]*KeepReason{1: byDbbot}, failed: []int{1}},
	} {
		t.Run(name, func(t *testing.T) {
			all := nightlyBackups(5)
			for i := range all {
				all[i].KeepReason = tt.kept[i]
				all[i].Contents.Tables = []Table{{Schema: "public", Name: "customers", Rows: 500}}
				if i < tt.emptyCount {
					all[i].Contents.Tables[0].Rows = 0
				}
			}
			for _, i := range tt.failed {
				markFailed(&all[i])
			}

			offered, loss := FindBackupBeforeLoss(all, all[0].ID)
			if loss == "" {
				offered, _ = LatestRestorable(all)
			}
			if offered.ID != all[tt.want].ID || strings.Contains(loss, "customers") != tt.wantsLoss {
				t.Errorf("got %s, %q; want %s, with a loss: %t", offered.ID, loss, all[tt.want].ID, tt.wantsLoss)
			}
			if _, loss := FindBackupBeforeLoss(all, offered.ID); loss != "" {
				t.Errorf("the warning about the offered backup is %q, want none", loss)
			}
		})
	}
}

func TestResetOfSmallDatabaseIsALossDespiteItsMigrationHistory(t *testing.T) {
	for _, history := range []string{"_prisma_migrations", "__drizzle_migrations", "schema_migrations"} {
		all := nightlyBackups(2)
		for i, rows := range []int64{0, 12} {
			all[i].Contents.Tables = []Table{{Schema: "public", Name: "customers", Rows: rows}, {Schema: "public", Name: history, Rows: 1}}
		}
		if _, lost := findLoss(all); lost != "customers went from 12 rows to 0" {
			t.Errorf("with %s, lost = %q, want the customers", history, lost)
		}
	}
}

func TestResetIsALossDespiteTheHistoryThatTheManifestNames(t *testing.T) {
	const ofOlderVersion = `{"Tool": "golang-migrate", "Version": "4", "Dirty": false}`
	const withTable = `{"Tool": "golang-migrate", "Version": "4", "Table": {"Schema": "public", "Name": "versions"}}`

	for stored, want := range map[string]string{ofOlderVersion: "", withTable: "customers went from 12 rows to 0"} {
		all := nightlyBackups(2)
		for i, rows := range []int64{0, 12} {
			all[i].Contents.Tables = []Table{
				{Schema: "public", Name: "customers", Rows: rows}, {Schema: "public", Name: "versions", Rows: 1},
			}
		}
		if err := json.Unmarshal([]byte(stored), &all[0].Migration); err != nil {
			t.Fatal(err)
		}

		if _, lost := findLoss(all); lost != want {
			t.Errorf("with %s, lost = %q, want %q", stored, lost, want)
		}
	}
}

func TestEmptySchemaPublicIsALossEvenIfOtherSchemasKeepRows(t *testing.T) {
	buildTables := func(customers, invoices, jobs int64) []Table {
		return []Table{
			{Schema: "auth", Name: "users", Rows: 12},
			{Schema: "queue", Name: "jobs", Rows: jobs},
			{Schema: "public", Name: "customers", Rows: customers},
			{Schema: "public", Name: "invoices", Rows: invoices},
		}
	}
	for name, tt := range map[string]struct {
		after []Table
		want  string
	}{
		"reset": {
			buildTables(0, 0, 3),
			"customers went from 12 rows to 0, invoices went from 5 rows to 0",
		},
		"one small table":    {buildTables(12, 0, 3), ""},
		"a queue is drained": {buildTables(12, 5, 0), ""},
	} {
		all := nightlyBackups(2)
		all[0].Contents.Tables, all[1].Contents.Tables = tt.after, buildTables(12, 5, 3)
		if _, lost := findLoss(all); lost != tt.want {
			t.Errorf("%s: lost = %q, want %q", name, lost, tt.want)
		}
	}
}
