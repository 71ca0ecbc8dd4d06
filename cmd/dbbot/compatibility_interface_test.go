package main

import (
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// nameSet has names that scripts may rely on, such as "backup now --store" or `.sections[].id="server_tls"`.
type nameSet map[string]bool

// removedNames matches the names that the upgrade page tells people to replace.
var removedNames = regexp.MustCompile(`\[\]\.(Hash|ValueHash)$|\.lines\.(at work|found in the cache)`)

// lastRelease returns the path of the released program.
func lastRelease(t *testing.T) string {
	t.Helper()
	program := os.Getenv("DBBOT_LAST_RELEASE")
	if program == "" {
		t.Skip("the last release was not built")
	}
	return program
}

// expectSameNames fails if this version lacks a name of the last release. It reads the release before and after this
// version, and ignores names that came or went meanwhile, such as a warning about a passing state of the server.
func expectSameNames(t *testing.T, subject string, readNames func(program string) nameSet) {
	t.Helper()
	before, current := readNames(lastRelease(t)), readNames(thisVersion)
	if len(before) == 0 {
		t.Fatalf("%s: got no names from the release, want some to compare", subject)
	}

	maps.DeleteFunc(before, func(name string, _ bool) bool { return current[name] })
	if len(before) == 0 {
		return
	}
	after := readNames(lastRelease(t))
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if after[name] && !removedNames.MatchString(name) {
			t.Errorf("%s: the last release has %s, and this version does not", subject, name)
		}
	}
}

var (
	helpCommandLine = regexp.MustCompile(`(?m)^  ([a-z]+(?: [a-z]+)*)  `)
	helpFlagLine    = regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[a-z-]+)`)
)

func TestSubcommandsAndFlagsOfLastReleaseRemain(t *testing.T) {
	t.Parallel()
	i := newInstallation(t)
	expectSameNames(t, "command line", func(program string) nameSet {
		names := nameSet{}
		for _, subcommand := range helpCommandLine.FindAllStringSubmatch(i.run(program, "--help"), -1) {
			names[subcommand[1]] = true
			help := i.run(program, append(strings.Fields(subcommand[1]), "--help")...)
			for _, flag := range helpFlagLine.FindAllStringSubmatch(help, -1) {
				names[subcommand[1]+" "+flag[1]] = true
				names[subcommand[1]+" "+flag[2]] = true
			}
		}
		return names
	})
}

func TestMCPToolsAndArgumentsOfLastReleaseRemain(t *testing.T) {
	t.Parallel()
	i := newInstallation(t)
	expectSameNames(t, "MCP", func(program string) nameSet {
		client := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil)
		session, err := client.Connect(t.Context(), &mcp.CommandTransport{Command: i.newCommand(program, "mcp")}, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer session.Close()

		names := nameSet{}
		for tool, err := range session.Tools(t.Context(), nil) {
			if err != nil {
				t.Fatal(err)
			}
			addJSONNames(names, tool.Name, tool.InputSchema)
		}
		return names
	})
}

// questions are all questions that a terminal answers without an application, a provider or Redis.
var questions = []string{
	"activity", "audit", "audit approvals", "backup list", "backup schedule", "backup show", "bloat",
	"cause deadlock detected", "check", "connections", "diagnose", "explain `SELECT * FROM orders` shop", "extensions",
	"help", "help status", "indexes", "locks", "migrate history shop", "migrate plan shop", "migrate status shop", "ping",
	"replication", "request 1", "requests all", "restore 1h",
	"settings", "setup shop", "sizes", "slow", "status", "tables shop",
	"tables orders shop", "timeline", "trend shop", "vacuum", "watch", "whoami",
}

func TestJSONKeysIDsAndMetricsOfLastReleaseRemain(t *testing.T) {
	t.Parallel()
	release := lastRelease(t)
	i := newInstallation(t)
	i.run(release, "backup", "now", "shop")
	i.serve(release, func() {
		i.requestMigration()
		i.approveMigration(release)
	})
	i.writeFile("migrations/2_body.up.sql", "ALTER TABLE notes DROP COLUMN body; CREATE INDEX ON orders (total);")
	installations := map[string]*installation{release: i, thisVersion: i.copyWithState()}
	expectSameNames(t, "metrics", func(program string) nameSet {
		return installations[program].readMetricNames(program)
	})

	commandLines := [][]string{
		{"requests", "all", "--json"},
		{"audit", "export"},
		{"verify", "latest", "--json", "--store", i.store},
		{"backup", "list", "--json", "--store", i.store},
		{"backup", "show", "--json", "--store", i.store},
		{"lint", "--all", "--format", "json", "migrations"},
		{"lint", "--all", "--format", "sarif", "migrations"},
		{"lint", "--all", "--format", "gitlab", "migrations"},
	}
	for _, question := range questions {
		commandLines = append(commandLines, []string{"ask", "--json", question})
	}
	commandLines = append(commandLines, []string{"backup", "now", "shop", "--json"})

	for _, args := range commandLines {
		expectSameNames(t, strings.Join(args, " "), func(program string) nameSet {
			const exitUnknown = 2 // an answer may have any severity
			return parseJSONNames(t, installations[program].runWithExitCodeUpTo(exitUnknown, program, args...))
		})
	}
}

// copyWithState returns an installation with its own state, because the release refuses one that was upgraded.
func (i *installation) copyWithState() *installation {
	address, err := url.Parse(i.stateURL)
	testkit.FailOnError(i.t, err)
	name := strings.TrimPrefix(address.Path, "/")
	clustertest.Exec(i.t, i.databaseURL, "CREATE DATABASE "+name+"_copy TEMPLATE "+name)
	address.Path += "_copy"

	second := *i
	second.dir = i.t.TempDir()
	second.stateURL = address.String()
	testkit.FailOnError(i.t, os.CopyFS(second.dir, os.DirFS(i.dir)))
	second.writeFile("dbbot.yml", strings.Replace(i.readConfig(), i.stateURL, second.stateURL, 1))
	return &second
}

var (
	metricLine = regexp.MustCompile(`(?m)^(dbbot_\w+)(\{.*\})? `)
	labelValue = regexp.MustCompile(`="(?:[^"\\]|\\.)*"`)
)

