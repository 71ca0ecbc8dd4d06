package workspace

import (
	"encoding/json"
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the golden files anew")

// TestSlackAPICoverageTableMatchesGoldenFile compares the printed table with a golden file, so that each change of the features is visible.
func TestSlackAPICoverageTableMatchesGoldenFile(t *testing.T) {
	t.Parallel()
	const golden = "testdata/coverage.golden"
	if *update {
		if err := os.WriteFile(golden, []byte(Coverage()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if got := Coverage(); got != string(want) {
		t.Errorf("the coverage is now\n%s\n(go test ./bot/workspace -run Coverage -update)", got)
	}
}

// TestListedAPIMethodsExistAndAbsentOnesDoNot calls all methods of the table over HTTP. The listed methods exist, and the absent ones
// do not.
func TestListedAPIMethodsExistAndAbsentOnesDoNot(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	printed := Coverage()
	for _, name := range slices.Sorted(maps.Keys(apiMethods)) {
		if !strings.Contains(printed, "\n  "+name+" ") {
			t.Errorf("%s is registered and not printed", name)
		}
		if answer := w.callAPI(name); answer["error"] == "unknown_method" {
			t.Errorf("%s returns unknown_method, want it to exist", name)
		}
	}
	for _, name := range strings.Fields(readCoverageFile().Absent) {
		if answer := w.callAPI(name); answer["error"] != "unknown_method" {
			t.Errorf("%s is listed as absent and answers %v, want unknown_method", name, answer)
		}
	}
	if !maps.EqualFunc(Methods(), apiMethods, func(scopes []string, m apiMethod) bool { return slices.Equal(scopes, m.scopes) }) {
		t.Errorf("Methods() = %v, want the registered scopes", Methods())
	}
}

// TestEveryEventInCoverageTableCanBeTriggered lets people do everything that causes an event. The app receives exactly the listed
// events.
func TestEveryEventInCoverageTableCanBeTriggered(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, func(cfg *Config) {
		withoutRateLimits(cfg)
		cfg.Apps[0].Events = slices.Sorted(maps.Keys(eventScopes))
	})
	done := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ts, err := w.Say("U0ANA", "C0GENERAL", "", "<@U0BOT> hello")
	done(err)
	for channel, who := range map[string]string{"G0LEADS": "U0LEE", "D0ANA": "U0ANA"} {
		_, err := w.Say(who, channel, "", "hello")
		done(err)
	}
	w.callAPI("reactions.add", "channel", "C0GENERAL", "timestamp", ts, "name", "eyes")
	w.callAPI("reactions.remove", "channel", "C0GENERAL", "timestamp", ts, "name", "eyes")
	done(w.SetMember("C0GENERAL", "U0DAN", true))
	done(w.SetMember("C0GENERAL", "U0DAN", false))
	done(w.SetKind("U0BEN", Guest))
	done(w.SetUsergroup("S0LEADS", []string{"U0ANA"}))
	_, err = w.OpenHome("U0ANA", "A0BOT")
	done(err)

	sent := map[string]bool{}
	for _, d := range w.Deliveries() {
		var payload struct {
			Event struct {
				Type string `json:"type"`
				In   string `json:"channel_type"`
			} `json:"event"`
		}
		done(json.Unmarshal(d.Payload, &payload))
		name := payload.Event.Type
		if name == "message" {
			name += "." + map[string]string{"channel": "channels", "group": "groups", "im": "im"}[payload.Event.In]
		}
		sent[name] = true
	}
	if want := slices.Sorted(maps.Keys(eventScopes)); !slices.Equal(slices.Sorted(maps.Keys(sent)), want) {
		t.Errorf("sent %q\nwant %q", slices.Sorted(maps.Keys(sent)), want)
	}
}

// TestEveryFeatureInCoverageTableNamesExistingTest checks that each named test exists in the sources.
func TestEveryFeatureInCoverageTableNamesExistingTest(t *testing.T) {
	t.Parallel()
	known := listTestNames(t)
	for _, area := range readCoverageFile().Features {
		for _, f := range area.Does {
			if len(f.Proofs) == 0 {
				t.Errorf("%s: %q names no test", area.Name, f.What)
			}
			for _, proof := range f.Proofs {
				if !known[proof] {
					t.Errorf("%s: %q names the test %q, which does not exist", area.Name, f.What, proof)
				}
			}
		}
	}
}

// clientTestTitlePattern matches the titles of the tests with the official clients.
var clientTestTitlePattern = regexp.MustCompile(`(?m)^test\('([^']+)'`)

func listTestNames(t *testing.T) map[string]bool {
	t.Helper()
	names := map[string]bool{}
	files, err := filepath.Glob("*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	validatorFiles, err := filepath.Glob(filepath.Join("validator", "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range slices.Concat(files, validatorFiles) {
		tree, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range tree.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil && strings.HasPrefix(f.Name.Name, "Test") {
				names[f.Name.Name] = true
			}
		}
	}
	validate, err := os.ReadFile(filepath.Join("..", "..", ".ci", "npm", "judge", "judge.test.mjs"))
	if err != nil {
		t.Fatal(err)
	}
	for _, title := range clientTestTitlePattern.FindAllStringSubmatch(string(validate), -1) {
		names[title[1]] = true
	}
	return names
}
