// Package hostvar names the variables that set dbbot up on a host without a shell. Such a team cannot type a flag or
// edit a file, so all advice about a feature goes through this package.
package hostvar

import "github.com/dbbot/dbbot/ops"

// The variables. Package initcmd assigns each to its feature.
const (
	SlackBotToken = "SLACK_BOT_TOKEN"
	SlackAppToken = "SLACK_APP_TOKEN"
	Leads         = "DBBOT_LEADS" // asks for the setup. Without it, dbbot applies no other variable to its file
	Channel       = "DBBOT_CHANNEL"
	Operator      = "DBBOT_OPERATOR"
	AuditKey      = "DBBOT_AUDIT_KEY"
	DatabaseURL   = "DATABASE_URL"
	Name          = "DBBOT_NAME"
	OneLogin      = "DBBOT_ONE_LOGIN"
	Repository    = "DBBOT_REPOSITORY"
	GitToken      = "GIT_TOKEN"
	RehearsalURL  = "REHEARSAL_URL"
	Backups       = "DBBOT_BACKUPS"
	AWSKeyID      = "AWS_ACCESS_KEY_ID"
	AWSSecretKey  = "AWS_SECRET_ACCESS_KEY"
	AgeIdentity   = "DBBOT_AGE_IDENTITY"
	Encrypt       = "DBBOT_ENCRYPT"
	StagingURL    = "STAGING_DATABASE_URL"
	StagingBranch = "DBBOT_STAGING_BRANCH"
	Vercel        = "DBBOT_VERCEL"
	VercelToken   = "VERCEL_TOKEN"
	Statuses      = "DBBOT_STATUSES"
	Comments      = "DBBOT_COMMENTS"
	Query         = "DBBOT_QUERY"
	Hide          = "DBBOT_HIDE"
	Export        = "DBBOT_EXPORT"
	BreakGlass    = "DBBOT_BREAK_GLASS"
	Health        = "DBBOT_HEALTH"
	HeartbeatURL  = "DBBOT_HEARTBEAT_URL"
	NeonKey       = "NEON_API_KEY"
	Statistics    = "DBBOT_STATISTICS"
	RedisURL      = "REDIS_URL"
)

// On is the value that turns a switch on.
const On = "true"

// values continue the words "set NAME to".
var values = map[string]string{
	SlackBotToken: "the Slack app's bot token",
	SlackAppToken: "the Slack app's app-level token",
	Leads:         "all approvers, by their names in Slack",
	Channel:       "the channel for cards and alarms",
	Operator:      "the person whom people ask for help",
	AuditKey:      "your own key for the audit log, before the first start",
	DatabaseURL:   "production's connection string, with the owner's login",
	Name:          "the database's name in Slack, before the first start",
	OneLogin:      "true, if the owner cannot create roles",
	Repository:    "the repository with the migrations",
	GitToken:      "a token for that repository",
	RehearsalURL:  "a separate server for rehearsals, before the first start",
	Backups:       "a bucket, such as s3://backups/shop",
	AWSKeyID:      "the ID of the bucket's key",
	AWSSecretKey:  "the secret of the bucket's key",
	AgeIdentity:   "the private key that age-keygen creates",
	Encrypt:       "true, to encrypt to that key although dbbot.yml names others",
	StagingURL:    "staging's connection string, with the owner's login",
	StagingBranch: "staging's git branch",
	Vercel:        "the project at Vercel, such as acme/web",
	VercelToken:   "a token for that project",
	Statuses:      On,
	Comments:      On,
	Query:         "those who can read rows, such as leads",
	Hide:          "more columns to hide, such as users.email",
	Export:        On,
	BreakGlass:    On,
	Health:        "your application's health endpoint",
	HeartbeatURL:  "the address of your heartbeat monitor",
	NeonKey:       "Neon's API key",
	Statistics:    On,
	RedisURL:      "the address of your Redis",
}

// DescribeValue returns what people set a variable to.
func DescribeValue(name string) string { return values[name] }

// Advisor words advice for the way in which an installation is configured. Its zero value is for a server with a shell.
type Advisor struct{ UsesVariables bool }

// Choose returns the text for the way in which this installation is configured.
func (a Advisor) Choose(withVariables, otherwise string) string {
	if a.UsesVariables {
		return withVariables
	}
	return otherwise
}

// Advise returns a sentence that names the variable, if variables configure this installation.
func (a Advisor) Advise(name, otherwise string) string {
	return a.Choose("At dbbot's host, set "+name+" to "+DescribeValue(name)+".", otherwise)
}

// AdviseForProduction is Advise for the variables that do not apply to staging.
func (a Advisor) AdviseForProduction(target ops.Target, name, otherwise string) string {
	if !target.IsProduction() {
		return otherwise
	}
	return a.Advise(name, otherwise)
}
