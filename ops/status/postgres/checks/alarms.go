package checks

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// ListOmittedFindings returns the findings of the checklist that a status leaves out, because they are not critical.
// They end the alarms about their topics.
func ListOmittedFindings(s postgres.Status) []ops.Finding {
	checklist := postgres.ReadinessReport{ReportHeader: s.ReportHeader, LatentRisks: s.LatentRisks}
	return slices.DeleteFunc(ReadinessFindings(checklist, s.At), isShownInStatus)
}

// IsAboutSetup reports whether a topic is about a risk that comes from the way in which a server was installed.
func IsAboutSetup(topic ops.Topic) bool {
	return topic == versionTopic || topic == connectionTLSTopic || topic == durabilityTopic
}

// switchesByTopic has the settings that make a finding critical if they are off.
var switchesByTopic = map[ops.Topic][]string{
	durabilityTopic: {"fsync", "full_page_writes"},
	AutovacuumTopic: {"autovacuum"},
}

// IsChosenOnCommandLine reports whether the command that starts the server has the setting that a topic is about.
// That is how people start servers for tests.
func IsChosenOnCommandLine(s postgres.Status, topic ops.Topic) bool {
	return ops.ContainsAny(switchesByTopic[topic], s.LatentRisks.Settings.Value.CommandLineSettings)
}
