package endpoint

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// Component is one of the parts that a health endpoint lists, such as a database.
type Component struct {
	Name       string
	Severity   ops.Severity
	StatusWord string        // the component's status, if it is a known word
	Took       time.Duration // as the endpoint reports it; 0 if it does not
}

type healthReport struct {
	severity   ops.Severity // of the application as a whole; NoSeverity if unknown
	statusWord string
	components []Component
	isWebPage  bool
}

const (
	maxComponents = 50
	maxNameLength = 60 // characters
	maxDepth      = 3
)

// severityByWord has the words for a status in the formats of Spring Boot Actuator, ASP.NET, NestJS, Express' terminus, Laravel and
// the draft for application/health+json.
var severityByWord = map[string]ops.Severity{}

func init() {
	for severity, words := range map[ops.Severity]string{
		ops.OK: "ok up pass passed passing healthy good green alive live ready available online connected running " +
			"serving operational success successful true normal fine pong",
		ops.Warning: "warn warning degraded yellow partial partially_degraded slow unstable maintenance starting",
		ops.Critical: "down fail failed failing failure error unhealthy bad red critical crashed dead offline " +
			"disconnected unavailable out_of_service timeout false unreachable stopped",
	} {
		for word := range strings.FieldsSeq(words) {
			severityByWord[word] = severity
			if severity == ops.OK {
				severityByWord["not_"+word] = ops.Critical
			}
		}
	}
}

// The keys under which these formats have a status, the components and their names.
var (
	statusKeys    = []string{"status", "state", "health", "healthy", "ok", "success", "result", "up", "statusCode"}
	componentKeys = []string{"checks", "components", "entries", "details", "services", "dependencies", "checkResults", "results", "systems", "data"}
	nameKeys      = []string{"name", "service", "component", "id", "key", "label"}

	// statusFlagPattern matches the names of booleans that are a status, as in {"status": "ok", "dbConnected": false}.
	statusFlagPattern = lazyregexp.New(`(?i)(?:connected|healthy|reachable|ready|alive|online)$`)
)

// parseReport parses the answer of a health endpoint. It ignores everything that it does not know.
func parseReport(body []byte) healthReport {
	body = bytes.TrimSpace(bytes.TrimPrefix(body, []byte("\ufeff")))
	var value any
	if json.Unmarshal(body, &value) != nil {
		start := strings.Replace(string(body[:min(len(body), maxNameLength)]), "ot ", "ot_", 1) // makes "Not ok" one word
		firstWord, _, _ := strings.Cut(start, " ")
		severity, word := parseStatus(strings.TrimRight(firstWord, ".,!:;\n"))
		return healthReport{severity: severity, statusWord: word, isWebPage: len(body) > 0 && body[0] == '<'}
	}
	r := healthReport{}
	r.severity, r.statusWord = parseStatus(value)
	switch v := value.(type) {
	case map[string]any:
		r.components = findComponents("", v, 0)
		if len(r.components) == 0 {
			r.components = findSiblingComponents(v, r.severity != ops.NoSeverity)
		}
	case []any:
		r.components = parseComponentList("", v, 0)
	}
	slices.SortStableFunc(r.components, func(a, b Component) int {
		return cmp.Or(cmp.Compare(b.Severity, a.Severity), cmp.Compare(a.Name, b.Name))
	})
	r.components = r.components[:min(len(r.components), maxComponents)]
	return r
}

// emptyErrorValues are the values of an "error" field that mean that there is no error.
var emptyErrorValues = []string{"<nil>", "", "[]", "map[]", "false", "0"}

// parseStatus returns the severity and the word of a status, in any of the known forms. The severity is NoSeverity if it knows none.
func parseStatus(value any) (severity ops.Severity, word string) {
	switch v := value.(type) {
	case bool:
		if v {
			return ops.OK, "up"
		}
		return ops.Critical, "down"
	case string:
		word = strings.ReplaceAll(strings.ToLower(strings.TrimSpace(v)), " ", "_")
		severity = severityByWord[word]
		if severity == ops.NoSeverity {
			return ops.NoSeverity, ""
		}
		return severity, strings.ReplaceAll(word, "_", " ")
	case map[string]any:
		return parseObjectStatus(v)
	case []any: // the draft for application/health+json lists several measurements of one component
		for _, item := range v {
			itemSeverity, itemWord := parseStatus(item)
			if itemSeverity > severity {
				severity, word = itemSeverity, itemWord
			}
		}
	}
	return severity, word
}

