package initcmd

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
)

// defaultPolicyEntry lets everybody request everything, so that people get a card for a lead instead of a refusal. Leads need no
// approval for operations such as a backup. A request of the evening still waits on the next morning.
const defaultPolicyEntry = `  - environments: ["*"]
    read: {allow: [everyone]}
    operate: {allow: [everyone], approve: {by: [leads], count: 1, within: 24h, alone: true}}
    change: {allow: [everyone], approve: {by: [leads], count: 1, within: 24h}}
    destroy: {allow: [everyone], approve: {by: [leads], count: 1, within: 24h}}
    run: [rows, upkeep, rights, schema]
`

// relaxedPolicyEntry returns the entry for staging or development, where only destructive commands need an approval.
// It omits statements about rights, because production may have the same roles. It also omits those about the schema: they would
// need no approval, and a view can show hidden columns of production's data.
func relaxedPolicyEntry(environment string) string {
	return "  - environments: [" + environment + `]
    read: {allow: [everyone]}
    operate: {allow: [everyone]}
    change: {allow: [everyone]}
    destroy: {allow: [everyone], approve: {by: [leads], count: 1, within: 24h}}
    run: [rows, upkeep]
`
}

// addRelaxedPolicyEntry adds the entry for a database's environment. It leaves a policy alone that somebody has changed.
func addRelaxedPolicyEntry(text string, d config.Database) string {
	isForTests := d.Environment == staging || d.Environment == development
	if !isForTests || !hasDefaultPolicyEntry(text) || strings.Contains(text, "environments: ["+d.Environment+"]") {
		return text
	}
	firstLine, _, _ := strings.Cut(defaultPolicyEntry, "\n")
	return strings.Replace(text, "\n"+firstLine, "\n"+relaxedPolicyEntry(d.Environment)+firstLine, 1)
}

func hasDefaultPolicyEntry(text string) bool {
	return strings.Contains(strings.ReplaceAll(text, ", break_glass: true", ""), defaultPolicyEntry)
}

// choosePeopleAndChannel writes the first policy. Later, it only applies --lead and --operator.
func (s *setupRun) choosePeopleAndChannel(ctx context.Context) error {
	hasFlags := s.Lead != "" || s.Operator != ""
	if s.cfg.Policy != nil && !hasFlags || s.cfg.Slack.BotToken == "" || s.remainingTask != "" {
		return nil
	}
	client, err := slack.New(services.SlackConfig(s.cfg.Slack))
	if err != nil {
		return err
	}
	people, err := client.ListFullMembers(ctx)
	if err != nil {
		return err
	}

	if s.cfg.Policy != nil {
		return s.addNamedPeople(people)
	}
	return s.writeFirstPolicy(ctx, client, people)
}

func (s *setupRun) writeFirstPolicy(ctx context.Context, client *slack.Client, people []ops.Person) error {
	leads, err := s.chooseLeads(people)
	if err != nil || len(leads) == 0 {
		return err
	}
	ids := ops.Map(leads, func(lead ops.Person) string { return lead.ID.User })
	text := appendSection(s.configText, "groups:\n  leads: {users: ["+strings.Join(ids, ", ")+"]}\npolicy:\n"+defaultPolicyEntry)
	for _, d := range s.cfg.Databases {
		text = addRelaxedPolicyEntry(text, d)
	}

	if s.cfg.Slack.Channel == "" && !strings.Contains(s.configText, "\nslack:") {
		channel, err := s.chooseChannel(ctx, client, s.Channel)
		if err != nil {
			return err
		}
		if channel != "" {
			text += "slack: {channel: " + channel + "}\n"
		}
	}

	operator, err := s.chooseOperator(people, leads[0])
	if err != nil {
		return err
	}
	s.hasWrittenPolicy = true
	return s.writeEdit(setSetting(text, "operator", operator.ID.User))
}

// chooseChannel returns a channel's id, or "".
func (s *setupRun) chooseChannel(ctx context.Context, client *slack.Client, flag string) (string, error) {
	channels, err := client.ListChannelIDs(ctx)
	if err != nil {
		return "", err
	}

	names := slices.Sorted(maps.Keys(channels))
	chosen, problem := matchNames(names, ops.Map(names, func(name string) string { return channels[name] }), flag)
	if problem != "" {
		return "", terminal.NewUsageError(problem+" among the channels.", "Name a public channel, or invite dbbot to a private one.")
	}
	if flag == "" {
		chosen = s.prompt.chooseFromList("In which channel should dbbot post alarms, backups and merged migrations? (Enter: none)", names)
	}
	if len(chosen) == 0 {
		return "", nil
	}
	return channels[names[chosen[0]]], nil
}
