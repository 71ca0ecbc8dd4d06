package ops

import (
	"encoding/json"
	"testing"
)

// JSON contains the keys, and a worse severity is greater.
func TestSeverityRoundTripsAsJSONAndIsOrdered(t *testing.T) {
	severities := []Severity{NoSeverity, OK, Unknown, Warning, Critical}
	written, err := json.Marshal(severities)
	if want := `["","good","unseen","watch","bad"]`; err != nil || string(written) != want {
		t.Errorf("JSON = %s, %v; want %s", written, err, want)
	}
	var decoded []Severity
	if err := json.Unmarshal(written, &decoded); err != nil || len(decoded) != len(severities) {
		t.Fatalf("decoded %v, %v; want %v", decoded, err, severities)
	}
	for i, v := range decoded {
		if v != severities[i] || i > 0 && max(v, severities[i-1]) != v {
			t.Errorf("severity %d = %s, want %s, greater than the one before", i, v, severities[i])
		}
	}
	var newer Severity
	if err := json.Unmarshal([]byte(`"splendid"`), &newer); err != nil || newer != NoSeverity {
		t.Errorf("unknown severity = %s, %v; want NoSeverity", newer, err)
	}
}
