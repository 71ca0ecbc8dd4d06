package platform_test

import (
	"bytes"
	"embed"
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// specs has the descriptions of the services' APIs, each with its origin and licence. Their answers have no required fields, because an
// emulator returns only the fields that dbbot reads.
//
//go:embed testdata
var specs embed.FS

// apiOperation is one operation of an API.
type apiOperation struct {
	Query map[string]struct {
		Required bool
		Schema   any
	}
	Body    any
	Answers map[string]any // schemas by status code; nil if the answer has no body
}

// validateCalls returns a handler in front of an emulator. It checks that requests and answers match the API description that the service
// publishes. It passes on operations that the description lacks, and does not check refusals, which the descriptions hardly cover.
func validateCalls(tb testing.TB, service string, emulator http.Handler) http.Handler {
	tb.Helper()
	var spec struct{ Calls map[string]apiOperation }
	text, err := specs.ReadFile("testdata/" + service + ".json")
	if err == nil {
		err = json.Unmarshal(text, &spec)
	}
	if err != nil {
		tb.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/", emulator)
	for route, c := range spec.Calls {
		if strings.HasSuffix(route, "/") {
			route += "{$}"
		}
		mux.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
			body, err := io.ReadAll(r.Body)
			if err != nil {
				return // the client has closed the connection
			}
			r.Body = io.NopCloser(bytes.NewReader(body))
			answer := httptest.NewRecorder()
			emulator.ServeHTTP(answer, r)
			if answer.Code < http.StatusMultipleChoices {
				c.checkRequest(tb, route, r.URL.Query(), body)
				c.checkAnswer(tb, route, answer)
			}
			for name, values := range answer.Header() {
				w.Header()[name] = values
			}
			w.WriteHeader(answer.Code)
			_, _ = w.Write(answer.Body.Bytes()) // the client may have closed the connection
		})
	}
	return mux
}

func (a apiOperation) checkRequest(tb testing.TB, route string, query url.Values, body []byte) {
	for name, values := range query {
		parameter, known := a.Query[name]
		if !known {
			tb.Errorf("%s got the parameter %s, want only documented ones", route, name)
			continue
		}
		value := any(values[0])
		if schema, ok := parameter.Schema.(map[string]any); ok && schema["type"] == "array" { // the query repeats the parameter
			list := make([]any, len(values))
			for i := range values {
				list[i] = values[i]
			}
			value = list
		}
		checkSchema(tb, route+": "+name, parameter.Schema, value)
	}
	for name, parameter := range a.Query {
		if parameter.Required && !query.Has(name) {
			tb.Errorf("%s was called without %s, want all required parameters", route, name)
		}
	}
	isEmpty := len(body) == 0 || string(body) == "{}" // Vercel's command line sends {} where its description has no body
	if a.Body == nil && !isEmpty {
		tb.Errorf("%s got a body, want none", route)
	} else if a.Body != nil {
		checkSchema(tb, route+": its body", a.Body, parseJSON(body))
	}
}

func (a apiOperation) checkAnswer(tb testing.TB, route string, answer *httptest.ResponseRecorder) {
	schema, known := a.Answers[strconv.Itoa(answer.Code)]
	switch {
	case !known:
		tb.Errorf("%s answered %d, want a documented status", route, answer.Code)
	case schema != nil:
		checkSchema(tb, route+": its answer "+strconv.Itoa(answer.Code), schema, parseJSON(answer.Body.Bytes()))
	}
}

func parseJSON(text []byte) any {
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		return err.Error()
	}
	return value
}

// checkSchema compares a value with its schema. Query parameters are always text, also if the schema wants a number.
func checkSchema(tb testing.TB, subject string, schema, value any) {
	if text, isText := value.(string); isText {
		plain, ok := schema.(map[string]any)
		if ok && slices.Contains([]any{"integer", "number", "boolean"}, plain["type"]) {
			value = parseJSON([]byte(text))
		}
	}
	validator, err := compileSchema(subject, schema)
	if err == nil {
		err = validator.Validate(value)
	}
	if err != nil {
		tb.Errorf("%s: %v", subject, err)
	}
}

