package checks

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// providerSettingsPlace says where the customers of each provider change the settings of the server, because ALTER SYSTEM is
// refused there.
var providerSettingsPlace = map[postgres.Provider]string{
	"Amazon RDS": "in its parameter group",
	"Azure":      "in its server parameters",
	"Cloud SQL":  "in its database flags",
	"AlloyDB":    "in its database flags",
	"Supabase":   "with supabase postgres-config",
	"Neon":       "through Neon's support",
}

// providerHandledChecks has the checks that a provider passes in its own way, with an explanation.
var providerHandledChecks = map[postgres.Provider]map[ops.Topic]string{
	"Neon": { // neon.com/docs/reference/compatibility
		durabilityTopic: "fsync is off: Neon's storage makes writes durable",
		tlsTopic:        "off behind Neon's proxy, which requires TLS",
		checksumsTopic:  "off: Neon's storage has its own",
		memoryTopic:     "Neon sets shared_buffers to fit the compute size",
		ArchivingTopic:  "Neon's storage keeps the history for the project's restore window",
	},
}

// findProviderFix returns the fix of a check if only the provider can change the machine and its files, otherwise nil.
func findProviderFix(p postgres.Provider, topic ops.Topic) ops.Text {
	switch topic {
	case tlsTopic:
		return ops.SQL(alterSystemPrefix + "ssl = on")
	case versionTopic:
		return ops.Textf("Choose a newer version with %s. Minor releases often install automatically.", p)
	case ArchivingTopic:
		return ops.Textf("Check the point-in-time recovery of %s. If it fails, ask the provider's support.", p)
	}
	return nil
}

const (
	alterSystemPrefix = "ALTER SYSTEM SET "
	reloadSQL         = "SELECT pg_reload_conf();"
)

// AlterSystem recommends the statements that change settings of the server, such as "fsync = on", and reload them.
func AlterSystem(settings ...string) ops.Text {
	statements := ops.Map(settings, func(setting string) string { return alterSystemPrefix + setting })
	return ops.SQL(append(statements, reloadSQL)...)
}

// AdaptFix replaces the ALTER SYSTEM statements of a fix if they are refused on this server, or have no effect. The new
// fix names the settings and the place where they can be changed.
func AdaptFix(s postgres.Server, fix ops.Text) ops.Text {
	var settings []string
	first, last := 0, 0 // the spans to replace
	for i, span := range fix {
		setting, isSetting := strings.CutPrefix(span.Text, alterSystemPrefix)
		switch {
		case !span.IsRecommended:
		case isSetting && settings == nil:
			first = i
			fallthrough
		case isSetting:
			settings, last = append(settings, strings.TrimSuffix(setting, ";")), i
		case span.Text == reloadSQL:
			last = i
		}
	}

	place := placeOfSettings(s, settings)
	if settings == nil || place == "" {
		return fix
	}
	return slices.Concat(fix[:first], ops.Textf("Set %s %s.", strings.Join(settings, " and "), place), fix[last+1:])
}

// placeOfSettings says where these settings can be changed. It is empty if ALTER SYSTEM works.
func placeOfSettings(s postgres.Server, settings []string) string {
	isOnCommandLine := func(setting string) bool {
		name, _, _ := strings.Cut(setting, " ")
		return slices.Contains(s.CommandLineSettings, name)
	}

	switch {
	case providerSettingsPlace[s.Provider] != "":
		return providerSettingsPlace[s.Provider]
	case s.RefusesAlterSystem:
		return "in the configuration that starts the server"
	case slices.ContainsFunc(settings, isOnCommandLine):
		return "on the server's command line, which overrides ALTER SYSTEM"
	}
	return ""
}

// adaptFindings changes findings and fixes that are wrong for the provider or the configuration of this server.
func adaptFindings(s postgres.Server, findings []ops.Finding) []ops.Finding {
	for i := range findings {
		f := &findings[i]
		isProblem := f.Severity == ops.Warning || f.Severity == ops.Critical
		if s.Provider != "" && isProblem {
			*f = adaptToProvider(s.Provider, *f)
		}
		f.Fix = AdaptFix(s, f.Fix)
	}
	return findings
}

// adaptToProvider returns OK if the provider takes care of a problem, or else replaces a fix that only the provider could apply.
func adaptToProvider(p postgres.Provider, f ops.Finding) ops.Finding {
	summary, isHandled := providerHandledChecks[p][f.Topic]
	if f.Topic == checksumsTopic {
		summary, isHandled = cmp.Or(summary, "off: this is up to "+string(p)+", which has the disks"), f.Severity != ops.Critical
	}
	if isHandled {
		return ops.Finding{Topic: f.Topic, Severity: ops.OK, Summary: summary}
	}
	if fix := findProviderFix(p, f.Topic); fix != nil {
		f.Fix = fix
	}
	return f
}
