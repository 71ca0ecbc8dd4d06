package bot

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"slices"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// storedAnswer is what the token of a button refers to. It is stored on dbbot's side, so that users cannot change it.
type storedAnswer struct {
	Call          ops.CommandCall `json:"Words"` // the call that Refresh runs again
	Who           ops.PersonID    // who got the answer
	View          answer.View     // the complete answer
	Targets       []ops.Target    `json:"Read"`  // the databases in the answer
	SharedBy      string          `json:"By"`    // id of the person who shared it in a channel; empty while it is private
	IsCommandCall bool            `json:"Types"` // there is no answer: the button runs Call for whoever presses it
	IsExpanded    bool            `json:"Open"`  // the message shows the complete answer, not the short one
}

// newToken returns a random token of 130 bits, so that nobody can guess one.
func newToken() string { return rand.Text() }

// newPrivateAnswer removes the Share button in a direct message, where there is nobody to share with, and if the policy keeps answers about
// a database out of channels.
func (i *interaction) newPrivateAnswer(result questionAnswer, who ops.PersonID) storedAnswer {
	view := result.view
	if i.location.IsDirectMessage || i.findPrivateDatabase(result.targets) != "" {
		view.Buttons = removeButton(view.Buttons, answer.Share)
	}
	return storedAnswer{Call: result.call, Who: who, View: view, Targets: result.targets}
}

// findPrivateDatabase returns the first database whose answers the policy keeps out of channels; "" if there is none.
func (i *interaction) findPrivateDatabase(targets []ops.Target) string {
	for _, target := range targets {
		if i.bot.isPrivate(target) {
			return target.Database
		}
	}
	return ""
}

// insertButton inserts a button before Refresh, which begins the buttons that every answer has. Buttons that lead to other commands come
// first.
func insertButton(buttons []answer.Button, name string) []answer.Button {
	index := slices.IndexFunc(buttons, func(b answer.Button) bool { return b.Name == answer.Refresh })
	if index < 0 {
		index = len(buttons)
	}
	return slices.Insert(slices.Clone(buttons), index, answer.Button{Name: name})
}

func removeButton(buttons []answer.Button, name string) []answer.Button {
	return slices.DeleteFunc(slices.Clone(buttons), func(b answer.Button) bool { return b.Name == name })
}

// storeAnswer stores an answer under a token and returns the message that shows it, with the buttons that fit.
func (i *interaction) storeAnswer(token string, response storedAnswer) chat.Post {
	ctx, cancel := i.sendContext()
	defer cancel()
	post := chat.Post{SharedBy: response.SharedBy}
	view, hasLongTables := answer.TruncateTables(response.View.Details())
	switch {
	case response.View.Short == nil:
	case response.IsExpanded:
		view.Buttons = insertButton(view.Buttons, answer.FewerDetails)
	default:
		post.FullView = new(view)
		view, _ = answer.TruncateTables(response.View.FirstAnswer())
		view.Buttons = insertButton(view.Buttons, answer.Details)
	}
	if hasLongTables && i.bot.Messenger != nil {
		view.Buttons = append(slices.Clone(view.Buttons), answer.Button{Name: answer.CSV})
	}
	post.View = i.withCallTokens(ctx, view)
	if len(view.Buttons) == 0 {
		return post
	}
	value, err := json.Marshal(response)
	if err != nil { // only for a year above 9999; then the buttons say that dbbot no longer has the answer
		i.log.Error("an answer could not be stored", "error", errorForLog(err))
	}
	i.bot.Coordinator.StoreValue(ctx, token, value)
	post.ButtonToken = token
	return post
}

func (b *Bot) loadAnswer(ctx context.Context, token string) (answer storedAnswer, found bool) {
	value, found := b.Coordinator.LoadValue(ctx, token)
	found = found && json.Unmarshal(value, &answer) == nil
	return answer, found
}

func (i *interaction) loadOwnOrSharedAnswer(token string) (storedAnswer, error) {
	answer, found := i.bot.loadAnswer(i.ctx, token)
	if !found || answer.IsCommandCall {
		return answer, errAnswerExpired
	}
	if answer.SharedBy == "" && answer.Who != i.who {
		// Slack shows a private answer only to its owner, so this click did not come from Slack's client.
		return answer, errAnswerOfSomebodyElse
	}
	return answer, nil
}

// refreshAnswer runs the question again, with the permissions of the person who pressed, and replaces the answer. A shared answer keeps its
// databases.
func (i *interaction) refreshAnswer(token string, old storedAnswer) (chat.Post, error) {
	if old.SharedBy != "" {
		return i.refreshSharedAnswer(token, old)
	}
	result, err := i.authoriseAndAnswer(i.bot.Commands.Bind(old.Call))
	if err != nil {
		return chat.Post{}, err
	}
	answer := i.newPrivateAnswer(result, old.Who)
	answer.IsExpanded = old.IsExpanded
	return i.storeAnswer(token, answer), nil
}

func (i *interaction) expandAnswer(token string, answer storedAnswer) (chat.Post, error) {
	answer.IsExpanded = true
	return i.showStoredAnswer(token, answer)
}

