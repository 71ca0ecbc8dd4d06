package redis

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"go.uber.org/goleak"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startServer runs a redis-server with these settings for one test. It returns host:port and a client with all rights.
func startServer(tb testing.TB, password string, settings ...string) (address string, admin *redis.Client) {
	tb.Helper()
	port := clustertest.FreePort(tb)
	dir, err := os.MkdirTemp("", "dbbot-redis-")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	arguments := []string{"--port", strconv.Itoa(port), "--dir", dir, "--bind", "127.0.0.1", "--appendonly", "yes", "--maxmemory", "64mb"}
	if password != "" {
		arguments = append(arguments, "--requirepass", password)
	}
	return launchServer(tb, port, password, append(arguments, settings...)...)
}

func launchServer(tb testing.TB, port int, password string, arguments ...string) (address string, admin *redis.Client) {
	tb.Helper()
	program, err := exec.LookPath("redis-server")
	if err != nil {
		tb.Skip("redis-server is not installed: ", err)
	}
	address = net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	server := exec.Command(program, arguments...)
	server.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // so that a child process that saves a snapshot ends as well
	if err := server.Start(); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = syscall.Kill(-server.Process.Pid, syscall.SIGKILL); _ = server.Wait() })
	admin = redis.NewClient(&redis.Options{Addr: address, Password: password, DisableIdentity: true})
	tb.Cleanup(func() { admin.Close() })
	waitUntil(tb, "redis-server answers", func() bool { return admin.Ping(context.Background()).Err() == nil })
	return address, admin
}

func waitUntil(tb testing.TB, what string, condition func() bool) {
	tb.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(3 * time.Minute); !condition(); <-tick.C {
		if time.Now().After(deadline) {
			tb.Fatal("timed out waiting until ", what)
		}
	}
}

func readReport(tb testing.TB, url string) Report {
	tb.Helper()
	r, err := NewReader(ops.Secret(url), slog.New(slog.DiscardHandler))
	if err != nil {
		tb.Fatal(err)
	}
	defer r.Close()
	return r.ReadReport(context.Background())
}

func findTopic(t *testing.T, r Report, topic ops.Topic) ops.Finding {
	t.Helper()
	if r.Down != nil {
		t.Fatalf("Redis is down: %s (%v), want a report", r.Down.Message, r.Down.Cause)
	}
	i := slices.IndexFunc(r.WithAdvice, func(c ops.Finding) bool { return c.Topic == topic })
	if i < 0 {
		t.Fatalf("no topic %s in %+v", topic, r.Findings)
	}
	return r.WithAdvice[i]
}

func runCommand(t *testing.T, c *redis.Client, command string) {
	t.Helper()
	var arguments []any
	for _, word := range strings.Fields(command) {
		arguments = append(arguments, word)
	}
	if err := c.Do(t.Context(), arguments...).Err(); err != nil {
		t.Fatalf("command %s: %v", command, err)
	}
}

// A Redis in good order has no finding, except that it was started a moment ago.
func TestHealthyRedisWarnsOnlyAboutRecentStart(t *testing.T) {
	address, _ := startServer(t, "hunter2")
	r := readReport(t, "redis://:hunter2@"+address)
	for _, c := range r.Findings {
		if c.Severity != ops.OK && c.Topic != ServerTopic || c.Summary == "" {
			t.Errorf("finding = %+v, want OK with a summary", c)
		}
	}
	if server := findTopic(t, r, ServerTopic); server.Severity != ops.Warning ||
		!strings.Contains(server.Summary, "Redis 7") && !strings.Contains(server.Summary, "primary") {
		t.Errorf("server finding = %+v, want a warning about the recent start", server)
	}
	if text := fmt.Sprintf("%+v", r); strings.Contains(text, "hunter2") {
		t.Errorf("report = %s, want no password", text)
	}
}

