package check

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// checkSlack tries both tokens in the same way as serve, and looks up every channel and person in the configuration.
func (ic installationChecker) checkSlack(ctx context.Context, report checkReport) {
	if faults := ic.Slack.TokenFaults(); len(faults) > 0 {
		for _, f := range faults {
			checkReport{f.Field, report.findings}.addCritical(f.Problem, f.Fix)
		}
		return
	}
	if ic.Slack.API != "" {
		report.addNote("SLACK_API_URL is set, so dbbot uses "+ic.Slack.API+", not Slack", "")
	}
	client, err := slack.New(services.SlackConfig(ic.Slack))
	if err != nil {
		report.addError(err)
		return
	}
	identity, identityError := client.FetchIdentity(ctx)
	if identityError != nil {
		addTokenError(report, "SLACK_BOT_TOKEN", identityError)
	} else {
		report.addOK(fmt.Sprintf("workspace %s (%s), as user %s", identity.TeamName, identity.Team, identity.BotUser))
		checkScopes(checkReport{"scopes", report.findings}, identity)
	}
	sockets := checkReport{"sockets", report.findings}
	connection, err := client.TestConnection(ctx)
	if err != nil {
		addTokenError(sockets, "SLACK_APP_TOKEN", err)
	} else if others := connection.Connections - 1; others > 0 {
		sockets.addOK("the app-level token works. Slack has " + ops.FormatCount(others, "other connection") +
			" for it, for example of a running dbbot")
	} else {
		sockets.addOK("the app-level token works")
	}
	if identityError == nil {
		ic.checkSlackIDs(ctx, report, client)
		ic.checkEnoughApprovers(ctx, checkReport{"policy", report.findings}, client)
	}
}

// addTokenError adds an error that also names the token in use.
func addTokenError(report checkReport, token string, err error) {
	f := report.addError(err)
	if reason, fix := slack.ExplainNetworkError(err); reason != "" {
		f.Summary, f.Fix = "Slack could not be reached: "+reason+".", ops.Words(fix)
	}
	f.Summary += " The token is " + token + "."
}

func checkScopes(report checkReport, identity slack.Identity) {
	const paste = "paste manifest.yml into the app's settings under App Manifest, and install the app again"
	switch {
	case len(identity.Scopes) == 0:
		report.addWarning("Slack did not return the granted scopes", "Compare the app with manifest.yml.")
	case len(identity.MissingScopes) > 0:
		report.addCritical("missing "+strings.Join(identity.MissingScopes, ", "), "P"+paste[1:]+".")
	case !slices.Contains(identity.Scopes, slack.EmailScope):
		report.addOK("all required scopes: " + strings.Join(slack.RequiredScopes(), ", ") + ". With " + slack.EmailScope +
			", dbbot also finds who merged a migration: " + paste)
	default:
		report.addOK("all required scopes: " + strings.Join(slack.RequiredScopes(), ", "))
	}
}

// maxParallelLookups is low because Slack limits the number of calls per minute.
const maxParallelLookups = 4

// slackIDs maps ids in Slack to the settings that contain them.
type slackIDs map[string]string

func (s slackIDs) add(id, setting string) {
	if id != "" {
		s[id] = strings.TrimPrefix(s[id]+", "+setting, ", ")
	}
}

// checkSlackIDs finds configured channels, user groups and people that do not exist or that dbbot cannot see. Otherwise,
// alarms would reach nobody, and nobody could approve.
func (ic installationChecker) checkSlackIDs(ctx context.Context, report checkReport, client *slack.Client) {
	channels, usergroups, people := slackIDs{}, slackIDs{}, slackIDs{}
	channels.add(ic.Slack.Channel, "slack.channel")
	channels.add(ic.Audit.Channel, "audit.channel")
	for _, d := range ic.Databases {
		channels.add(d.Channel, "channel of "+d.Name)
	}
	for _, group := range slices.Sorted(maps.Keys(ic.Groups)) {
		for _, id := range ic.Groups[group].Usergroups {
			usergroups.add(id, group)
		}
		for _, id := range ic.Groups[group].Users {
			people.add(id, group)
		}
	}
	var checks []installationCheck
	addChecks := func(title string, ids slackIDs, checkID func(context.Context, checkReport, *slack.Client, string, string)) {
		for _, id := range slices.Sorted(maps.Keys(ids)) {
			try := func(ctx context.Context, report checkReport) { checkID(ctx, report, client, id, ids[id]) }
			checks = append(checks, installationCheck{title, try})
		}
	}
	addChecks("channel", channels, checkChannel)
	addChecks("people", usergroups, checkUsergroup)
	addChecks("people", people, checkPerson)
	findings := runChecks(ctx, maxParallelLookups, checks)
	*report.findings = append(*report.findings, findings...)
	if len(checks) > 0 && len(findings) == 0 {
		peopleCount := fmt.Sprintf("%d %s", len(people), ops.Plural(len(people), "person", "people"))
		checkReport{"people", report.findings}.addOK(ops.FormatCount(len(channels), "channel") + ", " +
			ops.FormatCount(len(usergroups), "user group") + " and " + peopleCount + " found in Slack")
	}
}

