package ops

import "slices"

// Finding is the result of one check. It contains no secret.
type Finding struct {
	Title    string // a few words: "Password of Redis"
	Severity Severity
	Summary  string // half a sentence; may be empty if the severity is OK
	Why      string // one sentence: the cause, or why the problem matters; may be empty
	Fix      string // a statement, a command or a sentence; may be empty

	// ID identifies the kind of check for scripts. A finding needs one if its title contains a name. The ids of fixed
	// titles are in commands/command/finding_ids.go.
	ID string `json:"-"`

	FixCall *CommandCall `json:"-"` // the command of dbbot that Fix names; nil if it names none
}

// Severity says how serious a finding is. Worse severities are greater, so that max returns the worst.
type Severity int

// The severities. What dbbot could not read is Unknown, never OK.
const (
	NoSeverity Severity = iota // a fact without a judgement; prints as nothing
	OK
	Unknown
	Warning
	Critical
)

// Programs rely on the keys in JSON, which are older than the labels that people read.
var (
	severityKeys   = []string{"", "good", "unseen", "watch", "bad"}
	severityLabels = []string{"", "OK", "unknown", "warning", "critical"}
)

func (s Severity) String() string { return severityLabels[s] }

func (s Severity) MarshalText() ([]byte, error) { return []byte(severityKeys[s]), nil }

// UnmarshalText reads a key. A key that only a newer dbbot knows becomes NoSeverity.
func (s *Severity) UnmarshalText(word []byte) error {
	*s = Severity(max(0, slices.Index(severityKeys, string(word))))
	return nil
}
