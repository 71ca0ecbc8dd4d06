package procedure_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// The schema has all that limits unlogged tables: a partitioned table with foreign keys, a publication, and a foreign index method.
const loggedSchemaSQL = `CREATE TABLE regions (id int PRIMARY KEY); CREATE TABLE shops (id int PRIMARY KEY, region int REFERENCES regions);
	CREATE TABLE sales (id int, shop int REFERENCES shops, PRIMARY KEY (id)) PARTITION BY RANGE (id); CREATE TABLE all_sales PARTITION OF sales DEFAULT;
	CREATE TABLE notes (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, shop int REFERENCES shops, sale int REFERENCES sales, body text);
	INSERT INTO notes (body) SELECT repeat(md5(n::text), 30) FROM generate_series(1, 20000) n; CREATE INDEX ON notes (shop);
	CREATE UNLOGGED TABLE cache (id serial); CREATE PUBLICATION changes FOR TABLE notes; CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM notes;
	CREATE EXTENSION bloom; CREATE TABLE tags (id int); CREATE INDEX ON tags USING bloom (id)`

func TestVerificationWritesNoLogForRowsAndRestoreStaysLogged(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, loggedSchemaSQL)
	s := TakeBackup(t, url, BackupFormat{HasZstd: true})

	start := QueryText(t, url, "SELECT pg_current_wal_insert_lsn()::text")
	v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(url)}, backup.VerifyByRestoring,
		IgnoreProgress)
	if err != nil || v.Method != backup.VerifyByRestoring || len(v.Problems)+len(v.Notes) > 0 {
		t.Errorf("verification = %+v, %v; want a restore without problems and notes", v, err)
	}
	logged, _ := strconv.Atoi(QueryText(t, url, "SELECT (pg_current_wal_insert_lsn() - '"+start+"')::text"))
	if logged > 10<<20 { // an empty database needs about 5 MB
		t.Errorf("the verification of 20 MB wrote %d bytes of log, want at most 10 MB", logged)
	}

	_, err = restoreInto(t.Context(), s, NewTarget(url, "logged"), IgnoreProgress)
	Must(t, err)
	const unloggedSQL = "SELECT string_agg(relname, ' ') FROM pg_class WHERE relkind = 'r' AND relpersistence = 'u'"
	if got := QueryText(t, URLForDatabase(t, url, "logged"), unloggedSQL); got != "cache" {
		t.Errorf("unlogged tables after a restore = %q, want only cache", got)
	}
}

func TestEmptyIndexesPassVerificationAndRestoreFillsThem(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, IndexKindsSQL)
	s := TakeBackup(t, url, BackupFormat{HasZstd: true})

	v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(url)}, backup.VerifyByRestoring,
		IgnoreProgress)
	if err != nil || v.Method != backup.VerifyByRestoring || len(v.Problems)+len(v.Notes) > 0 {
		t.Errorf("verification = %+v, %v; want a restore without problems and notes", v, err)
	}

	_, err = restoreInto(t.Context(), s, NewTarget(url, "indexed"), IgnoreProgress)
	Must(t, err)
	const partialSQL = "SELECT string_agg(indexrelid::regclass::text, ' ') FROM pg_index WHERE indpred IS NOT NULL"
	if got := QueryText(t, URLForDatabase(t, url, "indexed"), partialSQL); got != "partial" {
		t.Errorf("indexes with a condition after a restore = %q, want only partial", got)
	}
}

// The source has each of these indexes, but a restore cannot build it from the rows.
func TestVerificationNamesIndexesThatRestoreLeavesOut(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, `CREATE TABLE texts (body text); CREATE INDEX too_long ON texts (body); INSERT INTO texts VALUES (repeat('a', 5000));
		ALTER TABLE texts ALTER body SET STORAGE EXTERNAL;
		CREATE FUNCTION helper(int, int) RETURNS int LANGUAGE sql AS 'SELECT btint4cmp($1, $2)';
		CREATE FUNCTION compare(int, int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN helper($1, $2); END';
		CREATE OPERATOR CLASS own_ops FOR TYPE int USING btree AS OPERATOR 1 <, OPERATOR 3 =, FUNCTION 1 compare(int, int);
		CREATE TABLE numbers AS SELECT generate_series(1, 3) n; CREATE INDEX own_class ON numbers (n own_ops);
		DROP FUNCTION helper`)
	s := TakeBackup(t, url, BackupFormat{HasZstd: true})

	v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(url)}, backup.VerifyByRestoring,
		IgnoreProgress)
	Must(t, err)
	result := fmt.Sprint(v.Problems, v.IncompleteObjects)
	for _, index := range []string{"too_long", "own_class"} {
		if !strings.Contains(result, index) {
			t.Errorf("verification = %+v, want it to name %s", v, index)
		}
	}
}
