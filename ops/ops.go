// Package ops has the terms that all packages below it share: people, targets, risks, findings, errors and units. It does not depend on
// Slack and imports only lazyregexp of our packages. Start with ops.go.
//
// dbbot's features are in the folders migrations, backup, status and rows. The other folders serve them. The manual's
// page architecture.md shows them all.
package ops

import (
	"slices"
)

// Risk says how much damage a command can do. The policy has rules for each risk.
type Risk string

const (
	RiskRead    Risk = "read"    // changes nothing
	RiskOperate Risk = "operate" // changes something, but no schema and no data is lost
	RiskChange  Risk = "change"  // migrates the schema forward
	RiskDestroy Risk = "destroy" // data or state can be lost
)

// Risks returns all risks, from the lowest to the highest.
func Risks() []Risk { return []Risk{RiskRead, RiskOperate, RiskChange, RiskDestroy} }

// PersonID identifies a person. Names and e-mail addresses cannot, because they change and are not unique.
type PersonID struct {
	Team string
	User string
}

// DbbotUser is the user id for requests that dbbot makes by its own schedule. Slack's user ids consist of capitals and digits, so no person
// has this one.
const DbbotUser = "dbbot"

// IsDbbot reports whether id is dbbot itself. Messages cannot mention dbbot or go to it, and Slack's directory does not know it.
func (id PersonID) IsDbbot() bool { return id.User == DbbotUser }

type AccountKind string

// Only a FullMember may use dbbot. dbbot refuses each other kind with its own reason.
const (
	FullMember         AccountKind = "member"
	MultiChannelGuest  AccountKind = "guest"
	SingleChannelGuest AccountKind = "single-channel guest"
	BotAccount         AccountKind = "bot"
	DeactivatedAccount AccountKind = "deleted"
	ExternalAccount    AccountKind = "external" // from another organisation
	UnknownAccount     AccountKind = "unknown"  // Slack's directory could not be read
)

// Person is a user as in Slack's directory. Name is only for messages.
type Person struct {
	ID          PersonID
	Name        string
	AccountKind AccountKind
	TimeZone    string // for example "Europe/Berlin"; empty if unknown
}

// Target is a database in the configuration.
type Target struct {
	Database    string
	Environment string
}

// PreferDatabases returns the targets with these names, or all targets if none has such a name.
func PreferDatabases(targets []Target, names []string) []Target {
	preferred := Filter(targets, func(t Target) bool { return slices.Contains(names, t.Database) })
	if len(preferred) == 0 {
		return targets
	}
	return preferred
}
