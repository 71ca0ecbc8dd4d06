package check

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// liveSlackTest is the part of the live check that uses Slack.
type liveSlackTest struct {
	*liveChecker
	client   *slack.Client
	operator ops.Person // gets the messages
	token    string     // identifies the message, the button and the form of this run
}

// newLiveSlackTest only reads. user is @name, a member id, an e-mail address, or empty for the first person in the groups.
func newLiveSlackTest(ctx context.Context, checker *liveChecker, user string) (*liveSlackTest, error) {
	settings := services.SlackConfig(checker.config.Slack)
	settings.Sockets, settings.DisableFallbacks = 1, true
	client, err := slack.New(settings)
	if err != nil {
		return nil, err
	}

	if user == "" {
		user = findFirstGroupMember(checker.config)
	}
	operator, err := fetchOperator(ctx, client, user)
	if err != nil {
		return nil, err
	}
	return &liveSlackTest{liveChecker: checker, client: client, operator: operator, token: rand.Text()}, nil
}

func findFirstGroupMember(cfg config.Config) string {
	for _, name := range slices.Sorted(maps.Keys(cfg.Groups)) {
		if users := cfg.Groups[name].Users; len(users) > 0 {
			return users[0]
		}
	}
	return ""
}

func fetchOperator(ctx context.Context, client *slack.Client, user string) (operator ops.Person, err error) {
	const hint = "Add --user with your @name or your member id. For the id, open your profile in Slack and choose Copy member ID."
	if user == "" {
		return operator, terminal.NewUsageError("The live check needs a person who gets its message in Slack.", hint)
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	id := ops.PersonID{User: user}
	if name, isName := strings.CutPrefix(user, "@"); isName {
		id, err = findMemberByName(ctx, client, name)
	} else if strings.Contains(user, "@") {
		id, err = client.FindPersonByEmail(ctx, user)
	}
	if err == nil && id.User != "" {
		operator, err = client.FetchPerson(ctx, id)
	}
	if err == nil && (id.User == "" || operator.AccountKind != ops.FullMember) {
		err = terminal.NewUsageError("dbbot finds no full member “"+ops.PrintableName(user)+"” in Slack.", hint)
	}
	return operator, err
}

// findMemberByName returns the zero id unless exactly one member has this name.
func findMemberByName(ctx context.Context, client *slack.Client, name string) (none ops.PersonID, _ error) {
	people, err := client.ListFullMembers(ctx)
	people = ops.Filter(people, func(person ops.Person) bool { return strings.EqualFold(person.Name, name) })
	if len(people) != 1 {
		return none, err
	}
	return people[0].ID, err
}

// validateSamples asks Slack about each kind of payload. Nobody sees them.
func (lst *liveSlackTest) validateSamples(ctx context.Context) {
	card := newSampleCard(lst.operator.ID)
	recordValidation := func(sample string) func([]slack.Violation, error) {
		return func(violations []slack.Violation, err error) { lst.recordValidation(sample, violations, err) }
	}
	recordValidation("card")(lst.client.ValidateMessage(ctx, card))
	recordValidation("table")(lst.client.ValidateMessage(ctx, newSampleTable()))
	recordValidation("chart")(lst.client.ValidateMessage(ctx, newSampleChart()))
	recordValidation("home tab")(lst.client.ValidateHomeTab(ctx, card))
	recordValidation("form")(lst.client.ValidateForm(ctx, newSampleForm()))
}

// refusedPayloadCodes mean that Slack has judged a payload. After any other error, the payload may be valid.
var refusedPayloadCodes = []string{"invalid_blocks", "invalid_view"}

func (lst *liveSlackTest) recordValidation(sample string, violations []slack.Violation, err error) {
	id := "slack.validate_" + strings.ReplaceAll(sample, " ", "_")
	code := slack.RefusalCode(err)
	switch {
	case err == nil:
		lst.record(liveStep{ID: id}, ops.Finding{Severity: ops.OK, Summary: "Slack accepts dbbot's " + sample})
	case slices.Contains(refusedPayloadCodes, code):
		pointers := ops.Map(violations, func(v slack.Violation) string { return v.Pointer })
		reasons := ops.Map(violations, func(v slack.Violation) string { return v.Pointer + " " + v.Message })
		lst.record(liveStep{ID: id, Code: code, Fields: pointers}, ops.Finding{
			Severity: ops.Critical, Summary: "Slack refuses dbbot's " + sample, Why: strings.Join(reasons, ", "),
			Fix: ops.Words("Report this as a bug of dbbot."),
		})
	default:
		lst.record(describeFailure(id, "have its "+sample+" validated", ops.Unknown, err))
	}
}

// tryMessages does with one direct message what dbbot does with the card of a request.
func (lst *liveSlackTest) tryMessages(ctx context.Context, clickTimeout time.Duration) {
	startedAt, destination := time.Now(), chat.Destination{Channel: lst.operator.ID.User}
	card, err := lst.client.PostMessage(ctx, destination, lst.token, newLiveCard("dbbot is testing Slack", "This takes a moment."))
	if !lst.recordOutcome("slack.post", "post a direct message", err) {
		return
	}

	_, isFound, err := lst.client.LocateMessage(ctx, destination, lst.token, startedAt)
	if err == nil && !isFound {
		err = &ops.Error{Message: "Slack's history does not have the message with its metadata."}
	}
	lst.recordOutcome("slack.find", "find its message again", err)

	file := chat.Attachment{Name: "sample.csv", Title: "A sample file", Content: []byte("id,name\n1,sample\n")}
	lst.recordOutcome("slack.attach", "attach a file", lst.client.AttachFiles(ctx, card, file))

	lst.showLongCard(ctx, destination)
	lst.tryClick(ctx, card, clickTimeout)

	// The button is also removed after an interruption.
	ended := newLiveCard("The test of Slack has ended", "The results are in the terminal.")
	lst.recordOutcome("slack.update", "update its message", lst.client.UpdateMessage(context.WithoutCancel(ctx), card, ended))
}

// showLongCard asks the operator about two things that no method of Slack reports.
func (lst *liveSlackTest) showLongCard(ctx context.Context, destination chat.Destination) {
	_, err := lst.client.PostMessage(ctx, destination, lst.token+"-long", newLongCard(lst.operator.ID))
	if !lst.recordOutcome("slack.post_long_card", "post a long card with a mention", err) {
		return
	}

	const advice = "If not, report this as a bug of dbbot."
	lst.record(liveStep{ID: "slack.mention", Code: needsPersonCode}, ops.Finding{
		Summary: "check that Slack highlights your name on the sample card, and lists it under Activity as a mention",
		Why:     "dbbot calls approvers with such a mention", Fix: ops.Words(advice),
	})
	lst.record(liveStep{ID: "slack.long_sql", Code: needsPersonCode}, ops.Finding{
		Summary: "check that the sample card shows “" + longCardLastLine + "” without a click, also on your phone",
		Why:     "approvers must see all SQL", Fix: ops.Words(advice),
	})
}

func newLiveCard(title, lead string) chat.Post {
	view := answer.NewShort(ops.NoSeverity, title)
	view.Lead = answer.PlainText(lead)
	view.Notes = []answer.Text{answer.PlainText("Somebody has run dbbot check --live.")}
	return chat.Post{View: *view}
}
