package ops

import (
	"encoding/json"
	"slices"
)

// Finding is the result of one check. It contains no secret.
type Finding struct {
	Topic
	Severity Severity
	Summary  string // half a sentence; may be empty if the severity is OK
	Why      string // one sentence: the cause, or why the problem matters; may be empty
	Fix      Text   // statements, a command or sentences; may be empty

	StopsCustomers bool `json:"-"` // statements or logins of the application fail now, so its alarm is the most urgent

	FixCall *CommandCall `json:"-"` // the command of dbbot that Fix names; nil if it names none
}

// MarshalJSON writes the fix as a string, which scripts and older versions read.
func (f Finding) MarshalJSON() ([]byte, error) {
	type fields Finding
	return json.Marshal(struct {
		fields
		Fix string
	}{fields(f), f.Fix.Verbatim()})
}

// Topic is what a check is about. Code recognizes a finding by comparing its topic with a declared one.
type Topic struct {
	ID    string `json:"-"` // of the section that shows the finding: a constant in snake_case that scripts rely on
	Title string // a few words: "Password of Redis"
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
