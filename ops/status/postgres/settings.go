package postgres

import (
	"cmp"
	"context"
	"math"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// SettingsReport holds the settings of a server, as a new session of an application gets them.
type SettingsReport struct {
	ReportHeader
	Settings Reading[Settings]
	Safety   Reading[SafetySettings]
	Archiving
	Autovacuum Reading[Autovacuum]
	Files      Reading[[]SettingLine]
	Size       Reading[Size]
}

// Settings has the settings that differ from their default, and those that package checks judges.
type Settings struct {
	Database     string        `json:"database"` // quoted for SQL
	Hidden       bool          `json:"hidden"`   // dbbot's role may not see all of them
	Settings     []Setting     `json:"settings"`
	RoleSettings []RoleSetting `json:"own"`
}

type Setting struct {
	Name               string `json:"name"`
	Unit               string `json:"unit"` // of Value and Default: "8kB"
	Value              string `json:"value"`
	Default            string `json:"default"`
	Secret             bool   `json:"secret"` // its value may contain a secret, and was not read
	DiffersFromDefault bool   `json:"differs"`
	PendingRestart     bool   `json:"restart"` // a new value takes effect with the next restart
	Source             string `json:"source"`  // "configuration file", "command line" …
	File               string `json:"file"`    // without its folder; empty if dbbot's role may not see it
	Line               int    `json:"line"`
}

// FormatValue returns the value as people write it, such as "128MB".
func (s Setting) FormatValue() string { return formatQuantity(s.Value, s.Unit) }

func (s Setting) FormatDefault() string { return formatQuantity(s.Default, s.Unit) }

// Quantity returns the value in bytes or microseconds, or as it is if it has no unit.
func (s Setting) Quantity() (n float64, ok bool) {
	n, _, ok = parseQuantity(s.Value, s.Unit)
	return n, ok
}

// RoleSetting is a setting of a role or of a database, or of a role in a database.
type RoleSetting struct {
	Name           string `json:"name"`
	Value          string `json:"value"`
	Secret         bool   `json:"secret"`
	InThisDatabase bool   `json:"here"` // it applies only in this database
	Role           string `json:"role"` // empty if it applies to all roles
}

// SettingLine is a line of a configuration file. It has an error, or a value to compare with the running server.
type SettingLine struct {
	Name         string  `json:"name"`
	File         string  `json:"file"`
	Line         int     `json:"line"`
	Error        *string `json:"error"`
	Kind         string  `json:"kind"`
	Unit         string  `json:"unit"`
	FileValue    *string `json:"value"`
	RunningValue *string `json:"runs"`
}

func (s SettingLine) DiffersFromServer() bool {
	return s.FileValue != nil && s.RunningValue != nil && !isSameSetting(*s.FileValue, *s.RunningValue, s.Kind, s.Unit)
}

// Settings reads the settings of a server, in one round trip. Like Status, it never fails.
func (r *Reader) Settings(ctx context.Context, name string) (s SettingsReport) {
	urlSetsTimeouts := r.urlSetsTimeouts(name)
	s.ReportHeader = r.RunQueries(ctx, name,
		QueryInto("settings", &s.Settings).WithArgs(urlSetsTimeouts), QueryInto("ready_server", &s.Safety).WithArgs(urlSetsTimeouts),
		QueryInto("archiver", &s.Archiver), QueryInto("unarchived", &s.Unarchived), QueryInto("autovacuum", &s.Autovacuum),
		QueryInto("setting_files", &s.Files), QueryInto("size", &s.Size))
	return s
}

// Find returns a setting, or the zero value if it was not read.
func (s Settings) Find(name string) Setting {
	setting, _ := ops.Find(s.Settings, func(setting Setting) bool { return setting.Name == name })
	return setting
}

// settingUnit is a unit of PostgreSQL's settings. Its size is in bytes or in microseconds (PostgreSQL manual, 20.1.1).
type settingUnit struct {
	name string
	size float64
}

// Both lists are sorted by size, the largest unit first.
var (
	memoryUnits = []settingUnit{{"TB", 1 << 40}, {"GB", 1 << 30}, {"MB", 1 << 20}, {"kB", 1 << 10}, {"B", 1}}
	timeUnits   = []settingUnit{{"d", 86400e6}, {"h", 3600e6}, {"min", 60e6}, {"s", 1e6}, {"ms", 1e3}, {"us", 1}}
)

var quantityPattern = lazyregexp.New(`^\s*(-?[0-9.]+)\s*([A-Za-z]*)\s*$`)

// parseQuantity parses a value such as "128MB", or "16384" with a default unit of "8kB". It returns the value in bytes or
// microseconds, or as it is if there is no unit, and the units in which such a value can be written.
func parseQuantity(text, defaultUnit string) (n float64, units []settingUnit, ok bool) {
	parts := quantityPattern.FindStringSubmatch(text)
	if parts == nil {
		return 0, nil, false
	}
	n, err := strconv.ParseFloat(parts[1], 64)
	if err != nil {
		return n, nil, false
	}
	unitName := cmp.Or(parts[2], defaultUnit)
	if unitName == "" {
		return n, nil, true
	}
	size, units, ok := unitSize(unitName)
	return n * size, units, ok
}

// unitSize returns the size of a unit, which may have a factor: 8192 for "8kB". It also returns all units of the same kind.
func unitSize(name string) (size float64, units []settingUnit, ok bool) {
	withoutFactor := strings.TrimLeft(name, "0123456789")
	factor, err := strconv.Atoi(strings.TrimSuffix(name, withoutFactor))
	if err != nil {
		factor = 1
	}
	for _, units := range [][]settingUnit{memoryUnits, timeUnits} {
		for _, u := range units {
			if u.name == withoutFactor {
				return float64(factor) * u.size, units, true
			}
		}
	}
	return 0, nil, false
}

// formatQuantity writes a value with the largest unit in which it is an integer, as people write settings.
func formatQuantity(value, defaultUnit string) string {
	n, units, ok := parseQuantity(value, defaultUnit)
	if !ok || n <= 0 { // 0 and -1 have special meanings
		return value
	}
	for _, u := range units {
		if n >= u.size && math.Mod(n, u.size) == 0 {
			return strconv.FormatFloat(n/u.size, 'f', -1, 64) + u.name
		}
	}
	return value
}

// isSameSetting reports whether a value in a file has the same meaning as the running value. It returns true if it cannot parse one
// of them.
func isSameSetting(fileValue, runningValue, kind, unitName string) bool {
	if kind == "integer" || kind == "real" {
		a, _, isFileKnown := parseQuantity(fileValue, unitName)
		b, _, isRunningKnown := parseQuantity(runningValue, unitName)
		precision, _, _ := unitSize(unitName) // PostgreSQL rounds to its own unit
		return !isFileKnown || !isRunningKnown || math.Abs(a-b) <= precision/2
	}
	a, isFileBool := parseBoolSetting(fileValue)
	b, isRunningBool := parseBoolSetting(runningValue)
	if isFileBool && isRunningBool {
		return a == b
	}
	return strings.EqualFold(fileValue, runningValue)
}

func parseBoolSetting(text string) (on, ok bool) {
	switch strings.ToLower(text) {
	case "on", "true", "yes", "1", "t", "y", "pglz": // "pglz" is "on" for wal_compression since PostgreSQL 15
		return true, true
	case "off", "false", "no", "0", "f", "n":
		return false, true
	}
	return false, false
}
