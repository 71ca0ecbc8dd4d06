package redis

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dbbot/dbbot/ops"
)

// Following the advice must not make Redis refuse all writes at once.
func TestMemoryAdviceNeverMakesRedisRefuseWrites(t *testing.T) {
	for _, tt := range []struct {
		name  string
		info  map[string]string
		judge func(*node, *ops.Finding)
		fix   string // the beginning of the fix
	}{
		{"hardly used", map[string]string{"used_memory": "1000000000", "total_system_memory": "16000000000"}, (*node).judgeMemory, "CONFIG SET maxmemory 7629mb"},
		{"well used", map[string]string{"used_memory": "10000000000", "total_system_memory": "16000000000"}, (*node).judgeMemory, "Set maxmemory well above the 9.3 GB it uses"},
		{"is left", map[string]string{"used_memory": "1000", "maxmemory": "10000", "maxmemory_policy": "allkeys-lru"}, (*node).judgeEviction, "CONFIG SET maxmemory-policy noeviction"},
		{"a full cache", map[string]string{"used_memory": "9900", "maxmemory": "10000", "maxmemory_policy": "allkeys-lru"}, (*node).judgeEviction, "Use a separate Redis for the cache"},
		{"evicted", map[string]string{"used_memory": "100", "maxmemory": "10000", "maxmemory_policy": "allkeys-lru", "evicted_keys": "7"}, (*node).judgeEviction, "Use a separate Redis for the cache"},
	} {
		c := ops.Finding{Severity: ops.OK}
		if tt.judge(&node{info: tt.info}, &c); !strings.HasPrefix(c.Fix.Verbatim(), tt.fix) {
			t.Errorf("%s: %+v, want the fix %q", tt.name, c, tt.fix)
		}
	}
}

// A command that was slow weeks ago is not reported, and does not hide newer ones.
func TestRedisSlowLogFindingCoversOnlyLastHour(t *testing.T) {
	n := &node{}
	addSlowEntry := func(command string, took, ago time.Duration) {
		n.slowEntries = append(n.slowEntries, redis.SlowLog{Time: time.Now().Add(-ago), Duration: took, Args: []string{command}})
	}
	for _, command := range strings.Fields("a b c d e f g h i j k") {
		addSlowEntry(command, 5*time.Second, 900*time.Hour)
	}
	addSlowEntry("hgetall", 3*time.Second, 900*time.Hour)
	if c := n.slowLogFinding(); c.Severity != ops.OK || c.Summary != "nothing in the last hour" {
		t.Errorf("with old entries: %+v, want OK", c)
	}
	addSlowEntry("hgetall", 60*time.Millisecond, time.Minute)
	if c := n.slowLogFinding(); c.Severity != ops.Warning || c.Summary != "HGETALL took 60 ms" {
		t.Errorf("with a recent entry: %+v, want a warning about it", c)
	}
}

func TestHarmlessSettingsAreJudgedOnlyInTheChecklist(t *testing.T) {
	for _, settings := range [][]string{{"--maxmemory", "0"}, {"--appendonly", "no", "--save", ""}, {"--maxmemory-policy", "volatile-lru"}} {
		address, _ := startServer(t, "", settings...)
		report := readReport(t, "redis://"+address)

		isProblem := func(f ops.Finding) bool {
			return f.Severity > ops.OK && f.Topic != ServerTopic && f.Topic != SlowLogTopic
		}
		problems, advice := ops.Filter(report.Findings, isProblem), ops.Filter(report.ChecklistFindings(), isProblem)
		if len(problems) != 0 || len(advice) != 1 {
			t.Errorf("%q: problems = %+v, checklist = %+v, want only one in the checklist", settings, problems, advice)
		}
	}
}
