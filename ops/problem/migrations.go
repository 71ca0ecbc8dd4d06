package problem

import "time"

// ReleaseUnmigrated means that a migration of the live release has not run.
var ReleaseUnmigrated = declare(Definition{
	Kind:     "release",
	Rank:     50,
	Urgency:  Urgent,
	Name:     "Live release",
	Headline: "Live code lacks a migration on %s",
	Past:     "Live code lacked a migration",
	Question: "migrate plan",
})

var MigrationUnfinished = declare(Definition{
	Kind:            "migration",
	Rank:            130,
	Urgency:         Urgent,
	RaiseDelay:      10 * time.Minute, // a running migration of golang-migrate looks like a failed one
	Name:            "Migrations",
	Headline:        "A migration is unfinished on %s",
	Past:            "A migration was unfinished",
	Rule:            "a migration has been unfinished for 10 min",
	NeedsMigrations: true,
	Question:        "migrate status",
})
