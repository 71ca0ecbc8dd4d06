package endpoint

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops"
)

// The answers are in the formats of frameworks and in common home-made ones. Expected are the status of the application and
// then each component, the worst first.
var reportFormats = map[string]struct{ body, want string }{
	"detailed": {
		`{"status":"ok","timestamp":"2026-01-01","uptime":12,"checks":{"database":{"status":"up","latency":3},"redis":{"status":"degraded","latencyMs":"812ms","error":"redis://:hunter2@cache"}}}`,
		"OK ok | redis warning degraded 812ms | database OK up 3ms",
	},
	"Spring Boot": {
		`{"status":"DOWN","components":{"db":{"status":"DOWN","details":{"error":"hunter2"}},"diskSpace":{"status":"UP","details":{"total":5,"exists":true}},"mail":{"status":"UNKNOWN"}}}`,
		"critical down | db critical down | mail unknown | diskSpace OK up",
	},
	"Spring Boot, grouped": {
		`{"status":"UP","components":{"db":{"status":"UP","components":{"orders":{"status":"UP"},"stock":{"status":"OUT_OF_SERVICE"}}}}}`,
		"OK up | db/stock critical out of service | db/orders OK up",
	},
	"Spring Boot 1": {`{"status":"UP","db":{"status":"UP","database":"PostgreSQL"},"redis":{"status":"DOWN"}}`, "OK up | redis critical down | db OK up"},
	"health+json": {
		`{"status":"warn","version":"1","checks":{"postgres:responseTime":[{"componentType":"datastore","observedValue":250,"observedUnit":"ms","status":"pass"}],"cpu:utilization":[{"status":"pass"},{"status":"warn"}]}}`,
		"warning warn | cpu:utilization warning warn | postgres:responseTime OK pass 250ms",
	},
	"health+json with a unit that is no text": {`{"status":"ok","checks":{"db":{"status":"up","observedValue":3,"observedUnit":{"a":1}}}}`, "OK ok | db OK up"},
	"ASP.NET": {
		`{"status":"Unhealthy","totalDuration":"00:00:00.0512","entries":{"sql":{"status":"Unhealthy","duration":"00:00:00.0500","data":{}},"self":{"status":"Healthy"}}}`,
		"critical unhealthy | sql critical unhealthy 50ms | self OK healthy",
	},
	"NestJS": {
		`{"status":"error","info":{"db":{"status":"up"}},"error":{"redis":{"status":"down","message":"hunter2"}},"details":{"db":{"status":"up"},"redis":{"status":"down"}}}`,
		"critical error | redis critical down | db OK up",
	},
	"Laravel":                  {`{"finishedAt":1,"checkResults":[{"name":"Database","status":"ok"},{"name":"Queue","status":"failed"}]}`, " | Queue critical failed | Database OK ok"},
	"side by side":             {`{"database":"ok","redis":"error","version":"7.2"}`, " | redis critical error | database OK ok"},
	"side by side, true":       {`{"database":true,"redis":false}`, " | redis critical down | database OK up"},
	"a switch is no part":      {`{"status":"ok","maintenance":false,"db":"ok"}`, "OK ok | db OK ok"},
	"a list":                   {`{"healthy":true,"services":[{"name":"db","status":"running"},{"name":"mail","status":"stopped"}]}`, "OK up | mail critical stopped | db OK running"},
	"a bare list":              {`[{"service":"db","healthy":true}]`, "OK up | db OK up"},
	"answers beside a status":  {`{"status":"ok","dbConnected":false,"debug":false,"redis":{"connected":true}}`, "OK ok | dbConnected critical down | redis OK up"},
	"an error alone":           {`{"error":"hunter2"}`, "critical error"},
	"no error":                 {`{"ok":true,"error":null,"errors":[]}`, "OK up"},
	"HTTP's number":            {`{"statusCode":500,"message":"hunter2"}`, "critical error"},
	"not":                      {"Not ok", "critical not ok"},
	"words":                    {"ok", "OK ok"},
	"more words":               {"Healthy.\n", "OK healthy"},
	"a word in quotes":         {`"OK"`, "OK ok"},
	"nothing":                  {"", ""},
	"a web page":               {"<!doctype html><title>ok</title>", " page"},
	"what nobody knows":        {`{"status":"hunter2","checks":{"db":{"status":"hunter2"}}}`, " | db unknown"},
	"a number":                 {`42`, ""},
	"nested without an end":    {strings.Repeat(`{"checks":{"a":`, 500) + `"ok"` + strings.Repeat("}}", 500), ""},
	"durations that are wrong": {`{"checks":{"db":{"status":"ok","latency":-5},"b":{"status":"ok","duration":1e300}}}`, " | b OK ok | db OK ok"},
}

func TestParseReportUnderstandsCommonHealthFormats(t *testing.T) {
	for name, tt := range reportFormats {
		got := formatReport(parseReport([]byte(tt.body)))
		if got != tt.want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, tt.want)
		}
	}
}

func formatReport(r healthReport) string {
	text := strings.TrimSuffix(fmt.Sprintf("%s %s", r.severity, r.statusWord), " ")
	if r.isWebPage {
		text += " page"
	}
	for _, p := range r.components {
		text += fmt.Sprintf(" | %s %s", p.Name, p.Severity)
		if p.StatusWord != "" {
			text += " " + p.StatusWord
		}
		if p.Took > 0 {
			text += " " + p.Took.String()
		}
	}
	return text
}

// No value in an answer leaves the package, wherever it stands.
func TestHealthReportRepeatsNoValueFromResponseBody(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		key := rapid.SampledFrom([]string{"status", "state", "message", "error", "output", "latency", "observedValue", "duration"})
		place := rapid.SampledFrom([]string{"checks", "components", "entries", "details", "services", "other"})
		body := fmt.Sprintf(`{%q:"hunter2",%q:{"db":{%q:"hunter2","status":"down",%q:["hunter2"]}},"services":[{"name":"x",%q:"hunter2"}]}`,
			key.Draw(rt, "a"), place.Draw(rt, "place"), key.Draw(rt, "b"), key.Draw(rt, "c"), key.Draw(rt, "d"))
		if got := formatReport(parseReport([]byte(body))); strings.Contains(got, "hunter2") {
			rt.Fatalf("report of %s = %s, want no value from the body", body, got)
		}
	})
}

func FuzzParsedComponentsAreWellFormed(f *testing.F) {
	for _, tt := range reportFormats {
		f.Add([]byte(tt.body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, p := range parseReport(body).components {
			if p.Severity == ops.NoSeverity || p.Took < 0 || p.Severity == ops.Critical && p.StatusWord == "" {
				t.Errorf("component = %+v, want a severity, no negative duration, and a status word if critical", p)
			}
		}
	})
}

func BenchmarkParseReport(b *testing.B) {
	body := []byte(reportFormats["detailed"].body)
	for b.Loop() {
		parseReport(body)
	}
}
