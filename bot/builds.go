package bot

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// Approvers must know if the code of a migration cannot go live. The card says so, and an approval counts only if the
// card or a form has shown the warning. A warning refuses nothing, because some builds need their migration.

// BuildReader is documented in commands/migrations.
type BuildReader interface {
	HasBuilds(r approval.Request) bool
	FetchBuildWarnings(ctx context.Context, r approval.Request, last answer.BuildWarnings) answer.BuildWarnings
}

// CardStore is the part of the Outbox that adds later facts to a card.
type CardStore interface {
	FindCard(ctx context.Context, id approval.RequestID) (storage.Message, error)
	SupplementCard(ctx context.Context, card storage.Message, body []byte, replies ...storage.Message) error
}

const (
	buildsTimeout = 5 * time.Second
	// minTimeForDecision must remain after an approval has read the builds, because the decision must be ready for the
	// ack. That leaves about a second for Vercel.
	minTimeForDecision = 1100 * time.Millisecond
)

func (b *Bot) hasBuilds(r approval.Request) bool { return b.Builds != nil && b.Builds.HasBuilds(r) }

func (c *changeRequest) fetchFirstBuildWarnings(draft approval.Request) answer.BuildWarnings {
	if !c.bot.hasBuilds(draft) {
		return nil
	}

	ctx, cancel := context.WithTimeout(c.ctx, buildsTimeout)
	defer cancel()
	return c.bot.Builds.FetchBuildWarnings(ctx, draft, nil)
}

// UpdateBuildWarnings brings the card of a pending request up to date with its builds.
func (b *Bot) UpdateBuildWarnings(ctx context.Context, cards CardStore, r approval.Request) error {
	if !b.hasBuilds(r) {
		return nil
	}

	_, err := b.fetchBuildsAndUpdateCard(ctx, cards, r, buildsTimeout)
	return err
}

// buildReading compares the builds of a request with its card.
type buildReading struct {
	warnings   answer.BuildWarnings
	appsOnCard []string // about which the card in Slack has warned before this reading
}

// fetchBuildsAndUpdateCard returns what it has read, also with an error. If another process changes the card
// meanwhile, the next call updates it.
func (b *Bot) fetchBuildsAndUpdateCard(
	ctx context.Context, cards CardStore, r approval.Request, timeout time.Duration,
) (reading buildReading, _ error) {
	card, err := cards.FindCard(ctx, r.ID)
	if err != nil && !errors.Is(err, approval.ErrNotFound) {
		return reading, err
	}

	supplement := ParseCardSupplement(card.Body)
	last := supplement.listBuildWarnings(r)
	if supplement.Builds == nil || card.SentVersion >= card.WantedVersion {
		reading.appsOnCard = last.Apps()
	}

	fetchCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	reading.warnings = b.Builds.FetchBuildWarnings(fetchCtx, r, last)
	if card.ID == 0 || slices.Equal(reading.warnings, last) {
		return reading, nil
	}

	supplement.Builds = &CardBuilds{Warnings: reading.warnings}
	return reading, cards.SupplementCard(ctx, card, supplement.Encode())
}

var errBuildsUnchecked = errors.New("the builds must be read first")

// buildCheck reads the builds for an approval, outside of the transaction that needs the result.
type buildCheck struct {
	buildReading
	request   approval.Request
	isChecked bool
}

// requireBuildCheck returns errBuildsUnchecked if checkBuilds must run first.
func (i *interaction) requireBuildCheck(q approval.Request) error {
	if i.builds.isChecked || q.State != approval.Pending || !i.bot.hasBuilds(q) {
		return nil
	}
	i.builds.request = q
	return errBuildsUnchecked
}

// checkBuilds never fails, because a missing reading must stop no approval.
func (i *interaction) checkBuilds() {
	deadline, _ := i.ctx.Deadline()
	timeout := min(buildsTimeout, time.Until(deadline)-minTimeForDecision)

	reading, err := i.bot.fetchBuildsAndUpdateCard(i.ctx, i.stateDB, i.builds.request, timeout)
	if err != nil {
		i.log.Warn("the card could not be updated with its builds", "error", errorForLog(err))
	}
	i.builds.buildReading = reading
	i.builds.isChecked = true
}

// addToForm puts the warnings before the lead of a form, which may be nil. An approval gets a form of its own if the
// card has not shown them.
func (b buildReading) addToForm(form *chat.Form, q approval.Request) *chat.Form {
	switch {
	case form != nil:
		form.Lead = answer.JoinNonEmpty("\n", b.warnings.FormatText(), form.Lead)
	case !b.warnings.AreAllAbout(b.appsOnCard):
		form = approveForm(q, "The card has not shown this warning yet.")
		form.ViewToRead = &answer.View{}
		form.ViewToRead.AddParagraph(ops.Warning, answer.PlainText(b.warnings.FormatText()))
	}
	return form
}

// refuseOutdatedForm asks for a new decision if a build has failed since the form was opened.
func (b buildReading) refuseOutdatedForm(d decisionButton, appsInForm []string) error {
	unseen, isFound := ops.Find(b.warnings, func(w answer.BuildWarning) bool {
		return !slices.Contains(appsInForm, w.App)
	})
	if !isFound {
		return nil
	}

	explanation := &ops.Error{
		Message: "Not approved yet. " + unseen.Sentence,
		Hint:    "To run the migration anyway, open a new form with " + d.name + ".",
	}
	return &approval.Refusal{Action: d.action, Code: "build not shown", UserError: explanation}
}
