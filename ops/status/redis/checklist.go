package redis

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// checklistTopics has the topics of the checklist before production, where they stand among those of PostgreSQL.
var checklistTopics = map[ops.Topic]ops.Topic{
	PasswordTopic:    {ID: "redis_password", Title: "Redis password"},
	ExposureTopic:    {ID: "redis_exposure", Title: "Redis exposure"},
	MemoryTopic:      {ID: "redis_memory", Title: "Redis memory"},
	EvictionTopic:    {ID: "redis_eviction", Title: "Redis eviction"},
	PersistenceTopic: {ID: "redis_persistence", Title: "Redis persistence"},
}

// ChecklistFindings returns the findings that decide whether Redis is ready for production.
func (r Report) ChecklistFindings() (findings []ops.Finding) {
	if r.Down != nil {
		return []ops.Finding{{
			Topic:    ops.Topic{ID: "redis", Title: "Redis"},
			Severity: ops.Critical, Summary: strings.TrimSuffix(r.Down.Message, "."),
			Why: "The application may depend on it.", Fix: r.Down.HintText(),
		}}
	}
	for _, f := range r.WithAdvice {
		if topic, isListed := checklistTopics[f.Topic]; isListed {
			f.Topic = topic
			findings = append(findings, f)
		}
	}
	return findings
}

// adviseSetting warns only in the checklist. Redis' defaults would otherwise keep every status orange.
func (n *node) adviseSetting(f *ops.Finding, why, fix string) {
	raiseSeverity(f, ops.Warning, why, fix)
	n.adviceTopics = append(n.adviceTopics, f.Topic)
}

// withoutAdvice leaves only the facts of a finding about a setting. A Redis that strangers can use stays a problem.
func (n *node) withoutAdvice(f ops.Finding) ops.Finding {
	isOpen := f.Severity == ops.Critical && n.config["protected-mode"] != "yes"
	isAboutAccess := f.Topic == PasswordTopic || f.Topic == ExposureTopic
	isAdvice := slices.Contains(n.adviceTopics, f.Topic) || isAboutAccess && !isOpen
	if !isAdvice || f.Severity == ops.OK {
		return f
	}
	return ops.Finding{Topic: f.Topic, Severity: ops.NoSeverity, Summary: f.Summary}
}