// readMetricNames returns the metrics with the names of their labels, after dbbot has answered a question.
func (i *installation) readMetricNames(program string) nameSet {
	i.t.Helper()
	names := nameSet{}
	i.serve(program, func() {
		if _, err := i.slack.Slash(i.t.Context(), requester, channel, "/db whoami"); err != nil {
			i.t.Fatal(err)
		}
		clustertest.WaitUntil(i.t, "the database and its backups are measured", func() bool {
			for _, metric := range metricLine.FindAllStringSubmatch(i.fetchMetrics(), -1) {
				names[metric[1]+labelValue.ReplaceAllString(metric[2], "")] = true
			}
			return names["dbbot_database_up{database}"]
		})
	})
	return names
}

func (i *installation) fetchMetrics() string {
	i.t.Helper()
	response, err := http.Get("http://" + i.httpAddress + "/metrics")
	if err != nil {
		i.t.Fatal(err)
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if err != nil {
		i.t.Fatal(err)
	}
	return string(body)
}

func parseJSONNames(t *testing.T, output string) nameSet {
	t.Helper()
	names := nameSet{}
	decoder := json.NewDecoder(strings.NewReader(output))
	for {
		var value any
		err := decoder.Decode(&value)
		if errors.Is(err, io.EOF) {
			return names
		}
		if err != nil {
			t.Fatalf("got %v, want JSON:\n%s", err, output)
		}
		addJSONNames(names, "", value)
	}
}

// addJSONNames adds the path of each key, and each id.
func addJSONNames(names nameSet, path string, value any) {
	names[path] = true
	switch value := value.(type) {
	case map[string]any:
		for key, child := range value {
			addJSONNames(names, path+"."+key, child)
		}
	case []any:
		for _, child := range value {
			addJSONNames(names, path+"[]", child)
		}
	case string:
		if strings.HasSuffix(path, "[].id") {
			names[path+`="`+value+`"`] = true
		}
	}
}

func TestRenamedKeyOrIDChangesJSONNames(t *testing.T) {
	t.Parallel()
	want := nameSet{
		"":                       true,
		".sections":              true,
		".sections[]":            true,
		".sections[].verdict":    true,
		".sections[].id":         true,
		`.sections[].id="locks"`: true,
	}
	if got := parseJSONNames(t, `{"sections": [{"id": "locks"}, {"verdict": "good"}]}`); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