// Each problem is created on a real server, and found with its fix.
func TestEachRedisProblemIsFoundWithFix(t *testing.T) {
	testkit.SkipIfShort(t)
	for _, tt := range []struct {
		name, password string
		settings       []string
		commands       []string // commands
		topic          ops.Topic
		wantSeverity   ops.Severity
		wantText       string
	}{
		{"no password, this machine alone", "", nil, nil, PasswordTopic, ops.OK, "only this machine"},
		{"no password, open", "", []string{"--bind", "0.0.0.0", "--protected-mode", "no"}, nil, PasswordTopic, ops.Critical, "none is required"},
		{"open, protected mode off", "", []string{"--bind", "0.0.0.0", "--protected-mode", "no"}, nil, ExposureTopic, ops.Critical, "protected mode off"},
		{"open, protected mode on", "", []string{"--bind", "*"}, nil, ExposureTopic, ops.Warning, "every address, without a password"},
		{"a password, every address", "pw", []string{"--bind", "*"}, nil, ExposureTopic, ops.OK, "requires a password"},
		{"no limit", "", []string{"--maxmemory", "0"}, nil, MemoryTopic, ops.Warning, "no limit"},
		{"almost full", "", []string{"--maxmemory", "4mb"}, []string{"DEBUG POPULATE 24000 key 64"}, MemoryTopic, ops.Critical, "of 4 MB used"},
		{"a cache is full", "", []string{"--maxmemory", "4mb", "--maxmemory-policy", "allkeys-lru"}, []string{"DEBUG POPULATE 24000 key 64"}, MemoryTopic, ops.OK, "of 4 MB used"},
		{"may evict", "", []string{"--maxmemory-policy", "allkeys-lru"}, nil, EvictionTopic, ops.Warning, "allkeys-lru, 0 keys"},
		{"has evicted", "", []string{"--maxmemory", "2mb", "--maxmemory-policy", "allkeys-lru"}, []string{"DEBUG POPULATE 20000 key 64", "SET one more"}, EvictionTopic, ops.Warning, "keys evicted"},
		{
			"too small for its keys", "",
			[]string{"--maxmemory", "2mb", "--maxmemory-policy", "allkeys-lru"},
			[]string{"DEBUG POPULATE 20000 key 64", "SET one more", "MGET" + strings.Repeat(" none", minJudgedLookups)},
			KeysTopic, ops.Warning, "hit ratio 0%",
		},
		{"deletes everything", "", []string{"--appendonly", "no", "--save", ""}, nil, PersistenceTopic, ops.Warning, "nothing is saved"},
		{"snapshots alone", "", []string{"--appendonly", "no", "--save", "60 1"}, nil, PersistenceTopic, ops.OK, "snapshots"},
		{"too many clients", "", []string{"--maxclients", "2"}, nil, ClientsTopic, ops.Critical, "2 of 2 clients"},
		{"a slow command", "", nil, []string{"SET secret-key secret-value", "CONFIG SET slowlog-log-slower-than 0", "DEBUG SLEEP 0.06"}, SlowLogTopic, ops.Warning, "DEBUG took "},
		{"a replica", "", nil, []string{"REPLICAOF 127.0.0.1 1"}, ReplicationTopic, ops.Critical, "without a connection to its primary"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			address, admin := startServer(t, tt.password, append(tt.settings, "--enable-debug-command", "yes")...)
			for _, command := range tt.commands {
				runCommand(t, admin, command)
			}
			r := readReport(t, "redis://:"+tt.password+"@"+address)
			c := findTopic(t, r, tt.topic)
			if c.Severity != tt.wantSeverity || !strings.Contains(c.Summary, tt.wantText) || (c.Severity == ops.OK) != (c.Fix.Verbatim() == "") {
				t.Errorf("finding = %+v, want %s with %q, and a fix unless OK", c, tt.wantSeverity, tt.wantText)
			}
			if text := fmt.Sprintf("%+v", r); strings.Contains(text, "secret-") {
				t.Errorf("report = %s, want no arguments of commands", text)
			}
		})
	}
}

