// Package commandtest has what the tests of the commands share: fakes, sample data, and functions that ask a question or plan a
// change. Tests import it with a dot. Begin with tools.go, then ask.go.
package commandtest

import (
	"maps"

	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
)

// Tools has the configuration and the fakes of one test.
type Tools commands.Tools

// AllCommands returns all commands, working with these tools.
func AllCommands(t Tools) parse.CommandSet { return commands.All(commands.Tools(t)) }

// Subjects returns the tools of each subject, for tests that call their methods directly.
func (t Tools) Subjects() commands.SubjectTools { return commands.Tools(t).SplitBySubject() }

// Configure changes the configuration of one database.
func (t *Tools) Configure(database string, change func(*command.Database)) {
	changed := t.Databases[database]
	change(&changed)
	t.Databases = maps.Clone(t.Databases)
	if t.Databases == nil {
		t.Databases = map[string]command.Database{}
	}
	t.Databases[database] = changed
}
