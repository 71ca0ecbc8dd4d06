package requests

// The tests in package requests_test use these private names.

const (
	MaxAuditEntries  = maxAuditEntries
	MaxShownRequests = maxShownRequests
)

var EntrySection = entrySection