// A replica without its first copy is behind. Afterwards it is up to date.
func TestRedisReplicaIsReportedBehindUntilSynced(t *testing.T) {
	address, admin := startServer(t, "", "--repl-diskless-sync", "yes", "--repl-diskless-sync-delay", "3600")
	host, port, _ := net.SplitHostPort(address)
	startServer(t, "", "--replicaof", host, port)
	waitForSummary := func(wantText string) ops.Finding {
		var c ops.Finding
		waitUntil(t, wantText, func() bool {
			c = findTopic(t, readReport(t, "redis://"+address), ReplicationTopic)
			return c.Summary == wantText
		})
		return c
	}
	if c := waitForSummary("1 of 1 replica behind"); c.Severity != ops.Warning || c.Fix.Verbatim() == "" {
		t.Errorf("finding = %+v, want a warning with a fix", c)
	}
	runCommand(t, admin, "CONFIG SET repl-diskless-sync-delay 0")
	if c := waitForSummary("1 replica up to date"); c.Severity != ops.OK {
		t.Errorf("finding = %+v, want OK", c)
	}
}

// States that a real server has only after a while, or in trouble.
func TestSlowRedisWarnsAndLoadingRedisIsCritical(t *testing.T) {
	for name, tt := range map[string]struct {
		more    map[string]string
		latency time.Duration
		want    ops.Severity
	}{
		"up for a day": {nil, time.Millisecond, ops.OK},
		"slow":         {nil, latencyWarning, ops.Warning},
		"loading":      {map[string]string{"loading": "1"}, time.Millisecond, ops.Critical},
	} {
		n := &node{latency: tt.latency, info: map[string]string{"redis_version": "7.0.15", "role": "master", "uptime_in_seconds": "86400"}}
		maps.Copy(n.info, tt.more)
		if c := n.infoFinding(ServerTopic, "redis_version", n.judgeServer); c.Severity != tt.want ||
			(c.Severity == ops.OK) != (c.Fix.Verbatim() == "") {
			t.Errorf("%s: %+v, want %s, and a fix unless OK", name, c, tt.want)
		}
	}
}

// Redis cannot write its file, because the folder does not exist.
func TestFailedRedisSnapshotIsCritical(t *testing.T) {
	address, admin := startServer(t, "", "--appendonly", "no")
	removeFolder(t, admin)
	_ = admin.BgSave(t.Context()).Err()
	waitUntil(t, "the snapshot has failed", func() bool {
		return strings.Contains(admin.Info(t.Context(), "persistence").Val(), "rdb_last_bgsave_status:err")
	})
	if c := findTopic(t, readReport(t, "redis://"+address), PersistenceTopic); c.Severity != ops.Critical ||
		!strings.Contains(c.Why, "could not write its last snapshot") {
		t.Errorf("finding = %+v, want critical because of the snapshot", c)
	}
}

// If an ACL forbids something, the finding names the missing right. Granting it is enough.
func TestMissingRedisACLRightIsNamedWithWorkingGrant(t *testing.T) {
	address, admin := startServer(t, "pw")
	runCommand(t, admin, "ACL SETUSER few on >few ~* +ping")
	url := "redis://few:few@" + address
	for _, tt := range []struct {
		topic ops.Topic
		grant string
	}{
		{MemoryTopic, "ACL SETUSER few +info"}, {SlowLogTopic, "ACL SETUSER few +slowlog|get"}, {ExposureTopic, "ACL SETUSER few +config|get"},
	} {
		if c := findTopic(t, readReport(t, url), tt.topic); c.Severity != ops.Unknown || c.Fix.Verbatim() != tt.grant {
			t.Fatalf("%s: %+v, want unknown with the fix %q", tt.topic, c, tt.grant)
		}
		runCommand(t, admin, tt.grant)
		if c := findTopic(t, readReport(t, url), tt.topic); c.Severity != ops.OK {
			t.Errorf("%s, after the grant: %+v, want OK", tt.topic, c)
		}
	}
}