// parseObjectStatus returns the status field of an object. If there is none, it returns the worst of the boolean flags, or Critical if
// there is an error field.
func parseObjectStatus(object map[string]any) (severity ops.Severity, word string) {
	for _, key := range statusKeys {
		severity, word = parseStatus(object[key])
		if severity != ops.NoSeverity {
			return severity, word
		}
		httpStatus, isNumber := object[key].(float64)
		if isNumber && httpStatus >= 400 && httpStatus < 600 {
			return ops.Critical, "error"
		}
	}
	for name, value := range object {
		_, isBool := value.(bool)
		switch {
		case isBool && statusFlagPattern.MatchString(name):
			flagSeverity, flagWord := parseStatus(value)
			if flagSeverity > severity {
				severity, word = flagSeverity, flagWord
			}
		case strings.TrimSuffix(name, "s") == "error" && !slices.Contains(emptyErrorValues, fmt.Sprint(value)):
			return ops.Critical, "error"
		}
	}
	return severity, word
}

// findComponents returns the components under the first of componentKeys that has any. parent is the name of the component that the
// object belongs to.
func findComponents(parent string, object map[string]any, depth int) []Component {
	if depth == maxDepth {
		return nil
	}
	for _, key := range componentKeys {
		var components []Component
		switch inner := object[key].(type) {
		case map[string]any:
			for _, name := range slices.Sorted(maps.Keys(inner)) {
				components = append(components, parseComponent(parent, name, inner[name], depth)...)
			}
		case []any:
			components = parseComponentList(parent, inner, depth)
		}
		if len(components) > 0 {
			return components
		}
	}
	return nil
}

func parseComponentList(parent string, list []any, depth int) (components []Component) {
	for _, item := range list {
		object, ok := item.(map[string]any)
		if !ok {
			continue
		}
		for _, key := range nameKeys {
			if name, ok := object[key].(string); ok {
				components = append(components, parseComponent(parent, name, object, depth)...)
				break
			}
		}
	}
	return components
}

// parseComponent returns a component, or its own components if it has any. Below the first level it ignores values that are no
// objects, because these are details of a component, such as "exists": true for a disk.
func parseComponent(parent, name string, value any, depth int) []Component {
	name = strings.TrimPrefix(parent+"/"+name, "/")
	object, isObject := value.(map[string]any)
	if isObject {
		if inner := findComponents(name, object, depth+1); len(inner) > 0 {
			return inner
		}
	}
	severity, word := parseStatus(value)
	hasStatusKey := slices.ContainsFunc(statusKeys, func(key string) bool { return object[key] != nil })
	hasNoStatus := severity == ops.NoSeverity && !hasStatusKey
	isDetail := depth > 0 && !isObject
	if hasNoStatus || isDetail {
		return nil
	}
	return []Component{{Name: printableName(name), Severity: cmp.Or(severity, ops.Unknown), StatusWord: word, Took: componentDuration(value)}}
}

// findSiblingComponents returns the components of an object that has them next to its status: {"database": "ok", "redis": "ok"}. If the
// object has a status, other booleans may mean anything, as in {"status": "ok", "maintenance": false}, and only clear names count.
func findSiblingComponents(object map[string]any, hasStatus bool) (components []Component) {
	for _, name := range slices.Sorted(maps.Keys(object)) {
		_, isBool := object[name].(bool)
		isUnclearFlag := isBool && hasStatus && !statusFlagPattern.MatchString(name)
		if isUnclearFlag || slices.Contains(statusKeys, name) {
			continue
		}
		severity, word := parseStatus(object[name])
		if severity != ops.NoSeverity {
			components = append(components, Component{Name: printableName(name), Severity: severity, StatusWord: word, Took: componentDuration(object[name])})
		}
	}
	return components
}

// printableName redacts and shortens the name of a component, because the answer of an endpoint can contain anything.
func printableName(name string) string { return ops.Printable(ops.Redact(name), maxNameLength) }

// describeFailing names up to three components with a problem.
func describeFailing(components []Component) string {
	var problems []string
	for _, c := range components {
		if c.Severity == ops.Critical || c.Severity == ops.Warning {
			problems = append(problems, c.Name+" is "+c.StatusWord)
		}
	}
	if len(problems) > 3 {
		problems = append(problems[:3], "and more")
	}
	return strings.Join(problems, ", ")
}