// validators caches compiled schemas by their subject, because some are large and needed again and again.
var validators sync.Map

func compileSchema(subject string, schema any) (*jsonschema.Schema, error) {
	if validator, known := validators.Load(subject); known {
		return validator.(*jsonschema.Schema), nil
	}
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("schema.json", schema); err != nil {
		return nil, err
	}
	validator, err := compiler.Compile("schema.json")
	if err == nil {
		validators.Store(subject, validator)
	}
	return validator, err
}

// validateAmazonCalls is like validateCalls for Amazon's Query API, which does not use JSON. It compares parameters and the elements of
// answers with those that Amazon's own client sends and reads.
func validateAmazonCalls(tb testing.TB, emulator http.Handler) http.Handler {
	tb.Helper()
	var spec struct {
		Calls map[string]struct {
			Needs        []string
			Takes, Gives map[string]string // types by path: text, number, boolean or time
		}
	}
	text, err := specs.ReadFile("testdata/rds.json")
	if err == nil {
		err = json.Unmarshal(text, &spec)
	}
	if err != nil {
		tb.Fatal(err)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // the client has closed the connection
		}
		form, _ := url.ParseQuery(string(body)) // the emulator refuses an invalid form
		r.Body = io.NopCloser(bytes.NewReader(body))
		answer := httptest.NewRecorder()
		emulator.ServeHTTP(answer, r)
		action := form.Get("Action")
		call, known := spec.Calls[action]
		if !known {
			tb.Errorf("got the action %s, want a documented one", action)
		}
		for _, name := range call.Needs {
			hasPart := func(given string) bool { return strings.HasPrefix(given, name+".") }
			if !form.Has(name) && !slices.ContainsFunc(slices.Collect(maps.Keys(form)), hasPart) {
				tb.Errorf("%s was called without %s, want all required parameters", action, name)
			}
		}
		for name, values := range form {
			if name != "Action" && name != "Version" {
				checkType(tb, action+" asks with "+name, call.Takes[indexPattern.ReplaceAllString(name, ".#")], values[0])
			}
		}
		if answer.Code == http.StatusOK && call.Gives != nil {
			visitElements(answer.Body.Bytes(), func(path, value string) {
				path, result := strings.CutPrefix(path, action+"Response>"+action+"Result>")
				if result {
					checkType(tb, action+" answers with "+path, call.Gives[path], value)
				}
			})
		}
		maps.Copy(w.Header(), answer.Header())
		w.WriteHeader(answer.Code)
		_, _ = w.Write(answer.Body.Bytes()) // the client may have closed the connection
	})
}

var indexPattern = regexp.MustCompile(`\.\d+`)

func checkType(tb testing.TB, subject, kind, value string) {
	tb.Helper()
	var err error
	switch kind {
	case "":
		err = errors.New("there is no such thing")
	case "number":
		_, err = strconv.ParseFloat(value, 64)
	case "boolean":
		_, err = strconv.ParseBool(value)
	case "time":
		_, err = time.Parse(time.RFC3339, value)
	}
	if err != nil {
		tb.Errorf("%s: %v", subject, err)
	}
}

// visitElements calls visit with the path and the text of each element that contains no other elements.
func visitElements(document []byte, visit func(path, text string)) {
	var path []string
	var text string
	decoder := xml.NewDecoder(bytes.NewReader(document))
	for leaf := false; ; {
		token, err := decoder.Token()
		if err != nil {
			return
		}
		switch t := token.(type) {
		case xml.StartElement:
			path, text, leaf = append(path, t.Name.Local), "", true
		case xml.CharData:
			text += string(t)
		case xml.EndElement:
			if leaf && text != "" {
				visit(strings.Join(path, ">"), text)
			}
			path, leaf = path[:len(path)-1], false
		}
	}
}
