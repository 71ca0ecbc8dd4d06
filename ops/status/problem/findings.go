package problem

// CriticalFinding is any critical finding that has no other kind.
var CriticalFinding = declare(Definition{
	Kind:         "critical",
	Rank:         125,
	Urgency:      Urgent,
	RaiseDelay:   untilNextCheck,
	ClearDelay:   untilSecondCheck,
	Name:         "Other critical findings",
	Headline:     "%s has a critical problem",
	Past:         "A finding was critical",
	Rule:         "the status has another critical finding for a minute, such as failing WAL archiving",
	NeedsQueries: true,
	IsPerTopic:   true,
	Question:     "status",
})

// UnsafeSetup is about risks that a team may accept for a long time. Its rule can be turned off alone.
var UnsafeSetup = declare(Definition{
	Kind:         "setup",
	Rank:         185,
	Urgency:      Urgent,
	RaiseDelay:   untilNextCheck,
	ClearDelay:   untilSecondCheck,
	Name:         "Unsafe setup",
	Headline:     "The setup of %s is unsafe",
	Past:         "The setup was unsafe",
	Rule:         "the version has no support, dbbot's connection is not encrypted, or fsync is off",
	NeedsQueries: true,
	IsPerTopic:   true,
	Question:     "check",
})
