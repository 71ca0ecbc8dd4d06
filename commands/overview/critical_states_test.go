package overview_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/databases"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/status/endpoint"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/redis"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

// simulatedStates are the states into which a test cannot bring a real PostgreSQL server, with what the servers would answer.
func simulatedStates(t *testing.T) map[string]Tools {
	all := map[string]Tools{}
	of := func(name string, change func(*postgres.Status)) {
		s := HealthyStatus(Orders)
		change(&s)
		all[name] = NewStatusTools(FakeStatus{"orders": s})
	}
	// This state needs a second server. A test in ops/status/postgres reads the same from a real replica.
	for name, answer := range map[string]string{
		"a replica far behind":          `{"replicas": [{"name": "replica_b", "state": "streaming", "bytes": 209715200}]}`,
		"a replica behind for long":     `{"replicas": [{"name": "replica_b", "state": "streaming", "lag": 600}]}`,
		"this replica is far behind":    `{"receiver": {"streaming": true, "bytes": 209715200}}`,
		"this replica has been behind":  `{"receiver": {"streaming": true, "bytes": 1, "replayed": 600}}`,
		"a slot of a replica lost WAL":  `{"receiver": {"streaming": true}, "slots": [{"name": "b", "kind": "physical", "wal": "lost"}]}`,
		"a slot of a replica keeps WAL": `{"receiver": {"streaming": true}, "slots": [{"name": "b", "kind": "physical", "wal": "extended", "kept": 99999999999}]}`,
	} {
		of(name, func(s *postgres.Status) {
			s.Replication.Value = postgres.Replication{}
			if err := json.Unmarshal([]byte(answer), &s.Replication.Value); err != nil {
				t.Fatal(err)
			}
		})
	}
	of("a version without support", func(s *postgres.Status) { s.Server.Value.Version = "13.23" })                   // not installed here
	of("a way that is not encrypted", func(s *postgres.Status) { s.LatentRisks.Encryption = postgres.NotEncrypted }) // needs a second machine
	of("a crash", func(s *postgres.Status) { s.Server.Value.SinceCrash = 20 * Seconds })
	of("damaged pages", func(s *postgres.Status) {
		s.LatentRisks.Settings.Value.ChecksumFailures = postgres.ChecksumFailures{Count: 3, Databases: []string{"shop"}}
	})
	of("damaged pages that PostgreSQL empties", func(s *postgres.Status) { s.LatentRisks.Settings.Value.ZeroesDamagedPages = true })
	of("writes that are not safe", func(s *postgres.Status) { s.LatentRisks.Settings.Value.Durable = false }) // the servers of the tests have fsync on their command line

	sites := http.NewServeMux()
	for path, answer := range map[string]int{"/ailing": http.StatusServiceUnavailable, "/says": http.StatusOK} {
		sites.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(answer)
			_, _ = w.Write([]byte(`{"status": "down", "redis": {"status": "down"}}`))
		})
	}
	site := httptest.NewServer(sites)
	t.Cleanup(site.Close)
	closed := httptest.NewServer(sites)
	closed.Close()
	for _, address := range []string{site.URL + "/ailing", site.URL + "/says", site.URL + "/missing", closed.URL} {
		all["an endpoint: "+address] = WithEndpoints(Tools{}, FakeEndpoints{"orders": endpoint.NewChecker().CheckAll(t.Context(), []string{address})})
	}
	public := HealthyEndpoint() // no test calls a public host
	public.Encryption = ops.Finding{Topic: ops.Topic{Title: "HTTPS"}, Severity: ops.Critical, Summary: "plain http on a public host", Why: "Anyone can read it."}
	all["an endpoint without TLS"] = WithEndpoints(Tools{}, FakeEndpoints{"orders": {public}})

	all["a provider without backups"] = Tools{Databases: map[string]command.Database{"orders": {Provider: &FakeProvider{History: restorepoint.History{Service: "Neon", Scope: "shop"}}}}}
	for name, info := range map[string]string{
		"memory": "used_memory:99\nmaxmemory:100\nmaxmemory_policy:noeviction", "size": "upstash_version:1\nused_memory:1\ntotal_data_size:99\nmax_data_size:100\nmaxmemory_policy:noeviction",
		"snapshot": "rdb_last_save_time:1\nrdb_last_bgsave_status:err", "log": "rdb_last_save_time:1\naof_last_write_status:err", "loading": "redis_version:7\nloading:1",
		"replica": "role:slave\nmaster_link_status:up", "clients": "connected_clients:99\nmaxclients:100", "password": "role:master", "exposure": "role:master\nprotected-mode:no",
	} {
		listens := "127.0.0.1"
		if name == "password" || name == "exposure" {
			listens = "*"
		}
		all["Redis: "+name] = Tools{RedisReader: startFakeRedis(t, info, listens)}
	}
	all["Redis is down"] = Tools{RedisReader: FakeRedisReport{Down: &ops.Error{Message: "Redis is not there."}}}
	addBackupStates(all)
	addMigrationStates(t, all)
	addReleaseStates(t, all)
	return all
}

