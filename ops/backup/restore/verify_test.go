package restore

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const shopSQL = `CREATE TABLE customers (id int PRIMARY KEY, name text NOT NULL); INSERT INTO customers SELECT n, 'name ' || n FROM generate_series(1, 500) n;
	CREATE TABLE orders (id serial PRIMARY KEY, customer int REFERENCES customers, note text, total numeric CHECK (total > 0));
	INSERT INTO orders (customer, note, total) SELECT 1 + n % 500, repeat(md5(n::text), 3), n FROM generate_series(1, 5000) n;
	CREATE INDEX by_total ON orders (total); CREATE VIEW large AS SELECT * FROM orders WHERE total > 100; SELECT lo_from_bytea(7, 'large')`

func TestIntactBackupPassesEveryVerifyMethod(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, shopSQL)
	for name, format := range map[string]backupFormat{
		"plain": {}, "zstd": {zstd: true}, "age": {age: true}, "both, hashed": {zstd: true, age: true}, "directory": {directory: true, zstd: true, age: true},
	} {
		if !clustertest.WantsAllTests() && (format == backupFormat{zstd: true} || format == backupFormat{age: true}) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			s := takeBackup(t, url, format)
			if found, err := VerifyByChecksum(t.Context(), s, ignoreProgress); err != nil || len(found) > 0 {
				t.Errorf("VerifyByChecksum = %q, %v; want no problems", found, err)
			}
			if found, err := VerifyByReading(t.Context(), s, ignoreProgress); err != nil || len(found) > 0 {
				t.Errorf("VerifyByReading = %q, %v; want no problems", found, err)
			}
			v, err := Verify(t.Context(), s, Target{URL: ops.Secret(url)}, backup.VerifyByRestoring, ignoreProgress)
			if err != nil || len(v.Problems) > 0 || v.Method != backup.VerifyByRestoring || len(v.Notes) > 0 || v.Server == "" || v.Took <= 0 {
				t.Errorf("verification = %+v, %v; want a restore without problems and notes", v, err)
			}
			if got := findLeftovers(t, url); got != "" {
				t.Errorf("leftovers = %s, want none", got)
			}
		})
	}
}

func TestVerificationWithoutKeyClaimsOnlyChecksum(t *testing.T) {
	t.Parallel()
	s := Source{Store: memoryStore{}, Backup: backup.Backup{Manifest: backup.Manifest{ID: "orders-20261123-030000-7f3a"}}}
	s.storeArchive(t, []byte("PGDMP"), backupFormat{age: true})
	s.Identity = ""
	for _, method := range []backup.VerifyMethod{backup.VerifyByReading, backup.VerifyByRestoring} {
		v, err := Verify(t.Context(), s, Target{}, method, ignoreProgress)
		if err != nil || v.Method != backup.VerifyByChecksum || len(v.Notes) != 1 || len(v.Problems) > 0 {
			t.Errorf("%s: verification = %+v, %v; want a checksum with a note", method, v, err)
		}
	}
}