func TestUnreachableRedisIsReportedDownWithoutPassword(t *testing.T) {
	address, _ := startServer(t, "hunter2")
	for url, wantText := range map[string]string{
		"redis://" + clustertest.UnusedAddress(t): "nothing listens", "redis://" + address: "did not accept", "redis://:swordfish@" + address: "did not accept",
	} {
		r := readReport(t, url)
		if r.Down == nil || !strings.Contains(r.Down.Message, wantText) || strings.Contains(fmt.Sprintf("%+v", *r.Down), "swordfish") {
			t.Errorf("%s: %+v, want %q and no password", url, r.Down, wantText)
		}
		if all := r.ChecklistFindings(); len(all) != 1 || all[0].Severity != ops.Critical || all[0].Fix.Verbatim() == "" {
			t.Errorf("findings = %+v, want one critical with a fix", all)
		}
	}
}

// A server that only imitates Redis reports few values. A topic without a value is never OK.
func TestMissingRedisInfoValuesAreReportedUnknown(t *testing.T) {
	r := readReport(t, "redis://"+miniredis.RunT(t).Addr())
	if c := findTopic(t, r, MemoryTopic); c.Severity != ops.Unknown || !strings.Contains(c.Summary, "not offered") {
		t.Errorf("memory finding = %+v, want unknown and \"not offered\"", c)
	}
	if c := findTopic(t, r, PasswordTopic); c.Severity != ops.Unknown {
		t.Errorf("password finding = %+v, want unknown", c)
	}
}

func TestChecklistFindingsCoverFiveRedisTopics(t *testing.T) {
	address, _ := startServer(t, "pw")
	var titles []string
	for _, c := range readReport(t, "redis://:pw@"+address).ChecklistFindings() {
		titles = append(titles, c.Title)
	}
	if got := strings.Join(titles, ", "); got != "Redis password, Redis exposure, Redis memory, Redis eviction, Redis persistence" {
		t.Errorf("titles = %s, want password, exposure, memory, eviction, persistence", got)
	}
}

func BenchmarkReadReport(b *testing.B) {
	address, _ := startServer(b, "pw")
	r, err := NewReader(ops.Secret("redis://:pw@"+address), slog.New(slog.DiscardHandler))
	if err != nil {
		b.Fatal(err)
	}
	defer r.Close()
	for b.Loop() {
		if r.ReadReport(b.Context()).Down != nil {
			b.Fatal("Redis is down, want a report")
		}
	}
}

// removeFolder removes the folder to which a server writes.
func removeFolder(t *testing.T, admin *redis.Client) {
	t.Helper()
	dir, err := admin.ConfigGet(t.Context(), "dir").Result()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(dir["dir"]); err != nil {
		t.Fatal(err)
	}
}

// Sentinels name the master, and the report is about the master, which has a password of its own.
func TestReportThroughSentinelDescribesMaster(t *testing.T) {
	master, _ := startServer(t, "s3cret")
	host, port, _ := net.SplitHostPort(master)
	own := clustertest.FreePort(t)
	file := filepath.Join(t.TempDir(), "sentinel.conf") // the Sentinel writes its state to this file
	settings := fmt.Sprintf("port %d\nbind 127.0.0.1\nrequirepass sentinels\nsentinel monitor shop %s %s 1\nsentinel auth-pass shop s3cret\n", own, host, port)
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	sentinel, _ := launchServer(t, own, "sentinels", file, "--sentinel")
	url := func(password string) string {
		return "redis://:sentinels@" + sentinel + "?master_name=shop&password=" + password
	}
	r := readReport(t, url("s3cret"))
	if c := findTopic(t, r, PasswordTopic); c.Severity != ops.OK || r.NodeCount != 1 {
		t.Errorf("%d nodes, %+v; want 1 node and OK", r.NodeCount, c)
	}
	if c := findTopic(t, r, MemoryTopic); !strings.Contains(c.Summary, "64 MB") {
		t.Errorf("memory finding = %+v, want the master's 64 MB", c)
	}
	if r := readReport(t, url("wrong")); r.Down == nil || !strings.Contains(r.Down.Message, "password") {
		t.Errorf("wrong password: Down = %+v, want a message about the password", r.Down)
	}
	if r := readReport(t, strings.Replace(url("s3cret"), "shop", "other", 1)); r.Down == nil ||
		!strings.HasPrefix(r.Down.Message, "No Sentinel knows") {
		t.Errorf("unknown master: Down = %+v, want \"No Sentinel knows\"", r.Down)
	}
}

