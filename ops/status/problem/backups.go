package problem

import "time"

var BackupNotStarted = declare(Definition{
	Kind:           "backup_late",
	Rank:           140,
	Urgency:        Urgent,
	IsAboutDbbot:   true,
	Name:           "Backup due",
	Headline:       "The backup of %s is overdue",
	PluralHeadline: "The backups of %s are overdue",
	Past:           "The backup was overdue",
	Subjects:       []Subject{Backups},
	Question:       "backup schedule",
})

var BackupTooOld = declare(Definition{
	Kind:           "backup_age",
	Rank:           150,
	Urgency:        Urgent,
	IsAboutDbbot:   true,
	Name:           "Backup too old",
	Headline:       "%s has no recent verified backup",
	PluralHeadline: "%s have no recent verified backup",
	Past:           "There was no recent verified backup",
	Subjects:       []Subject{Backups},
	ShownBy:        "backups",
	Question:       "backup list",
})

// BackupKeyLost is never open for a key that dbbot has never had.
var BackupKeyLost = declare(Definition{
	Kind:           "backup_key",
	Rank:           155,
	Urgency:        CanWait,
	IsAboutDbbot:   true,
	Name:           "Backup key",
	Headline:       "The key to the backups of %s is missing",
	PluralHeadline: "The keys to the backups of %s are missing",
	Past:           "The key to the backups was missing",
	Rule:           "dbbot no longer has the key with which it verified encrypted backups",
	MayBeIntended:  true,
	HasOwnMessage:  true,
	Subjects:       []Subject{Backups},
	ShownBy:        "backups",
	Question:       "backup list",
})

var BackupUnusual = declare(Definition{
	Kind:           "backup_odd",
	Rank:           160,
	Urgency:        CanWait,
	Name:           "Unusual backup",
	Headline:       "The latest backup of %s is unusual",
	PluralHeadline: "The latest backups of %s are unusual",
	Past:           "The latest backup was unusual",
	Variants:       map[string]Variant{LostRowsTopic: possibleLoss},
	HasOwnMessage:  true,
	Subjects:       []Subject{Backups},
	Question:       "backup list",
})

var BackupSpaceLow = declare(Definition{
	Kind:         "backup_room",
	Rank:         170,
	Urgency:      Urgent,
	IsAboutDbbot: true,
	RaiseDelay:   untilNextCheck,
	ClearDelay:   untilSecondCheck,
	Name:         "Disk space for backups",
	Headline:     "Disk space for backups of %s is running out",
	Past:         "Disk space for backups was running out",
	Subjects:     []Subject{Backups},
	ShownBy:      "backups",
	Question:     "backup list",
})

var BackupStoreUnreadable = declare(Definition{
	Kind:         "backup_store",
	Rank:         180,
	Urgency:      Urgent,
	IsAboutDbbot: true,
	RaiseDelay:   10 * time.Minute, // nothing gets lost meanwhile
	Name:         "Backup store",
	Headline:     "dbbot cannot read the backups of %s",
	Past:         "dbbot could not read the backups",
	Subjects:     []Subject{Backups},
	Question:     "backup list",
})

// BackupFailed is open from a failed request until a later backup exists.
var BackupFailed = declare(Definition{
	Kind:      "backup_failed",
	Rank:      135,
	Urgency:   Urgent,
	IsDerived: true,
	Explains:  []string{"backups"},
	Subjects:  []Subject{Backups},
})
