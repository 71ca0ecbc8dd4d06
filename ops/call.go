package ops

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// CommandCall is a command as data: its path and its arguments. Buttons, requests and schedules store commands in this form. dbbot parses
// typed text only once, when it arrives.
type CommandCall struct {
	Path       string `json:"command,omitempty"`
	Args       Args   `json:"args,omitempty"`
	Reason     string `json:"reason,omitempty"` // why the person wants a change
	LegacyLine string `json:"typed,omitempty"`  // the typed text, if an earlier version stored this call; then all other fields are empty

	IsComplaint bool `json:"complaint,omitempty"` // the person typed that something does not work, instead of this question
	IsGuessed   bool `json:"guessed,omitempty"`   // the person typed a sentence, which may mean something else

	// ComplaintDatabases are those that a complaint is about. It is empty if that may be any database.
	ComplaintDatabases []string `json:"about,omitempty"`
}

// FormerCommandPaths has the paths that versions up to 0.19 stored, by today's path.
var FormerCommandPaths = map[string]string{
	"restore":        "backup before",
	"restore copy":   "rewind look",
	"restore forget": "rewind forget",
	"restore live":   "rewind live",
}

// RenameCommand returns today's path for a stored one.
func RenameCommand(stored string) string {
	for path, former := range FormerCommandPaths {
		if former == stored {
			return path
		}
	}
	return stored
}

// Args maps the declared name of an argument to its value: a string, an int, or a []string for several databases.
type Args map[string]any

func (c CommandCall) IsZero() bool { return c.Path == "" && c.LegacyLine == "" }

// String returns the call as JSON. Equal calls have equal texts.
func (c CommandCall) String() string {
	body, _ := json.Marshal(c) // plain data: cannot fail
	return string(body)
}

// ParseCommandCall reads a result of String, or the typed text that earlier versions stored instead.
func ParseCommandCall(text string) (c CommandCall) {
	if !strings.HasPrefix(text, "{") || json.Unmarshal([]byte(text), &c) != nil {
		return CommandCall{LegacyLine: text}
	}
	return c
}

// UnmarshalJSON reads numbers exactly. It also accepts a JSON string: the typed text that earlier versions stored.
func (c *CommandCall) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, &c.LegacyLine) == nil {
		return nil
	}
	type plain CommandCall
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if err := decoder.Decode((*plain)(c)); err != nil {
		return err
	}
	c.Path = RenameCommand(c.Path)
	for name, value := range c.Args {
		exact, err := convertJSONArg(value)
		if err != nil {
			return fmt.Errorf("argument %s: %w", name, err)
		}
		c.Args[name] = exact
	}
	return nil
}

func convertJSONArg(value any) (any, error) {
	switch value := value.(type) {
	case string:
		return value, nil
	case json.Number:
		return strconv.Atoi(value.String())
	case []any:
		texts := make([]string, len(value))
		for i, element := range value {
			texts[i], _ = element.(string)
		}
		return texts, nil
	}
	return nil, fmt.Errorf("%v is no argument", value)
}
