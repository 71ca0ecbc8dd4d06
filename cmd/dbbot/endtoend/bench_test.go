package endtoend

import (
	"bufio"
	"bytes"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// BenchmarkSlashCommandsComparedWithBolt sends the same slash commands over the same local workspace to `dbbot serve` and to a minimal app that
// uses @slack/bolt. dbbot does all its steps (identity, policy, help text, Block Kit); Bolt acks and answers with a fixed
// text. The command is the help of one command, whose length does not depend on the number of commands. One operation is one
// command, from sending it to its ack. The answers go to the response URLs meanwhile. The metric "busy" counts the
// commands that were refused.
func BenchmarkSlashCommandsComparedWithBolt(b *testing.B) {
	program := filepath.Join(b.TempDir(), "dbbot")
	if out, err := exec.Command("go", "build", "-o", program, "..").CombinedOutput(); err != nil {
		b.Fatalf("%v\n%s", err, out)
	}
	dbbotProcess := func(b *testing.B, w benchWorkspace) *exec.Cmd { return startDbbot(b, w, program) }
	for _, outstanding := range []int{1, 16} {
		b.Run(fmt.Sprintf("dbbot/outstanding=%d", outstanding), func(b *testing.B) {
			benchmarkCommands(b, outstanding, dbbotProcess)
		})
		b.Run(fmt.Sprintf("bolt/outstanding=%d", outstanding), func(b *testing.B) {
			benchmarkCommands(b, outstanding, startBolt)
		})
	}
}

// benchUserCount is the number of people who type, because dbbot limits the commands of each person.
const benchUserCount = 2000

func benchmarkCommands(b *testing.B, outstanding int, start func(*testing.B, benchWorkspace) *exec.Cmd) {
	w := newBenchWorkspace(b)
	before := time.Now()
	child := start(b, w)
	ready, idle := time.Since(before), residentMB(b, child.Process.Pid)
	latencies, busy := make([]time.Duration, b.N), atomic.Int64{}
	turns := make(chan int)
	var senders sync.WaitGroup
	begun := time.Now()
	b.ResetTimer()
	for range outstanding {
		senders.Go(func() {
			for i := range turns {
				answer, err := w.Slash(b.Context(), fmt.Sprintf("U0CROWD%04d", i%benchUserCount), "C0GENERAL", "/db help whoami")
				if err != nil || answer.Outcome != "acked" {
					b.Errorf("outcome = %v, %v, want acked", answer.Outcome, err)
				}
				if bytes.Contains(answer.Response, []byte(`"text"`)) {
					busy.Add(1) // an ack with text means that dbbot refuses the command for now
				}
				latencies[i] = answer.Latency
			}
		})
	}
	for i := range b.N {
		turns <- i
	}
	close(turns)
	senders.Wait()
	b.StopTimer()
	slices.Sort(latencies)
	b.ReportMetric(float64(latencies[len(latencies)/2].Microseconds()), "ack-p50-µs")
	b.ReportMetric(float64(latencies[len(latencies)*99/100].Microseconds()), "ack-p99-µs")
	b.ReportMetric(float64(b.N)/time.Since(begun).Seconds(), "commands/s")
	b.ReportMetric(float64(busy.Load()), "busy")
	b.ReportMetric(idle, "idle-MB")
	b.ReportMetric(residentMB(b, child.Process.Pid), "after-MB")
	b.ReportMetric(float64(ready.Milliseconds()), "start-ms")
}

type benchWorkspace struct {
	*workspace.Server
	env []string
}

func newBenchWorkspace(b *testing.B) benchWorkspace {
	manifest, err := os.ReadFile(filepath.Join(programtest.Root, "manifest.yml"))
	if err != nil {
		b.Fatal(err)
	}
	cfg, err := workspace.Load(workspace.Source{Name: "manifest.yml", Text: manifest}, workspace.DefaultSeed())
	if err != nil {
		b.Fatal(err)
	}
	cfg.Limits.MessagesPerSecond, cfg.Limits.TiersPerMin = -1, [5]float64{-1, -1, -1, -1, -1}
	for i := range benchUserCount {
		id := fmt.Sprintf("U0CROWD%04d", i)
		cfg.People = append(cfg.People, workspace.Person{ID: id, Name: strings.ToLower(id)})
		cfg.Channels[0].Members = append(cfg.Channels[0].Members, id)
	}
	server := workspace.New(cfg)
	site := httptest.NewServer(server.Handler())
	b.Cleanup(func() { server.Close(); site.Close() })
	return benchWorkspace{server, []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"), "SLACK_API_URL=" + site.URL + "/api/",
		"SLACK_BOT_TOKEN=" + cfg.Apps[0].BotToken, "SLACK_APP_TOKEN=" + cfg.Apps[0].AppToken,
		"DATABASE_URL=postgres://nobody@" + clustertest.UnusedAddress(b) + "/none", // never used, because /db help reads no database
	}}
}

func startDbbot(b *testing.B, w benchWorkspace, program string) *exec.Cmd {
	file := filepath.Join(b.TempDir(), "dbbot.yml")
	settings := "slack: {team: T0DEMO}\ndatabases: [{name: none, environment: staging, url: \"${DATABASE_URL}\"}]\n" +
		"policy: [{environments: [\"*\"], read: {allow: [everyone]}}]\nhttp: {listen: \"127.0.0.1:0\"}\n"
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		b.Fatal(err)
	}
	return startBench(b, w, 2, program, "serve", "--config", file)
}

func startBolt(b *testing.B, w benchWorkspace) *exec.Cmd {
	script := filepath.Join(programtest.Root, ".ci/npm/judge/bolt-bench.mjs")
	node, err := exec.LookPath("node")
	if _, missing := os.Stat(filepath.Join(filepath.Dir(script), "node_modules")); err != nil || missing != nil {
		b.Skip("node or its packages are missing: npm ci in .ci/npm/judge")
	}
	return startBench(b, w, 1, node, script)
}

// startBench starts a program that connects to the workspace, and waits until its sockets are open.
func startBench(b *testing.B, w benchWorkspace, sockets int, program string, args ...string) *exec.Cmd {
	child := exec.Command(program, args...)
	child.Env = w.env
	out, err := child.StderrPipe()
	if err != nil {
		b.Fatal(err)
	}
	begun := time.Now()
	if err := child.Start(); err != nil {
		b.Fatal(err)
	}
	go func() { // the program should print nothing; if it does, show it
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if strings.Contains(lines.Text(), "level=ERROR") {
				b.Log(lines.Text())
			}
		}
	}()
	b.Cleanup(func() {
		_ = child.Process.Signal(syscall.SIGTERM)
		_ = child.Wait()
	})
	for len(w.Sockets()) < sockets {
		if time.Since(begun) > programtest.WaitTimeout {
			b.Fatal("not connected")
		}
		time.Sleep(2 * time.Millisecond)
	}
	return child
}

// residentMB returns the memory of the process in MB.
func residentMB(b *testing.B, pid int) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		b.Skip("memory is read from /proc: ", err)
	}
	_, rest, _ := strings.Cut(string(status), "VmRSS:")
	kb, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
	if err != nil {
		b.Fatal(err)
	}
	return kb / 1024
}
