package commands_test

import (
	"testing"
)

// incidentSentences has what people type during outages like those in public reports: without verbs, with typos, in capitals, with numbers
// from a dashboard. The key lists the commands that help.
var incidentSentences = map[string][]string{
	"status": {
		"PROD DOWN", "prod is on fire", "site down???", "5xx through the roof since 14:02", "error rate spiking", "we are down",
		"checkout 500s", "500s everywhere", "everything timing out", "sev1 orders", "SEV-1: checkout",
		"pagerduty going crazy", "api latency 30s", "p99 through the roof", "half of requests failing", "intermittent 502s on the api",
		"customers reporting errors", "support is getting flooded", "twitter says we are down", "signups dropped to zero", "revenue dropped 80% since noon",
		"cant place orders", "orders not going thru", "no orders since 9am", "is the database ok?", "is it the db or is it vercel", "whats wrong with prod",
		"what is going on", "wtf is going on", "prod borked", "shop ded", "login loop for everyone", "everyone got logged out",
		"jobs not processing", "webhooks failing since the failover", "stripe webhooks are failing", "is anyone looking at this", "still down",
	},
	"status|locks":                 {"alter table stuck for 20 min"},
	"deploy rollback|migrate down": {"roll back now"},
	"status|watch":                 {"alerts firing everywhere"},
	"status|activity":              {"cpu at 100% on prod db", "db cpu pegged"},
	"sizes|cause":                  {"disk full on prod"},
	"timeline|deploy list":         {"what did we deploy before this started"},
	"diagnose|cause":               {"connection refused prod", "certificate expired"},
	"locks|vacuum":                 {"vacuum blocked by something"},
	"health":                       {"healthcheck red"},
	"locks": {
		"migration hanging on a lock", "something is holding a lock on orders", "deadlocks everywhere",
		"idle in transaction for 3 hours",
	},
	"connections": {"connection count maxed out", "all connections used up", "db connections exhausted", "too many clients", "pgbouncer full"},
	"sizes":       {"db disk at 97%", "storage almost full", "ran out of disk"},
	"slow":        {"queries super slow since the deploy", "one query takes 40 seconds", "slow queries on orders"},
	"restore": {
		"dropped prod database", "I dropped the wrong table", "ran delete on prod instead of staging", "rm -rf'd the data directory on the wrong server",
		"WHERE clause missing, all prices are 0 now", "truncate on prod instead of staging", "table users is empty!!", "all orders gone", "customers table empty after deploy",
		"test suite ran against prod and deleted everything", "seed script wiped prod", "bring back yesterdays orders", "drizzle-kit push deleted columns", "our prod db got wiped by terraform destroy",
	},
	"deploy rollback": {"rollback prod deploy asap", "revert to the previous version"},
	"timeline":        {"what changed before the outage", "did somebody change something today"},
	"replication":     {"replica is 20 minutes behind", "replica lag growing", "standby out of sync"},
	"diagnose":        {"cant reach the database from vercel", "db refusing connections"},
	"migrate status":  {"migration failed halfway in prod", "half applied migration", "deploy stuck on prisma migrate"},
}

func TestOutageSentencesParseToOrSuggestHelpfulCommands(t *testing.T) {
	t.Parallel()
	expectHelpfulCommands(t, incidentSentences)
}
