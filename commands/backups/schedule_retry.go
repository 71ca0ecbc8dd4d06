package backups

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// retryDelays are the waits after the failed attempts of a scheduled backup. One more failure ends the attempts.
var retryDelays = []time.Duration{2 * time.Minute, 10 * time.Minute, 30 * time.Minute}

// attemptSeparator precedes the number of the attempt in the idempotency key of a retry.
const attemptSeparator = "/attempt="

// ScheduledKey returns the idempotency key of a scheduled backup. The first attempt has the number 1.
func ScheduledKey(database string, due time.Time, attempt int) string {
	key := fmt.Sprintf("schedule/%s/%s", database, due.UTC().Format(time.RFC3339))
	if attempt > 1 {
		key += attemptSeparator + strconv.Itoa(attempt)
	}
	return key
}

// findNextAttempt returns the number 0 if r is a person's request, or the last attempt.
func findNextAttempt(r approval.Request) (number int, delay time.Duration) {
	_, suffix, _ := strings.Cut(r.IdempotencyKey, attemptSeparator)
	attempt, _ := strconv.Atoi(suffix) // the first attempt has no suffix
	attempt = max(attempt, 1)

	if !r.Requester.IsDbbot() || attempt > len(retryDelays) {
		return 0, 0
	}
	return attempt + 1, retryDelays[attempt-1]
}

// FindRetry returns the number and the time of the attempt that follows a scheduled backup. The number is 0 if none follows.
func FindRetry(r approval.Request) (attempt int, due time.Time) {
	isStoppedByDbbot := r.State == approval.Cancelled && (r.Cancellation == nil || r.Cancellation.By.User == "")
	hasNoResult := isStoppedByDbbot || r.State == approval.Interrupted || r.State == approval.Invalidated
	if !hasNoResult && !IsRetriedFailure(r) {
		return 0, due
	}

	attempt, delay := findNextAttempt(r)
	return attempt, r.EndedAt.Add(delay)
}

// IsRetriedFailure reports whether r has failed for a reason that may be temporary, and dbbot tries again.
func IsRetriedFailure(r approval.Request) bool {
	return r.State == approval.Failed && requests.ReadResult(r).IsRetried
}

// WithRetry adds the next attempt to the outcome of a scheduled backup, unless r was the last one.
func WithRetry(outcome answer.View, r approval.Request) answer.View {
	attempt, delay := findNextAttempt(r)
	if attempt == 0 {
		return outcome
	}

	outcome.Result.IsRetried = true

	summary := answer.Textf("dbbot tries again in about %s.", ops.Duration(delay))
	outcome.AddToBothLevels(answer.Section{ID: "next_attempt", Title: "Next attempt", Summary: summary})
	outcome.Short.Notes = nil // they name the next regular backup
	return outcome
}