func checkChannel(ctx context.Context, report checkReport, client *slack.Client, id, setting string) {
	channel, err := client.FetchChannel(ctx, id)
	subject := "channel " + id + " (" + setting + ")"
	switch {
	case slack.IsNotFound(err):
		report.addCritical(subject+" does not exist, or is private without dbbot as a member. dbbot cannot post there",
			"Correct its id, or invite dbbot there: /invite @dbbot")
	case err != nil:
		addLookupWarning(report, subject, err)
	case channel.IsArchived:
		report.addCritical(subject+" is archived, so dbbot cannot post there", "Choose another channel.")
	case !channel.HasBot:
		report.addCritical("dbbot is not in #"+cmp.Or(channel.Name, id)+" ("+setting+"), so it cannot post there",
			"Invite it there: /invite @dbbot")
	case channel.IsExternallyShared:
		report.addWarning("#"+channel.Name+" ("+setting+") is shared with another organisation, whose people can read dbbot's messages",
			"Choose a channel that you share with nobody.")
	}
}

func checkUsergroup(ctx context.Context, report checkReport, client *slack.Client, id, groups string) {
	subject := "user group " + id + " (groups: " + groups + ")"
	members, err := client.FetchRoster(ctx, id)
	switch {
	case slack.IsNotFound(err):
		report.addCritical(subject+" does not exist, so nobody can approve as its member",
			"Correct its id. It begins with S, and is in the user group's address in Slack.")
	case err != nil:
		addLookupWarning(report, subject, err)
	case len(members) == 0:
		report.addWarning(subject+" has no members", "Add them in Slack.")
	}
}

func checkPerson(ctx context.Context, report checkReport, client *slack.Client, id, groups string) {
	subject := "person " + id + " (groups: " + groups + ")"
	person, err := client.FetchPerson(ctx, ops.PersonID{User: id})
	switch {
	case err != nil:
		addLookupWarning(report, subject, err)
	case person.AccountKind == ops.UnknownAccount:
		report.addCritical(subject+" does not exist in this workspace",
			"Correct the id. In Slack, open the person's profile and choose Copy member ID.")
	case person.AccountKind != ops.FullMember:
		report.addWarning(fmt.Sprintf("%s is not a full member (%s) and cannot approve", subject, person.AccountKind),
			"Remove the id, or choose another person.")
	}
}

func addLookupWarning(report checkReport, subject string, err error) {
	f := report.addError(err)
	f.Severity = ops.Warning
	f.Summary = subject + " could not be checked: " + f.Summary
}

// checkEnoughApprovers finds policies whose requests can never get enough approvals, since a requester's own approval does
// not count.
func (ic installationChecker) checkEnoughApprovers(ctx context.Context, report checkReport, client *slack.Client) {
	for _, entry := range ic.Policy {
		for _, risk := range []ops.Risk{ops.RiskOperate, ops.RiskChange, ops.RiskDestroy} {
			rule := entry.Rules[risk]
			if rule.Approve == nil || rule.Approve.Alone {
				continue
			}
			approvers, areKnown := ic.fetchGroupMembers(ctx, client, rule.Approve.By)
			if !areKnown || len(approvers) > rule.Approve.Count {
				continue
			}
			requesters, areRequestersKnown := ic.fetchGroupMembers(ctx, client, rule.Allow)
			maps.DeleteFunc(requesters, func(id string, _ bool) bool { return approvers[id] })
			onlyApproversMayRequest := areRequestersKnown && len(requesters) == 0
			hasTooFewApprovers := len(approvers) < rule.Approve.Count
			consequence, severity := "nobody can approve their requests", ops.Warning
			if onlyApproversMayRequest || hasTooFewApprovers {
				consequence, severity = "no request can be approved, because nobody can approve their own", ops.Critical
			}
			summary := fmt.Sprintf("%s on %s needs %s, and only %d can approve: %s", risk, strings.Join(entry.Environments, ", "),
				ops.FormatCount(rule.Approve.Count, "approval"), len(approvers), consequence)
			report.addFinding(severity, summary, "Add people to "+strings.Join(rule.Approve.By, ", ")+".")
		}
	}
}

// fetchGroupMembers returns the ids of all people in some groups. areKnown is false if Slack did not answer, or if the
// groups include everyone.
func (ic installationChecker) fetchGroupMembers(
	ctx context.Context, client *slack.Client, groups []string,
) (members map[string]bool, areKnown bool) {
	members = map[string]bool{}
	for _, name := range groups {
		people := slices.Clone(ic.Groups[name].Users)
		for _, id := range ic.Groups[name].Usergroups {
			roster, err := client.FetchRoster(ctx, id)
			if err != nil { // checkUsergroup reports it
				return nil, false
			}
			people = append(people, roster...)
		}
		for _, id := range people {
			members[id] = true
		}
	}
	return members, !slices.Contains(groups, policy.Everyone)
}
