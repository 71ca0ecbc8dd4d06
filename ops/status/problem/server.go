package problem

// Unreachable needs no delay, because its check has tried twice.
var Unreachable = declare(Definition{
	Kind:           "unreachable",
	Rank:           10,
	Urgency:        StopsCustomers,
	ClearDelay:     untilSecondCheck,
	Name:           "No answer",
	Headline:       "%s does not answer",
	PluralHeadline: "%s do not answer",
	Past:           "The database did not answer",
	Rule:           "it does not answer twice in a row, 15 s apart",
	Question:       "diagnose",
})

// ServerCrashed stays open for a while after the recovery, so that repeated crashes are one alarm.
var ServerCrashed = declare(Definition{
	Kind:            "crash",
	Rank:            55,
	Urgency:         Urgent,
	MayFailRequests: true,
	Name:            "Crash",
	Headline:        "PostgreSQL of %s has crashed",
	Past:            "The alarm about a crash was open",
	Rule:            "PostgreSQL has crashed in the last 10 min",
	NeedsQueries:    true,
	CriticalFinding: "server",
	Question:        "status",
})

var ConnectionsFull = declare(Definition{
	Kind:            "connections",
	Rank:            60,
	Urgency:         Urgent,
	MayFailRequests: true,
	RaiseDelay:      untilNextCheck,
	ClearDelay:      untilSecondCheck,
	Name:            "Connections",
	Headline:        "Connections are running out on %s",
	Past:            "Connections were running out",
	CriticalFinding: "connections",
	Question:        "connections",
})

var SessionsBlocked = declare(Definition{
	Kind:            "blocked",
	Rank:            70,
	Urgency:         Urgent,
	MayFailRequests: true,
	ClearDelay:      untilSecondCheck,
	Name:            "Blocked sessions",
	Headline:        "Sessions are blocked on %s",
	Past:            "Sessions were blocked",
	CriticalFinding: "blocked_sessions",
	Question:        "locks",
})

var Overloaded = declare(Definition{
	Kind:            "load",
	Rank:            80,
	Urgency:         Urgent,
	MayFailRequests: true,
	RaiseDelay:      untilNextCheck,
	ClearDelay:      untilSecondCheck,
	Name:            "Load",
	Headline:        "%s is overloaded",
	PluralHeadline:  "%s are overloaded",
	Past:            "The database was overloaded",
	NeedsQueries:    true,
	CriticalFinding: "load",
	Question:        "slow",
})

var IdleInTransaction = declare(Definition{
	Kind:            "idle_in_transaction",
	Rank:            90,
	Urgency:         Urgent,
	MayFailRequests: true,
	ClearDelay:      untilSecondCheck,
	Name:            "Idle in transaction",
	Headline:        "A transaction was left open on %s",
	Past:            "A transaction was left open",
	CriticalFinding: "idle_in_transaction",
	Question:        "locks",
})

var ReplicationBehind = declare(Definition{
	Kind:            "replication",
	Rank:            100,
	Urgency:         Urgent,
	RaiseDelay:      untilNextCheck,
	ClearDelay:      untilSecondCheck,
	Name:            "Replication",
	Headline:        "Replication falls behind on %s",
	Past:            "Replication was behind",
	CriticalFinding: "replication",
	Question:        "replication",
})

var DatabaseTooLarge = declare(Definition{
	Kind:            "size",
	Rank:            110,
	Urgency:         Urgent,
	ClearDelay:      untilSecondCheck,
	Name:            "Size",
	Headline:        "%s is too large",
	PluralHeadline:  "%s are too large",
	Past:            "The database was too large",
	CriticalFinding: "size",
	Question:        "sizes",
})

var TransactionIDsLow = declare(Definition{
	Kind:            "transaction_ids",
	Rank:            120,
	Urgency:         Urgent,
	ClearDelay:      untilSecondCheck,
	Name:            "Transaction ids",
	Headline:        "Transaction ids are running out on %s",
	Past:            "Transaction ids were running out",
	CriticalFinding: "transaction_ids",
	Question:        "vacuum",
})