// In a cluster, each topic shows the worst node, with its name.
func TestRedisClusterReportShowsWorstNodePerTopic(t *testing.T) {
	testkit.SkipIfShort(t)
	address, admin := startServer(t, "", "--cluster-enabled", "yes", "--cluster-port",
		strconv.Itoa(clustertest.FreePort(t)), "--maxmemory", "0")
	if c := findTopic(t, readReport(t, "redis://"+address), ServerTopic); c.Severity != ops.Warning ||
		!strings.Contains(c.Fix.Verbatim(), "?cluster=true") {
		t.Errorf("without cluster=true: %+v, want a warning that suggests it", c)
	}
	if r := readReport(t, "redis://"+address+"?cluster=true"); r.Down == nil ||
		!strings.HasPrefix(r.Down.Message, "The Redis cluster is down") {
		t.Errorf("before it has any slots: %+v, want the cluster down", r)
	}
	runCommand(t, admin, "CLUSTER ADDSLOTSRANGE 0 16383")
	waitUntil(t, "the cluster is up", func() bool { return strings.Contains(admin.ClusterInfo(t.Context()).Val(), "cluster_state:ok") })
	r := readReport(t, "redis://"+address+"?cluster=true")
	if c := findTopic(t, r, MemoryTopic); c.Severity != ops.Warning || r.NodeCount != 1 {
		t.Errorf("%d nodes, %+v; want 1 node and a warning", r.NodeCount, c)
	}
	nodes := []*node{{hostPort: "a:1"}, {hostPort: "b:2"}}
	got := worstPerTopic(nodes, [][]ops.Finding{{{Topic: ops.Topic{Title: "x"}, Severity: ops.OK, Summary: "well"}}, {{Topic: ops.Topic{Title: "x"}, Severity: ops.Critical, Summary: "full"}}})
	if len(got) != 1 || got[0].Summary != "b:2: full" {
		t.Errorf("findings = %+v, want only \"b:2: full\"", got)
	}
}

// An unencrypted connection to another machine is found for every form of the URL.
func TestUnencryptedRemoteRedisConnectionRaisesWarning(t *testing.T) {
	for address, readable := range map[ops.Secret]bool{
		"redis://:swordfish@cache.example.com:6379/0":                true,
		"redis://localhost?addr=n2.example.com:6379":                 true,
		"redis://s1.example.com?master_name=shop&password=swordfish": true,
		"rediss://s1.example.com?master_name=shop":                   false,
		"rediss://:swordfish@cache.example.com:6379/0":               false,
		"redis://:swordfish@127.0.0.1:6379/0":                        false,
		"redis://[::1]:6379/0":                                       false,
		"redis://localhost/0":                                        false,
		"unix:///run/redis.sock":                                     false,
	} {
		at, err := ParseAddress(address)
		if err != nil {
			t.Fatal(err)
		}
		n := &node{address: at, anonymousAccess: accessDenied, config: map[string]string{"bind": "*"}}
		if f := n.exposureFinding(); (f.Severity == ops.Warning) != readable || readable &&
			f.Summary != "the connection is not encrypted" {
			t.Errorf("%s: %+v, want a warning = %v", address.Reveal(), f, readable)
		}
	}
}
