package problem

import "time"

// LimitReached means that a limit of the provider stops connections or writes.
var LimitReached = declare(Definition{
	Kind:           "limit_reached",
	Rank:           20,
	Urgency:        StopsCustomers,
	Name:           "Limit reached",
	Headline:       "%s has reached a limit of its provider",
	PluralHeadline: "%s have reached a limit of their provider",
	Past:           "A limit of the provider was reached",
	Question:       "status",
})

var LimitNear = declare(Definition{
	Kind:           "limit",
	Rank:           190,
	Urgency:        CanWait,
	ClearDelay:     time.Hour,
	Name:           "Limit near",
	Headline:       "%s is close to a limit of its provider",
	PluralHeadline: "%s are close to a limit of their provider",
	Past:           "A limit of the provider was near",
	Question:       "status",
})
