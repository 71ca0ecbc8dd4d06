package requests

import (
	"github.com/dbbot/dbbot/commands/parse"
)

// The tests in package requests_test use these private names.

const (
	MaxAuditEntries  = maxAuditEntries
	MaxShownRequests = maxShownRequests
)

var EntrySection = auditArgs{}.entrySection

func (t Tools) CommandSet() parse.CommandSet { return parse.NewCommandSet(t.Targets, nil, Commands(t)) }
