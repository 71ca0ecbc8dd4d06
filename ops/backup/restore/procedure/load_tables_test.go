package procedure_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore/load"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// relatedTablesSQL has tables that are connected in every way that matters for a copy of some of them.
const relatedTablesSQL = `CREATE TABLE countries (code text PRIMARY KEY); INSERT INTO countries VALUES ('DE'), ('FR');
	CREATE TABLE customers (id int PRIMARY KEY, country text REFERENCES countries); INSERT INTO customers SELECT n, 'DE' FROM generate_series(1, 10) n;
	CREATE TABLE orders (id int PRIMARY KEY, customer int REFERENCES customers); INSERT INTO orders SELECT n, n FROM generate_series(1, 10) n;
	CREATE TABLE "Order items" (id int PRIMARY KEY, "order" int REFERENCES orders); INSERT INTO "Order items" SELECT n, n FROM generate_series(1, 10) n;
	CREATE TABLE visits (at date, page text) PARTITION BY RANGE (at);
	CREATE TABLE visits_2026 PARTITION OF visits FOR VALUES FROM ('2026-01-01') TO ('2027-01-01'); INSERT INTO visits VALUES ('2026-05-01', '/');
	CREATE TABLE log (line text); INSERT INTO log SELECT 'x' FROM generate_series(1, 1000);
	CREATE TABLE archive AS SELECT repeat('x', 1000) AS text FROM generate_series(1, 2000);
	CREATE VIEW buyers AS SELECT customer FROM orders; CREATE VIEW loyal AS SELECT * FROM buyers;`

// rowCountsSQL has a line for each table that has rows.
const rowCountsSQL = `SELECT coalesce(string_agg(relname || ' ' || reltuples::int, ', ' ORDER BY relname), '') FROM pg_class
	WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace AND reltuples > 0`

func TestCopyTablesFillsAllTablesOrElseSelectedAndRelatedOnes(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, relatedTablesSQL)
	for _, format := range []BackupFormat{{HasZstd: true, IsEncrypted: true}, {IsDirectory: true}} {
		s := TakeBackup(t, url, format)
		for _, tt := range []struct {
			used      string
			referring bool
			want      string
		}{
			{"", false, ""},
			{"fits", false, "Order items 10, archive 2000, countries 2, customers 10, log 1000, orders 10, visits_2026 1"},
			{"log", false, "log 1000"},
			{"orders", false, "customers 10, orders 10"},
			{"orders", true, "Order items 10, customers 10, orders 10"},
			{"loyal", false, "customers 10, orders 10"},
			{"visits", false, "visits_2026 1"},
			{"countries visits_2026", false, "countries 2, visits_2026 1"},
		} {
			used := strings.Fields(tt.used)
			selection := scratchdb.TableSelection{
				IsUsed: func(_, name string) bool { return slices.Contains(used, name) }, WithReferringTables: tt.referring,
				MaxBytes: 1 << 20, // less than the table archive has
			}
			if tt.used == "fits" {
				selection.MaxBytes = 1 << 30
			}
			copied, err := load.CopyTables(t.Context(), s, NewTarget(url, ""), selection)
			Must(t, err)
			if got := slices.Contains(copied.EmptyTables, "public.archive"); got != (tt.used != "fits") {
				t.Errorf("used tables %q: empty tables = %q, want archive only if it does not fit", tt.used, copied.EmptyTables)
			}
			if got := QueryText(t, copied.URL.Reveal(), rowCountsSQL); got != tt.want {
				t.Errorf("used tables %q: copied = %s, want %s", tt.used, got, tt.want)
			}
			keys := QueryText(t, copied.URL.Reveal(), "SELECT count(*)::text FROM pg_constraint WHERE contype = 'f'")
			if keys != "3" {
				t.Errorf("used tables %q: foreign keys = %s, want 3", tt.used, keys)
			}
			Must(t, copied.Drop(t.Context()))
		}
	}
	if rest := FindLeftovers(t, url); rest != "" {
		t.Errorf("leftovers = %s, want none", rest)
	}
}

func TestRefusedTableCopyLeavesNoScratchDatabase(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, relatedTablesSQL)
	everything := scratchdb.TableSelection{IsUsed: func(string, string) bool { return true }, MaxBytes: 1000}
	s := TakeBackup(t, url, BackupFormat{IsEncrypted: true})
	_, err := load.CopyTables(t.Context(), s, NewTarget(url, ""), everything)
	if text := ops.ErrorMessageWithHint(err, ""); !strings.Contains(text, "and a copy may have at most 0.98 kB") {
		t.Errorf("error = %q, want one about the size limit", text)
	}
	everything.MaxBytes = 0
	archive := ArchiveBytes(s)
	archive[len(archive)/2] ^= 1
	_, err = load.CopyTables(t.Context(), s, NewTarget(url, ""), everything)
	if text := ops.ErrorMessageWithHint(err, ""); !strings.Contains(text, "was changed") {
		t.Errorf("error = %q, want that the archive was changed", text)
	}
	s.Identity = ""
	_, err = load.CopyTables(t.Context(), s, NewTarget(url, ""), everything)
	if text := ops.ErrorMessageWithHint(err, ""); !strings.Contains(text, "no key") {
		t.Errorf("error = %q, want that there is no key", text)
	}
	if rest := FindLeftovers(t, url); rest != "" {
		t.Errorf("leftovers = %s, want none", rest)
	}
}
