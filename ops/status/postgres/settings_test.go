package postgres

import (
	"testing"
)

func TestSettingValuesAreFormattedAndComparedWithUnits(t *testing.T) {
	for _, test := range []struct{ value, unit, want string }{
		{"16384", "8kB", "128MB"},
		{"4096", "kB", "4MB"},
		{"90", "s", "90s"},
		{"300000", "ms", "5min"},
		{"-1", "ms", "-1"},
		{"0", "ms", "0"},
		{"100", "", "100"},
		{"1.1", "", "1.1"},
		{"on", "", "on"},
		{"1024", "MB", "1GB"},
		{"7", "unheard", "7"},
	} {
		if got := formatQuantity(test.value, test.unit); got != test.want {
			t.Errorf("%s of %s: got %s, want %s", test.value, test.unit, got, test.want)
		}
	}
	for _, test := range []struct {
		file, runs, kind, unit string
		want                   bool
	}{
		{"128MB", "16384", "integer", "8kB", true},
		{"129MB", "16384", "integer", "8kB", false},
		{"5min", "300000", "integer", "ms", true},
		{"yes", "on", "bool", "", true},
		{"off", "on", "bool", "", false},
		{"4", "4", "real", "", true},
		{"1.1", "4", "real", "", false},
		{"Replica", "replica", "enum", "", true},
		{"logical", "replica", "enum", "", false},
		{"0x10", "16", "integer", "", true},
		{"on", "pglz", "enum", "", true},
		{"off", "pglz", "enum", "", false},
		{"on", "lz4", "enum", "", false},
		{"on", "local", "enum", "", false},
	} {
		if got := isSameSetting(test.file, test.runs, test.kind, test.unit); got != test.want {
			t.Errorf("isSameSetting(%+v) = %v, want %v", test, got, test.want)
		}
	}
}
