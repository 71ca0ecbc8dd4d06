package slack

import (
	"context"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot/workspace"

	"github.com/santhosh-tekuri/jsonschema/v6"
	slackgo "github.com/slack-go/slack"
	"go.yaml.in/yaml/v4"
)

const manifestFile = "../../manifest.yml"

// TestManifestMatchesSlacksSchema validates manifest.yml against the schema that Slack publishes, if that schema is next to the checkout.
func TestManifestMatchesSlacksSchema(t *testing.T) {
	t.Parallel()
	f, err := os.Open("../../../shared/schemas/manifest.schema.1.0.0.json")
	if err != nil {
		t.Skip("the shared schemas are not beside this checkout")
	}
	defer f.Close()
	document, err := jsonschema.UnmarshalJSON(f)
	if err != nil {
		t.Fatal(err)
	}
	c := jsonschema.NewCompiler()
	c.UseRegexpEngine(withoutLookahead)
	if err := c.AddResource("manifest.json", document); err != nil {
		t.Fatal(err)
	}
	schema, err := c.Compile("manifest.json")
	if err != nil {
		t.Fatal(err)
	}
	var manifest any
	if err := yaml.Load(manifestText(t), &manifest); err != nil {
		t.Fatal(err)
	}
	if err := schema.Validate(manifest); err != nil {
		t.Error(err)
	}
}

// withoutLookahead replaces the two patterns of the schema that Go's regular expressions do not support. They concern domains, which our
// manifest does not have.
func withoutLookahead(pattern string) (jsonschema.Regexp, error) {
	return regexp.Compile(strings.Replace(pattern, `(?![\.\-])`, "", 1))
}

func manifestText(t *testing.T) []byte {
	t.Helper()
	text, err := os.ReadFile(manifestFile)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// TestManifestHasExactlyRequiredScopesAndEvents checks that manifest.yml has exactly the scopes and events that this package needs. The local workspace,
// which was written only from Slack's documentation, must require the same.
func TestManifestHasExactlyRequiredScopesAndEvents(t *testing.T) {
	t.Parallel()
	cfg, err := workspace.Load(workspace.Source{Name: manifestFile, Text: manifestText(t)}, workspace.DefaultSeed())
	if err != nil {
		t.Fatal(err)
	}
	app := cfg.Apps[0]
	if got := slices.Sorted(slices.Values(app.Scopes)); !slices.Equal(got, append(RequiredScopes(), EmailScope)) {
		t.Errorf("manifest.yml asks for %q, want %q and %s", got, RequiredScopes(), EmailScope)
	}
	if got := slices.Sorted(slices.Values(app.Events)); !slices.Equal(got, slices.Sorted(slices.Values(RequiredEvents()))) {
		t.Errorf("manifest.yml subscribes to %q, want %q", got, RequiredEvents())
	}
	asked := workspace.Methods()
	for method, scope := range scopesByMethod {
		scopes, known := asked[method]
		if strings.Contains(scope, " ") { // depends on the kind of channel; other tests remove each of these scopes
			continue
		}
		if strings.Contains(method, ".") && (!known || strings.Join(scopes, " ") != scope) {
			t.Errorf("%s needs %q here, the workspace asks for %q (known: %v)", method, scope, scopes, known)
		}
	}
}

// TestEveryCalledAPIMethodHasScopeEntry finds the methods of slack-go's client that this package calls and the Web API methods behind them.
// scopesByMethod must have exactly these.
func TestEveryCalledAPIMethodHasScopeEntry(t *testing.T) {
	t.Parallel()
	called := map[string]bool{}
	for _, name := range listCalledClientMethods(t) {
		called[findWebAPIMethod(t, name)] = true
	}
	delete(called, "apps.connections.open") // it uses the app-level token, which needs no bot scope
	want := map[string]bool{}
	for name := range scopesByMethod {
		if strings.Contains(name, ".") {
			want[name] = true
		}
	}
	if !maps.Equal(called, want) {
		t.Errorf("called methods = %q, want those of scopesByMethod: %q",
			slices.Sorted(maps.Keys(called)), slices.Sorted(maps.Keys(want)))
	}
}

// listCalledClientMethods returns every selector in this package's sources with the name of a method of slack-go's client.
func listCalledClientMethods(t *testing.T) []string {
	t.Helper()
	client := reflect.TypeFor[*slackgo.Client]()
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		tree, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(tree, func(n ast.Node) bool {
			if s, ok := n.(*ast.SelectorExpr); ok && strings.HasSuffix(s.Sel.Name, "Context") {
				if _, exists := client.MethodByName(s.Sel.Name); exists && !slices.Contains(names, s.Sel.Name) {
					names = append(names, s.Sel.Name)
				}
			}
			return true
		})
	}
	if len(names) == 0 {
		t.Fatal("no call was found: this test looks in the wrong place")
	}
	return names
}

// newNonEmptyValue returns a value of a type with non-empty strings and numbers, because slack-go rejects some empty arguments.
func newNonEmptyValue(kind reflect.Type) reflect.Value {
	value := reflect.New(kind).Elem()
	switch kind.Kind() {
	case reflect.String:
		value.SetString("x")
	case reflect.Pointer:
		value.Set(newNonEmptyValue(kind.Elem()).Addr())
	case reflect.Struct:
		for i := range kind.NumField() {
			switch kind.Field(i).Type.Kind() {
			case reflect.String:
				value.Field(i).SetString("x")
			case reflect.Int:
				value.Field(i).SetInt(1)
			}
		}
	}
	return value
}

// findWebAPIMethod calls a method of slack-go with meaningless arguments, and returns which Web API method a test server receives.
func findWebAPIMethod(t *testing.T, name string) string {
	t.Helper()
	arrived := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case arrived <- strings.TrimPrefix(r.URL.Path, "/"):
		default:
		}
		w.Write([]byte(`{"ok":false,"error":"noted"}`))
	}))
	defer server.Close()
	client := slackgo.New("xoxb-1", slackgo.OptionAppLevelToken("xapp-1"), slackgo.OptionAPIURL(server.URL+"/"))
	call := reflect.ValueOf(client).MethodByName(name)
	args := []reflect.Value{reflect.ValueOf(context.Background())}
	for i := 1; i < call.Type().NumIn() && !(call.Type().IsVariadic() && i == call.Type().NumIn()-1); i++ {
		args = append(args, newNonEmptyValue(call.Type().In(i)))
	}
	call.Call(args)
	select {
	case method := <-arrived:
		return method
	default:
		t.Fatalf("%s sends nothing with meaningless arguments: say here which Web API method it is", name)
		return ""
	}
}
