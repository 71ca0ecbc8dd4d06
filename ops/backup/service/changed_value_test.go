package service

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// similarValues has values of each type that are easy to confuse. Many of them are equal for the type's own operators.
var similarValues = map[string][]string{
	"int8": {"0", "-1", "4294967296"}, "numeric": {"5.00", "-5.00", "5.0"}, "float8": {"0", "-0", "NaN"}, "float4": {"0.1", "0.10000001"},
	"money": {"5", "-5"}, "bool": {"t", "f"}, "text": {"", " ", `\N`, "\t", `\t`, "\n"}, "char(3)": {"a", " a"}, `"char"`: {"", "a"},
	"bytea": {"", `\x00`, `\x0000`}, "varbit": {"0", "00"}, "uuid": {"00000000-0000-0000-0000-000000000000", "00000000-0000-0000-0000-000000000001"},
	"date": {"2000-01-01", "2000-01-01 BC", "infinity"}, "time": {"00:00", "24:00"}, "timetz": {"12:00+01", "11:00+00"},
	"timestamp": {"2000-01-01", "2000-01-01 00:00:00.000001"}, "timestamptz": {"2026-10-25 02:30+02", "2026-10-25 02:30+01"},
	"interval": {"1 month", "30 days", "720 hours"}, "json": {"{}", "{ }", "null"}, "jsonb": {"1", "1.0", "-1", "null"}, "xml": {"<a/>", "<a></a>"},
	"int[]": {"{}", "{NULL}", "{1}", "[0:0]={1}"}, "text[]": {"{NULL}", `{"NULL"}`}, "inet": {"10.0.0.1", "10.0.0.1/8"}, "macaddr": {"000000000000", "000000000001"},
	"point": {"(1,2)", "(2,1)"}, "box": {"(1,1),(0,0)", "(2,2),(1,1)"}, "numrange": {"empty", "[1,2)", "[1,2]"}, "int4multirange": {"{}", "{[1,2)}"},
	"tsvector": {"a", "a:1"}, "tsquery": {"a & b", "b & a"}, "pg_lsn": {"0/1", "1/0"}, "regclass": {"pg_class", "pg_type"},
	"mood": {"good", "bad"}, "pair": {"(,)", `(,"")`, "(0,)"}, "amount": {"1", "-1"}, "citext": {"a", "A"}, "hstore": {"a=>NULL", `a=>"NULL"`},
}

// Each table has random values of one type. After the first backup, one value of some tables changes. The second archive is then
// verified against the first manifest.
func TestVerificationNoticesOneChangedValueOfAnyType(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d, random := newShopDatabase(t), rand.New(rand.NewPCG(1, 2))
	s := New(nil, d)
	defer s.Close()

	statements := []string{`CREATE EXTENSION citext; CREATE EXTENSION hstore; CREATE TYPE mood AS ENUM ('good', 'bad');
		CREATE TYPE pair AS (n int, s text); CREATE DOMAIN amount AS numeric`}
	var changes []string
	for i, kind := range slices.Sorted(maps.Keys(similarValues)) {
		values := append(ops.Map(similarValues[kind], ops.QuoteLiteral), "NULL")
		random.Shuffle(len(values), func(a, b int) { values[a], values[b] = values[b], values[a] })
		statements = append(statements, fmt.Sprintf("CREATE TABLE t%02d (id serial, v %s); INSERT INTO t%02[1]d (v) VALUES (%[3]s)", i, kind, strings.Join(values, "), (")))
		row := random.IntN(len(values))
		changes = append(changes, fmt.Sprintf("UPDATE t%02d SET v = %s WHERE id = %d", i, values[(row+1)%len(values)], row+1))
	}
	clustertest.Exec(t, d.LiveURL.Reveal(), statements...)
	before, err := s.TakeAndVerify(t.Context(), d.Name, Origin{}, ignoreProgress)
	if err != nil || before.LastVerification.Method != backup.VerifyByRestoring || len(before.LastVerification.Notes) > 0 {
		t.Fatalf("verification of the unchanged backup = %+v, %v; want a restore without notes", before.LastVerification, err)
	}

	for changed := range slices.Chunk(random.Perm(len(changes)), 20) { // a verification names at most 30 differences
		var want []string
		for _, i := range slices.Sorted(slices.Values(changed)) {
			clustertest.Exec(t, d.LiveURL.Reveal(), changes[i])
			want = append(want, fmt.Sprintf("Table public.t%02d has the right number of rows, but not the same ones.", i))
		}
		after, err := s.TakeBackup(t.Context(), d.Name, Origin{}, ignoreProgress)
		if err != nil {
			t.Fatal(err)
		}

		source := restore.Source{Backup: backup.Backup{Manifest: after}}
		source.Backup.Contents = before.Contents
		source.Store, _ = s.Store(t.Context(), d.Name)
		v, err := verify.Backup(t.Context(), source, restore.Target{URL: d.RestoreURL}, backup.VerifyByRestoring,
			ignoreProgress)
		if err != nil || !slices.Equal(v.Problems, want) {
			t.Errorf("problems = %q, %v\nwant %q", v.Problems, err, want)
		}
		before.Manifest = after
	}
}
