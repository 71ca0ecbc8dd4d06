package backup

import "testing"

func TestLowSpaceIsReportedIfFewerThanThreeBackupsFit(t *testing.T) {
	t.Parallel()
	backupsWithSizes := func(sizes ...int64) (all []Backup) {
		for _, size := range sizes {
			all = append(all, Backup{Manifest: Manifest{Archive: File{Size: size}}})
		}
		return all
	}
	for _, test := range []struct {
		freeBytes int64
		all       []Backup
		want      string
	}{
		{0, nil, ""},
		{300, backupsWithSizes(100, 90), ""},
		{299, backupsWithSizes(100, 90), "The disk of the backup store has 299 bytes left, enough for 2 more backups as large as the largest of the last 2."},
		{150, backupsWithSizes(90, 100), "The disk of the backup store has 150 bytes left, enough for 1 more backup as large as the largest of the last 2."},
		{99, backupsWithSizes(100), "The disk of the backup store has 99 bytes left, not enough for another backup as large as the largest of the last 1."},
		{300, backupsWithSizes(1, 1, 1, 1, 1, 1, 1, 1000), ""},
	} {
		if got := DescribeLowSpace(test.freeBytes, test.all); got != test.want {
			t.Errorf("DescribeLowSpace(%d) = %q, want %q", test.freeBytes, got, test.want)
		}
	}
}

func TestUncountedTablesOfBackupAreNamedWithReason(t *testing.T) {
	t.Parallel()
	i := Inventory{Tables: []Table{{Schema: "public", Name: "orders", Rows: 7}, {Schema: "public", Name: "people", CountError: "function unaccent(text) does not exist"}}}
	if got := i.DescribeUncountedTables(); got != "Counted 1 of 2 tables. dbbot could not count public.people: function unaccent(text) does not exist." {
		t.Errorf("description = %q, want the uncounted table and the reason", got)
	}
	if got := (Inventory{Tables: i.Tables[:1]}).DescribeUncountedTables(); got != "" {
		t.Errorf("description = %q, want none if all tables were counted", got)
	}
}

// Rows that an extension itself inserts are not reported as missing after a trial restore.
func TestExtensionRowsAreReportedMissingUnlessRestoreRecreatedThem(t *testing.T) {
	t.Parallel()
	b := Backup{Manifest: Manifest{Contents: Inventory{ExtensionTables: []Table{{Schema: "tiger", Name: "states", Rows: 50}}}}}
	text := b.Contents.DescribeExcludedExtensionRows()
	for _, tt := range []struct {
		verified *Verification
		want     string
	}{
		{nil, text}, {&Verification{Method: VerifyByReading}, text}, {&Verification{Method: VerifyByRestoring, Notes: []string{"Something else.", text}}, text}, {&Verification{Method: VerifyByRestoring}, ""},
	} {
		if b.LastVerification = tt.verified; b.DescribeExcludedExtensionRows() != tt.want || len(b.DescribeMissingData()) != min(1, len(tt.want)) {
			t.Errorf("verification %+v: missing data = %q, want %q", tt.verified, b.DescribeMissingData(), tt.want)
		}
	}
}
