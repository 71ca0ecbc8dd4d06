package problem

var EndpointFailing = declare(Definition{
	Kind:           "health",
	Rank:           30,
	Urgency:        StopsCustomers,
	RaiseDelay:     untilNextCheck,
	ClearDelay:     untilSecondCheck,
	Name:           "Application",
	Headline:       "The application on %s fails",
	PluralHeadline: "The applications on %s fail",
	Past:           "The application failed",
	ShownBy:        "health_endpoint",
	Question:       "timeline",
})

// StatementsFailing is any critical finding that stops customers and has no kind of its own.
var StatementsFailing = declare(Definition{
	Kind:         "failing",
	Rank:         40,
	Urgency:      StopsCustomers,
	ClearDelay:   untilSecondCheck,
	Name:         "Failing statements",
	Headline:     "Statements fail on %s",
	Past:         "Statements failed",
	Rule:         "the status has a critical finding that stops customers, such as a read-only database",
	NeedsQueries: true,
	Question:     "status",
})
