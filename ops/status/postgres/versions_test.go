package postgres

import (
	"strconv"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

func TestMajorVersionIsParsedFromVersionString(t *testing.T) {
	for text, want := range map[string]int{
		"15.18 (Debian 15.18-0+deb12u1)": 15, "14.23": 14, "18beta1": 18, "17devel": 17, "9.6.24": 9, "": OldestVersion, "Redshift": OldestVersion,
	} {
		if got := MajorVersion(text); got != want {
			t.Errorf("%q: got %d, want %d", text, got, want)
		}
	}
}

func TestQueryPlaceholdersExpandByServerVersion(t *testing.T) {
	for name, test := range map[string]struct {
		versions []int
		want     string
	}{
		"{{checkpoints}}":               {[]int{17, 18, 19}, "pg_stat_checkpointer"},
		"{{checkpoints}} ":              {[]int{9, 14, 15, 16}, "pg_stat_bgwriter"},
		"{{indexes to vacuum}}":         {[]int{17, 18}, "indexes_total"},
		"{{indexes to vacuum}} ":        {[]int{14, 16}, "0 "},
		"{{indexes vacuumed}}":          {[]int{17, 18}, "indexes_processed"},
		"{{indexes vacuumed}} ":         {[]int{14, 16}, "0 "},
		"{{reserved slots}}":            {[]int{16, 17, 18}, "reserved_connections"},
		"{{reserved slots}} ":           {[]int{14, 15}, "0 "},
		"{{signals autovacuum}}":        {[]int{18, 19}, "pg_signal_autovacuum_worker"},
		"{{signals autovacuum}} ":       {[]int{14, 17}, "false"},
		"{{enforced}}":                  {[]int{18, 19}, "conenforced"},
		"{{enforced}} ":                 {[]int{14, 17}, "true"},
		"{{people's schemas}}":          {[]int{14, 18}, "information_schema"},
		"{{nulls not distinct}}":        {[]int{15, 18}, "i.indnullsnotdistinct"},
		"{{nulls not distinct}} ":       {[]int{14}, "false"},
		"{{most dead rows}}":            {[]int{18, 19}, "autovacuum_vacuum_max_threshold"},
		"{{most dead rows}} ":           {[]int{14, 17}, "-1 "},
		"{{subscription errors}}":       {[]int{15, 18}, "pg_stat_subscription_stats"},
		"{{subscription errors}} ":      {[]int{14}, "0 "},
		"{{subscription errors}}  ":     {[]int{19}, "sync_seq_error_count"},
		"{{statement io time}}":         {[]int{17, 18}, "shared_blk_read_time + shared_blk_write_time"},
		"{{statement io time}} ":        {[]int{14, 15, 16}, "blk_read_time + blk_write_time "},
		"{{statement jit time}}":        {[]int{15, 16, 17, 18}, "jit_generation_time"},
		"{{statement jit time}} ":       {[]int{14}, "0 "},
		"{{slot inactive since}}":       {[]int{17, 18}, "inactive_since"},
		"{{slot inactive since}} ":      {[]int{14, 15, 16}, "NULL::timestamptz"},
		"{{slot invalidation reason}}":  {[]int{17, 18}, "invalidation_reason"},
		"{{slot invalidation reason}} ": {[]int{14, 15, 16}, "NULL::text"},
	} {
		for _, version := range test.versions {
			if got := expandPlaceholders(name, version); !strings.Contains(got, test.want) {
				t.Errorf("%s in version %d = %s, want %q in it", name, version, got, test.want)
			}
		}
	}
}

// Every query is a single complete statement in every version, and every placeholder is used.
func TestEveryQueryExpandsToOneStatementInEveryVersion(t *testing.T) {
	files, err := queryFiles.ReadDir("sql")
	if err != nil {
		t.Fatal(err)
	}
	used := map[string]bool{}
	for _, file := range files {
		s := Query{fileName: strings.TrimSuffix(file.Name(), ".sql")}
		sql, err := queryFiles.ReadFile("sql/" + file.Name())
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range placeholder.FindAllStringSubmatch(string(sql), -1) {
			used[name[1]] = true
		}
		for version := OldestVersion; version <= NewestVersion; version++ {
			query := s.statements(ask.Server{Version: strconv.Itoa(version), StatStatementsSchema: "public"})[0]
			if strings.Contains(query, "{{") || strings.Contains(query, "--") || strings.Contains(query, ";") || strings.TrimSpace(query) == "" {
				t.Errorf("%s in version %d = %s, want one statement without placeholders or comments",
					s.fileName, version, query)
			}
		}
	}
	for name := range sqlByVersion {
		if !used[name] {
			t.Errorf("no query uses the placeholder %q, want each one used", name)
		}
	}
}
