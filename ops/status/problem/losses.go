package problem

import "github.com/dbbot/dbbot/ops"

// possibleLoss is for missing data that people may have deleted on purpose.
var possibleLoss = Variant{Severity: ops.Warning, Headline: "Data of %s may be lost", Past: "Data was missing"}

// DataWiped is open from a confirmed loss until the data is back. Its Since is the last good time.
// A database can have several at once.
var DataWiped = declare(Definition{
	Kind:            "wiped",
	Rank:            25,
	Urgency:         StopsCustomers,
	Name:            "Lost data",
	Headline:        "%s has lost data",
	PluralHeadline:  "%s have lost data",
	Past:            "Data was missing",
	Variants:        map[string]Variant{UnorderedMigrationTopic: possibleLoss},
	Rule:            "the migration history vanishes, or several large tables lose nearly all rows",
	NeedsQueries:    true,
	NeedsProduction: true,
	MayBeIntended:   true,
	Hides:           []string{"migrations", "app_release"},
	Subjects:        []Subject{Backups, Migrations},
	HasOwnTask:      true,
	HasOwnMessage:   true,
	ErrorCodes:      []string{"42P01", "3F000", "23503"},
	Question:        "timeline",
})

var PrivilegeLost = declare(Definition{
	Kind:          "privilege",
	Rank:          181,
	Urgency:       CanWait,
	Name:          "Privileges",
	Headline:      "The application has lost a privilege on %s",
	Past:          "A privilege was missing",
	Rule:          "a role of the application can no longer read or write a table",
	NeedsQueries:  true,
	MayBeIntended: true,
	HasOwnTask:    true,
	HasOwnMessage: true,
	ErrorCodes:    []string{"42501"},
	Question:      "timeline",
})

// SchemaChanged is not about harmless additions, such as an index or a nullable column.
var SchemaChanged = declare(Definition{
	Kind:          "drift",
	Rank:          182,
	Urgency:       CanWait,
	Name:          "Schema",
	Headline:      "The schema of %s was changed outside migrations",
	Past:          "The schema was different",
	Rule:          "an object is dropped or changed outside migrations, or an addition affects access or writes",
	NeedsQueries:  true,
	Subjects:      []Subject{Migrations},
	HasOwnTask:    true,
	HasOwnMessage: true,
	ErrorCodes:    []string{"42703", "42P01", "42883", "42704", "42804", "42P10"},
	Question:      "migrate status",
})
