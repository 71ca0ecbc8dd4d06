package problem

import (
	"time"

	"github.com/dbbot/dbbot/ops"
)

// ReleaseUnmigrated means that a migration of the live release has not run.
var ReleaseUnmigrated = declare(Definition{
	Kind:            "release",
	Rank:            50,
	Urgency:         Urgent,
	MayFailRequests: true,
	Name:            "Live release",
	Headline:        "Live code lacks a migration on %s",
	Past:            "Live code lacked a migration",
	ShownBy:         "app_release",
	Subjects:        []Subject{Migrations},
	Question:        "migrate plan",
})

// UnreleasedVariant of MigrationMissing means that a gate keeps the code from going live.
const UnreleasedVariant = "unreleased"

// MigrationMissing is open while the merged models need something that no migration creates.
var MigrationMissing = declare(Definition{
	Kind:            "migration_missing",
	Rank:            51,
	Urgency:         Urgent,
	IsDerived:       true,
	MayFailRequests: true,
	Variants:        map[string]Variant{UnreleasedVariant: {Severity: ops.Warning}},
	Section:         ops.Topic{ID: "migrations", Title: "Migrations"},
	Subjects:        []Subject{Migrations},
	ErrorCodes:      []string{"42703", "42P01"},
	Question:        "timeline",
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
	ShownBy:         "migrations",
	Question:        "migrate status",
})

// MigrationFailed is open from a failed request until its file runs, changes or is removed.
var MigrationFailed = declare(Definition{
	Kind:      "migration_failed",
	Rank:      131,
	Urgency:   CanWait,
	IsDerived: true,
	Section:   ops.Topic{ID: "migrations", Title: "Migrations"},
	Explains:  []string{"migrations"},
	Subjects:  []Subject{Migrations},
})

// MigrationRejected is open while a rejected file is pending, unchanged and not requested again.
var MigrationRejected = declare(Definition{
	Kind:       "migration_rejected",
	Rank:       132,
	Urgency:    CanWait,
	IsDerived:  true,
	Section:    ops.Topic{ID: "migrations", Title: "Migrations"},
	Explains:   []string{"migrations"},
	Subjects:   []Subject{Migrations},
	ErrorCodes: []string{"42703", "42P01"},
})

// ReleaseHeld is open while a release waits, unless an open card explains that.
var ReleaseHeld = declare(Definition{
	Kind:       "release_held",
	Rank:       133,
	Urgency:    CanWait,
	IsDerived:  true,
	Section:    ops.Topic{ID: "migrations", Title: "Migrations"},
	Explains:   []string{"migrations"},
	Subjects:   []Subject{Migrations},
	ErrorCodes: []string{"42703", "42P01"},
})

// LoginRefused is about the login for migrations, which most background tasks need.
var LoginRefused = declare(Definition{
	Kind:      "migration_login",
	Rank:      195,
	Urgency:   Urgent,
	IsDerived: true,
	Headline:  "The login for migrations fails on %s",
	Section:   ops.Topic{ID: "migration_login", Title: "Login for migrations"},
})
