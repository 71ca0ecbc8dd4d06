package reverse_test

import (
	"cmp"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// describe returns the lines of pg_dump and the rows. They are sorted, because the order of columns may differ.
func (s *shop) describe(databaseURL string) (lines []string) {
	s.t.Helper()
	version := clustertest.QueryText(s.t, databaseURL, "SELECT current_setting('server_version_num')::int / 10000")
	var major int
	_, err := fmt.Sscan(version, &major)
	programs, findErr := clients.FindProgramsOrNewer(major)
	testkit.FailOnError(s.t, cmp.Or(err, findErr))

	dump, err := exec.CommandContext(s.t.Context(), programs.DumpPath,
		"--schema-only", "-N", "dbbot_migrations", "-T", "schema_migrations", databaseURL).Output()
	testkit.FailOnError(s.t, err)
	for line := range strings.Lines(string(dump)) {
		if !strings.HasPrefix(line, "--") && !strings.HasPrefix(line, `\`) {
			lines = append(lines, strings.TrimRight(line, ",\n"))
		}
	}

	const rowsSQL = `SELECT string_agg(c.oid::regclass || ' ' || unnested::text, E'\n') FROM pg_class c,
		unnest(xpath('//r/text()', query_to_xml(format(
			'SELECT (SELECT jsonb_object_agg(key, value::text) FROM json_each(to_json(t))) AS r FROM ONLY %s t',
			c.oid::regclass), false, false, ''))) unnested
		WHERE relkind = 'r' AND c.oid >= 16384 AND relname <> 'schema_migrations'
			AND relnamespace::regnamespace::text <> 'dbbot_migrations'`
	lines = append(lines, strings.Split(clustertest.QueryText(s.t, databaseURL, rowsSQL), "\n")...)
	slices.Sort(lines)
	return lines
}

// listTemporaryObjects omits the undo tables.
func (s *shop) listTemporaryObjects() string {
	s.t.Helper()
	return clustertest.QueryText(s.t, s.url, `SELECT coalesce(string_agg(kind, ' ' ORDER BY kind), '') FROM (
		SELECT 'trigger', tgname FROM pg_trigger UNION ALL SELECT 'function', proname FROM pg_proc
		UNION ALL SELECT 'constraint', conname FROM pg_constraint UNION ALL SELECT 'type', typname FROM pg_type
		UNION ALL SELECT 'index', relname FROM pg_class WHERE relkind = 'i'
		UNION ALL SELECT 'column', attname FROM pg_attribute JOIN pg_class c ON c.oid = attrelid WHERE relkind = 'r'
	) found (kind, name) WHERE name LIKE 'dbbot\_undo\_%' OR name LIKE 'dbbot\_replaced%'`)
}

func (s *shop) expectNoTemporaryObjects() {
	s.t.Helper()
	if found := s.listTemporaryObjects(); found != "" {
		s.t.Errorf("temporary objects are left: %s", found)
	}
}

func (s *shop) expectTwin() {
	s.t.Helper()
	for line, count := range s.compareWithTwin() {
		s.t.Errorf("%+d compared with the twin: %s", count, line)
	}
}

// compareWithTwin returns how much more often each differing line is in the database than in its twin.
func (s *shop) compareWithTwin() map[string]int {
	s.t.Helper()
	counts := map[string]int{}
	for _, line := range s.describe(s.url) {
		counts[line]++
	}
	for _, line := range s.describe(s.twinURL) {
		counts[line]--
	}
	maps.DeleteFunc(counts, func(_ string, count int) bool { return count == 0 })
	return counts
}