func (i *interaction) collapseAnswer(token string, answer storedAnswer) (chat.Post, error) {
	answer.IsExpanded = false
	return i.showStoredAnswer(token, answer)
}

func (i *interaction) showStoredAnswer(token string, answer storedAnswer) (chat.Post, error) {
	if _, err := i.reauthoriseAnswer(answer); err != nil {
		return chat.Post{}, err
	}
	return i.storeAnswer(token, answer), nil
}

func (i *interaction) refreshSharedAnswer(token string, response storedAnswer) (chat.Post, error) {
	authorised, err := i.reauthoriseAnswer(response)
	if err != nil {
		return chat.Post{}, err
	}
	result, err := i.answerAuthorisedQuestion(authorised)
	if err != nil {
		return chat.Post{}, err
	}
	response.View, response.Targets = result.view, result.targets
	response.View.Buttons = removeButton(response.View.Buttons, answer.Share)
	if response.SharedBy != i.who.User {
		response.View = response.View.WithNotes(answer.Textf("Refreshed by %v", answer.MentionSpan(i.who)))
	}
	return i.storeAnswer(token, response), nil
}

// buildSharedPost posts exactly the answer that is shown, if the person may still read everything in it.
func (i *interaction) buildSharedPost(_ string, response storedAnswer) (chat.Post, error) {
	response.SharedBy = i.who.User // so that reauthoriseAnswer checks the channel, too
	if _, err := i.reauthoriseAnswer(response); err != nil {
		return chat.Post{}, err
	}
	if database := i.findPrivateDatabase(response.Targets); database != "" {
		return chat.Post{}, newOutcomeError(
			outcomeRefused,
			"The policy does not allow answers about "+database+" in channels.",
			"People with permission can run /db "+command.FormatCall(response.Call))
	}
	response.View.Buttons = removeButton(response.View.Buttons, answer.Share)
	return i.storeAnswer(newToken(), response), nil
}

func (i *interaction) shareInChannel(ctx context.Context, _ ops.PersonID, to chat.Location, post chat.Post) error {
	return i.bot.Responder.ShareInChannel(ctx, to, post)
}

func refuseUnknownButton(string, storedAnswer) (chat.Post, error) {
	return chat.Post{}, errUnknownButton
}

// csvUploadTimeout is for the files of one answer. Each file takes three calls to Slack, and they begin when the person has the answer.
const csvUploadTimeout = 15 * time.Second

// uploadTablesAsCSV uploads the long tables of an answer as they were shown, with all rows. The files of a shared answer go into its
// thread. A private answer has no thread, so its files go into the person's direct messages with dbbot.
func (i *interaction) uploadTablesAsCSV(_ string, response storedAnswer) (chat.Post, error) {
	i.exportsTables = true
	if _, err := i.reauthoriseAnswer(response); err != nil {
		return chat.Post{}, err
	}
	tables := answer.LongTableFiles(response.View)
	if len(tables) == 0 {
		return chat.Post{}, errUnknownButton
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(i.baseCtx), csvUploadTimeout)
	defer cancel()
	thread := chat.MessageLocation{
		Channel:   i.location.Channel,
		Timestamp: cmp.Or(i.location.Thread, i.location.MessageTimestamp),
	}
	reply := answer.PlainText("The file is in the thread.")
	if response.SharedBy == "" {
		lead := ops.Plural(len(tables), "The complete list is in the thread as a CSV file.", "The complete lists are in the thread as CSV files.")
		notice := answer.View{Title: response.View.Title, Lead: answer.PlainText(lead)}
		var err error
		thread, err = i.postToDirectMessages(ctx, notice)
		if err != nil {
			return chat.Post{}, fileUploadError(err)
		}
		reply = appendMessageLink(answer.PlainText("The file is in your direct messages with dbbot."), thread, "Open it")
	}
	files := make([]chat.Attachment, len(tables))
	for index, table := range tables {
		files[index] = chat.Attachment{Name: table.Name, Title: table.Title, Content: table.CSV}
	}
	if err := i.bot.Messenger.AttachFiles(ctx, thread, files...); err != nil {
		return chat.Post{}, fileUploadError(err)
	}

	view := answer.View{Lead: reply}
	if note := answer.CountApostrophes(tables).Describe(); note != "" {
		view.AddParagraph(ops.NoSeverity, answer.PlainText(note))
	}
	return chat.Post{View: view}, nil
}

// postToDirectMessages posts a view in the person's direct messages with dbbot, where it has a thread for files.
func (i *interaction) postToDirectMessages(ctx context.Context, view answer.View) (chat.MessageLocation, error) {
	destination := chat.Destination{Channel: i.who.User}
	return i.bot.Messenger.PostMessage(ctx, destination, ops.NewReference(), chat.Post{View: view})
}

// appendMessageLink adds a link to a posted message, if Slack gave one.
func appendMessageLink(text answer.Text, message chat.MessageLocation, label string) answer.Text {
	if message.Link == "" {
		return text
	}
	return append(text, answer.Span{Text: " "}, answer.Span{Kind: answer.Link, Text: label, URL: message.Link})
}

func fileUploadError(err error) error {
	const alternative = "In a terminal, you can run dbbot ask --json with the same words."
	return &outcomeError{outcomeFailed, explainUploadError(err, alternative)}
}
