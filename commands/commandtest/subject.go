// Package commandtest has what the tests of the commands share: fakes, sample data, and functions that ask a question
// or plan a change. Tests import it with a dot. Begin with subject.go, then ask.go.
//
// It imports no subject. Otherwise Go would compile all of them again for the tests of each. Tests across subjects
// also use package wiredtest.
package commandtest

import (
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
)

// Subject is something that has commands. The tools of a subject get this method in its tests.
type Subject interface {
	CommandSet() parse.CommandSet
}

// AllCommands returns the commands of a subject.
func AllCommands(subject Subject) parse.CommandSet { return subject.CommandSet() }

// Configure changes the configuration of one database.
func Configure(databases map[string]command.Database, name string, change func(*command.Database)) {
	changed := databases[name]
	change(&changed)
	databases[name] = changed
}
