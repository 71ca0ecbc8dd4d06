package databases

import (
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// The tests in package databases_test use these private names.

const (
	MaxShownBlocked   = maxShownBlocked
	MaxDescribedItems = maxDescribedItems
)

type SessionSignalChange = sessionSignalChange

var (
	ReportActivity      = reportActivity
	DiagnosisReport     = diagnosisReport
	ConnectionView      = connectionView
	SlackSocketsSection = slackSocketsSection
	SlackScopesSection  = slackScopesSection
	ReportReplication   = reportReplication
)

func (d DescribedPIDs) LongestRunningFacts(a postgres.Activity) command.FindingFacts {
	return d.longestRunningFacts(a)
}

func (t Tools) CommandSet() parse.CommandSet { return parse.NewCommandSet(t.Targets, nil, Commands(t)) }
