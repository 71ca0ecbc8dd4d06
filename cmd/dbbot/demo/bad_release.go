package demo

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

const (
	// checkoutInterval is the pause between two attempts of customers to pay.
	checkoutInterval = 2 * time.Second
	// releaseTimeout is how long the page waits for the bad release to go live.
	releaseTimeout = 45 * time.Second
)

var errNotLive = errors.New("the release is not live. To see what it waits for, type /db status shop")

// badBuildPrefix begins the id of each build whose checkout fails.
var badBuildPrefix = "dpl_" + badRelease.name

// BreakCheckout merges the bad release, and returns when the first customer has got its error.
func (d *Demo) BreakCheckout(ctx context.Context) (outcome string, _ error) {
	s := d.shop
	switch {
	case s.repositoryDir == "":
		s.deployBadReleaseOnce.Do(func() { s.Vercel.Deploy(newShopBuild(badRelease, nil, time.Now())) })
	case s.containsCommit(ctx, "main", checkoutFix):
		return "Ben has already merged his fix.", nil
	default:
		if _, err := s.mergeBranch(ctx, badRelease); err != nil {
			return "", err
		}
	}

	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	for !s.isCheckoutFailing.Load() {
		if !ops.Sleep(ctx, pushPollInterval) {
			return "", errNotLive
		}
	}
	return "It is live, and the checkout fails.", nil
}

// simulateCheckouts lets customers pay until ctx ends. With the bad release, they get an error, which PostgreSQL,
// Vercel and Sentry each record.
func (d *demoShop) simulateCheckouts(ctx context.Context) {
	var issueID string
	issueNumber := 17 // of the issue that Sentry already has

	for ops.Sleep(ctx, checkoutInterval) {
		if d.canCustomersPay() {
			d.isCheckoutFailing.Store(false)
			continue
		}

		// Sentry reports whole seconds, so an error in the second of the release would seem older than the release.
		if !ops.Sleep(ctx, time.Second) || d.canCustomersPay() {
			continue
		}

		now := time.Now()
		if !d.isCheckoutFailing.Load() {
			issueNumber++
			issueID = fmt.Sprintf("WEB-%d", issueNumber)
			d.sentry.AddIssues(emulator.Issue{
				ID: issueID, Title: missingColumnError, Culprit: "POST /api/checkout", Level: "error",
				FirstSeenAt: now, EventCount: 64, UserCount: 31,
			})
		}
		d.sentry.RepeatIssues(now, issueID)
		d.simulateFailedCheckout(ctx, now)
		d.isCheckoutFailing.Store(true)
	}
}

// simulateFailedCheckout lets a customer try to pay with the bad release.
func (d *demoShop) simulateFailedCheckout(ctx context.Context, now time.Time) {
	ctx, cancel := context.WithTimeout(ctx, checkoutInterval)
	defer cancel()

	if err := d.runSession(ctx, clientSession{"storefront", "shop", emptyDroppedBasket}); err != nil {
		d.Vercel.AddLogLines(emulator.LogLine{At: now, Message: missingColumnError, Path: "/api/checkout"})
	}
}

func (e EmulatedServices) canCustomersPay() bool {
	return !strings.HasPrefix(e.Vercel.Live().ID, badBuildPrefix)
}
