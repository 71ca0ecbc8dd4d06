package parse

import (
	"context"
	"errors"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// WithDefaultDatabase returns commands whose questions are about this database if they need one and name none. Changes
// still ask for theirs. With an empty name, questions ask too.
func (c CommandSet) WithDefaultDatabase(name string) CommandSet {
	c.defaultDatabase = name
	return c
}

// findDefaultDatabase returns false if the command must ask for its database.
func (c CommandSet) findDefaultDatabase(about command.CommandInfo) (none ops.Target, ok bool) {
	if c.defaultDatabase == "" {
		return none, false
	}
	if i := c.indexOf(about.Path); i < 0 || c.commands[i].IsChange {
		return none, false
	}

	candidates := c.listUsableDatabases(about)
	if len(candidates) == 0 { // the answer says how to turn the command on
		candidates = c.databases
	}
	return ops.Find(candidates, func(t ops.Target) bool { return t.Database == c.defaultDatabase })
}

// addDefaultDatabaseOrApp prefers the database's application if the command takes one. It returns false if dbbot must
// ask, because there is no default database or it has several applications.
func (c CommandSet) addDefaultDatabaseOrApp(about command.CommandInfo, v *command.Values) (isAdded bool) {
	target, hasDefault := c.findDefaultDatabase(about)
	var apps []command.App
	if about.HasArg(command.AppArg) {
		apps = command.FindAppsOfDatabase(c.apps, target)
	}

	switch {
	case !hasDefault, len(apps) > 1:
		return false
	case len(apps) == 1:
		v.Args[command.OptionalAppArg.Name] = apps[0].Name
	default:
		v.Targets, v.Args[command.RequiredDatabaseArg.Name] = []ops.Target{target}, target.Database
	}

	v.HasDefaultDatabase = true
	return true
}

// adaptDefaultDatabase keeps a sentence about another database from getting an answer about the default one, because
// dbbot ignores the words of a sentence that it cannot place. If a word only resembles another name, dbbot asks.
func (c CommandSet) adaptDefaultDatabase(words []Word) CommandSet {
	if c.defaultDatabase == "" {
		return c
	}

	for _, w := range words[:min(len(words), maxCorrectedWords)] {
		named := DatabaseNames(c.databasesInEnvironment(w))
		if target, isDatabase := c.findDatabase(w); isDatabase {
			named = []string{target.Database}
		}

		switch {
		case slices.Contains(named, c.defaultDatabase):
		case len(named) == 1:
			return c.WithDefaultDatabase(named[0])
		case len(named) > 1, c.resemblesOtherDatabase(w):
			return c.WithDefaultDatabase("")
		}
	}
	return c
}

// resemblesOtherDatabase compares a word with the names and environments of all databases but the default one.
func (c CommandSet) resemblesOtherDatabase(w Word) bool {
	if w.Quoted || c.isKnownWord(w) {
		return false
	}

	var names []string
	for _, t := range c.databases {
		if t.Database != c.defaultDatabase {
			names = append(names, t.Database, t.Environment)
		}
	}
	hasSameStem := func(name string) bool { return stemWord(name) == stemWord(w.Text) }
	return slices.ContainsFunc(names, hasSameStem) || len(answer.SimilarNames(w.visibleText(), names)) > 0
}

// nameDefaultDatabase makes the answer, and also its error, say which database dbbot has chosen.
func nameDefaultDatabase(bound command.BoundCall, target ops.Target) command.BoundCall {
	note := "This is about " + target.Database + " (" + target.Environment + "). For another database, add its name."
	bound = bound.WithAnswerNote(answer.PlainText(note))

	response := bound.Answer
	bound.Answer = func(ctx context.Context, asker command.Asker, targets []ops.Target) (answer.View, error) {
		view, err := response(ctx, asker, targets)
		refusal, isRefusal := errors.AsType[*ops.Error](err)
		if !isRefusal {
			return view, err
		}

		hint := answer.JoinTexts(" ", refusal.HintText(), answer.PlainText(note))
		named := ops.NewError(refusal.MessageText(), hint, err)
		named.SQL, named.Suggestions = refusal.SQL, refusal.Suggestions
		return view, named
	}
	return bound
}