func addBackupStates(all map[string]Tools) {
	for name, change := range map[string]func(*service.StoreContents, *command.BackupRules){
		"the last is bad": func(s *service.StoreContents, _ *command.BackupRules) {
			s.Backups[0].LastVerification = VerificationDaysAgo(0, "It is cut.")
		},
		"one has not come":     func(s *service.StoreContents, _ *command.BackupRules) { s.Backups = s.Backups[1:] },
		"no schedule is read":  func(_ *service.StoreContents, r *command.BackupRules) { r.Schedule = "at night" },
		"there is none":        func(s *service.StoreContents, _ *command.BackupRules) { s.Backups = nil },
		"nobody can take them": func(*service.StoreContents, *command.BackupRules) {},
	} {
		store, rules := NightlyBackups(), OrdersBackupRules()
		change(&store, rules)
		tools := Tools{Requests: SingleRequestStore{}, Databases: map[string]command.Database{"orders": {Backups: rules}}, BackupReader: FakeBackupStore{Contents: store}}
		if name == "nobody can take them" {
			tools.Requests = nil
		}
		all["backups: "+name] = tools
	}
}

func addMigrationStates(t *testing.T, all map[string]Tools) {
	for name, files := range map[string]map[string]string{
		"one failed": {"1_a.up.sql": "SELECT 1;"}, "two of a kind": {"1_a.up.sql": "SELECT 1;", "1_b.up.sql": "SELECT 1;"}, "one cannot run": {"1_a.up.sql": "\xff\xfeS"},
	} {
		dir := t.TempDir()
		for file, sql := range files {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(sql), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		s := HealthyStatus(Orders)
		s.MigrationHistory.Value = planner.History{}
		if name == "one failed" {
			s.MigrationHistory.Value = planner.History{Rows: []planner.HistoryRow{{Version: "1", Dirty: true}}}
		}
		folder := planner.Folder{Tool: planner.GolangMigrate, Dir: dir}
		tools := NewStatusTools(FakeStatus{"orders": s})
		tools.Databases = map[string]command.Database{"orders": {Migrations: folder}}
		all["migrations: "+name] = tools
	}
}

// addReleaseStates has releases of three applications: one whose build runs the migrations, one without its migrations, and one without
// a required variable.
func addReleaseStates(t *testing.T, all map[string]Tools) {
	for name, build := range map[string]emulator.Build{
		"a build that migrates": {SHA: CommitSHA(0), LogLines: []string{"> prisma generate && prisma migrate deploy && next build"}}, "a release without its migrations": {SHA: CommitSHA(1)},
	} {
		r, end := NewReleaseFixture(t)
		t.Cleanup(end)
		r.Branch = FakeBranch{1, 2}
		build.ID, build.Created, build.ReadyAt = "dpl_new", Noon, Noon
		r.Vercel.Deploy(build)
		if _, err := r.App.Deployments.ReleaseDeployment(t.Context(), build.ID, nil, ConfirmRelease); err != nil {
			t.Fatal(err)
		}
		r.Apps = []command.App{r.App}
		all[name] = NewProjectTools(r.Project)
	}
	_, f := NewAppFixture(t)
	all["a variable is missing"] = Tools{Apps: []command.App{{Name: "web", Target: Orders, RequiredVariables: []string{"STRIPE_KEY"}, Deployments: f}}}
}

// startFakeRedis emulates a Redis without a password that returns this INFO.
func startFakeRedis(t *testing.T, info, listens string) databases.RedisReader {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				for lines := bufio.NewScanner(conn); lines.Scan(); {
					switch word := strings.ToLower(lines.Text()); word {
					case "ping":
						fmt.Fprint(conn, "+PONG\r\n")
					case "info":
						fmt.Fprintf(conn, "$%d\r\n%s\r\n", len(info), info)
					case "slowlog":
						fmt.Fprint(conn, "*0\r\n")
					case "protected-mode":
						fmt.Fprintf(conn, "*2\r\n$14\r\nprotected-mode\r\n$%d\r\n%s\r\n", 2, map[bool]string{true: "no", false: "on"}[strings.Contains(info, "mode:no")])
					case "bind":
						fmt.Fprintf(conn, "*2\r\n$4\r\nbind\r\n$%d\r\n%s\r\n", len(listens), listens)
					case "save", "client", "hello", "auth":
						fmt.Fprint(conn, "-ERR unknown\r\n")
					}
				}
			}()
		}
	}()
	r, err := redis.NewReader(ops.Secret("redis://"+listener.Addr().String()), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}
