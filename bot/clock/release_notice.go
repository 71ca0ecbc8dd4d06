package clock

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// toldHolds has what people were told about the releases that wait for each database. The keys of messages follow from
// it, so a restart or another instance repeats nothing.
var toldHolds = task.Kind[toldHold]{Name: "told_hold", Version: 1}

type toldHold struct {
	Notice           holdNotice `json:",omitzero"` // the open one
	NoticeCount      int        `json:",omitempty"`
	Commits          []string   `json:",omitempty"` // their authors know that they wait
	UnexplainedSince time.Time  `json:",omitzero"`
}

type holdNotice struct {
	Key         string
	CauseDigest string // another cause gets a new message, because Slack notifies nobody of an update
	ViewDigest  string
	Reason      string // when it was posted
}

// maxBuildDuration is how much older than a hold the notice about its merge can be.
const maxBuildDuration = time.Hour

// updateNotice keeps an open notice true. It posts a new one only if that is needed.
func (h holdCheck) updateNotice(ctx context.Context, isNeeded bool) error {
	if isNeeded && h.digestCause() != h.told.Notice.CauseDigest {
		return h.postNewNotice(ctx)
	}
	if h.told.Notice.Key == "" || h.digestView() == h.told.Notice.ViewDigest {
		return nil
	}
	return h.storeNotice(ctx, h.told.Notice)
}

func (h holdCheck) digestCause() string {
	cause := h.queue.Cause
	if cause.Request.ID != 0 {
		return digestValues(cause.Request.ID)
	}
	return digestValues(cause.Hold, cause.Names)
}

func (h holdCheck) digestView() string {
	p := releases.DescribeHeldReleases(h.target.Database, h.queue)
	return digestValues(p.Title, p.Summary, p.Consequence, p.Fix, h.queue.Cause.Build)
}

func (h holdCheck) postNewNotice(ctx context.Context) error {
	if err := h.closeNotice(ctx); err != nil {
		return err
	}

	notice := holdNotice{
		Key:         fmt.Sprint(bot.HoldKeyPrefix, h.target.Database, " ", h.told.NoticeCount),
		CauseDigest: h.digestCause(),
		Reason:      releases.DescribeHeldReleases(h.target.Database, h.queue).Summary,
	}
	aboutMerge, err := h.findRecentOvertakenNotice(ctx)
	if err != nil {
		return err
	}
	if aboutMerge.WantedVersion == 1 { // it has the same cause, and no earlier hold has used it
		notice.Key = aboutMerge.Key
	}

	if err := h.storeNotice(ctx, notice); err != nil {
		return err
	}
	h.told.NoticeCount++
	if notice.Key != aboutMerge.Key {
		h.told.Commits = h.queue.ListIDs()
	}
	return nil
}

func (h holdCheck) findRecentOvertakenNotice(ctx context.Context) (storage.Message, error) {
	message, err := h.findMessage(ctx, formatOvertakenKey(h.target, strings.Join(h.queue.Cause.Names, " ")))
	if h.queue.Since.Sub(message.CreatedAt) > maxBuildDuration {
		return storage.Message{}, err
	}
	return message, err
}

func (h holdCheck) storeNotice(ctx context.Context, notice holdNotice) error {
	view := releases.HeldReleasesView(h.target, h.queue, h.mentionAuthors(ctx))
	if cause := h.queue.Cause; cause.Next == release.ReplaceUndone {
		view.Lead = migrations.DescribeWhoUndid(ctx, h.state, cause.Undone)
	}
	if err := h.postOrUpdateNotice(ctx, h.state, h.target, notice.Key, view, audit.DeploymentWaiting); err != nil {
		return err
	}

	notice.ViewDigest = h.digestView()
	h.told.Notice = notice
	return nil
}

func (h holdCheck) closeNotice(ctx context.Context) error {
	notice := h.told.Notice
	if notice.Key == "" {
		return nil
	}

	view := releases.EndedHoldView(h.target, notice.Reason, len(h.queue.Commits) > 0)
	return h.postOrUpdateNotice(ctx, h.state, h.target, notice.Key, view, audit.DeploymentWaiting)
}

func (h holdCheck) endHold(ctx context.Context) error {
	if err := h.closeNotice(ctx); err != nil {
		return err
	}

	*h.told = toldHold{NoticeCount: h.told.NoticeCount}
	return nil
}

// tellNewAuthors replies once for each commit that was merged behind the first one.
func (h holdCheck) tellNewAuthors(ctx context.Context, explanation storage.Message, isOpenCard bool) error {
	if explanation.Recipient != h.ChannelOf(h.target.Database) { // the authors may be unable to read it
		return nil
	}

	first := h.queue.Commits[len(h.queue.Commits)-1]
	for _, commit := range slices.Backward(h.queue.Commits) {
		if commit.ID == first.ID || slices.Contains(h.told.Commits, commit.ID) {
			continue
		}

		// A commit with another cause has led to a message of its own.
		hasOwnMessage := explanation.CreatedAt.After(commit.Since) && !slices.Equal(commit.Names, first.Names)
		knowsCard := isOpenCard && h.findAuthorEmail(ctx, commit) == h.findAuthorEmail(ctx, first)
		if !hasOwnMessage && !knowsCard && !commit.IsByBot {
			if err := h.replyAboutCommit(ctx, explanation, commit, h.findAuthor(ctx, commit)); err != nil {
				return err
			}
		}
		h.told.Commits = append(h.told.Commits, commit.ID)
	}
	return nil
}

func (h holdCheck) replyAboutCommit(
	ctx context.Context, parent storage.Message, commit release.WaitingCommit, author string,
) error {
	mention := answer.Mentions([]string{author})
	if author == "" { // as with GitHub's private address
		mention = h.Bot.MentionRequesters(ctx, h.target, "")
	}

	reply := storage.Message{
		Key:  bot.HoldKeyPrefix + h.target.Database + " " + commit.ID,
		Kind: storage.ReplyMessage, Thread: parent.Key, RequestID: parent.RequestID,
	}
	body := bot.MessageBody{View: releases.CommitBehindHoldView(commit, mention)}
	return h.postOrUpdateMessage(ctx, h.state, h.target, reply, body, audit.DeploymentWaiting)
}

// maxMentionedCommits limits the calls of Slack and the git host.
const maxMentionedCommits = 10

// mentionAuthors mentions the people who may request migrations if Slack knows no author.
func (h holdCheck) mentionAuthors(ctx context.Context) answer.Text {
	var authors []string
	for _, commit := range h.queue.Commits[:min(len(h.queue.Commits), maxMentionedCommits)] {
		if author := h.findAuthor(ctx, commit); author != "" && !slices.Contains(authors, author) {
			authors = append(authors, author)
		}
	}

	if len(authors) == 0 {
		return h.Bot.MentionRequesters(ctx, h.target, "")
	}

	slices.Reverse(authors) // the oldest commit has usually caused the hold
	return answer.Mentions(authors)
}

// findAuthor returns the id of a user in Slack, or "".
func (h holdCheck) findAuthor(ctx context.Context, commit release.WaitingCommit) string {
	if h.Bot.FindPersonByEmail == nil {
		return ""
	}

	author, err := h.Bot.FindPersonByEmail(ctx, h.findAuthorEmail(ctx, commit))
	if err != nil {
		h.Log.Warn("could not find the author of a waiting commit", "database", h.target.Database, "error", err)
	}
	return author.User
}

func (h holdCheck) findAuthorEmail(ctx context.Context, commit release.WaitingCommit) string {
	return h.Releases.FindAuthorEmail(ctx, h.target, commit.ID)
}
