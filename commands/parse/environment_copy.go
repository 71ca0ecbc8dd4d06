package parse

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

var (
	copyVerbs   = strings.Fields("clone copy get load mirror overwrite refresh replace reset restore seed sync")
	copyFillers = strings.Fields("a all backup data database db latest my of our please the")
)

// copySide is the source or the target of a copy between environments.
type copySide struct {
	name         string // of the database; empty unless the word means exactly one
	isProduction bool
}

// refuseEnvironmentCopy explains how to do "copy prod to staging". It returns nil for other words.
func (c CommandSet) refuseEnvironmentCopy(words []Word) error {
	source, target, isCopy := c.readEnvironmentCopy(words)
	switch {
	case !isCopy:
		return nil
	case target.isProduction:
		return &ops.Error{
			Message: "In Slack, dbbot does not copy another database into production.",
			Hint:    "Changes of the schema get there with /db migrate up, and changes of rows with /db run.",
		}
	}

	line := "dbbot restore latest over " + target.formatName("TARGET") + " --database " + source.formatName("SOURCE")
	backups := command.BackupListInfo.Call()
	if source.name != "" {
		backups = command.BackupListInfo.DatabaseCall(source.name)
	}
	return &ops.Error{
		Message: "A copy into another environment works only in a terminal.",
		Hint: "dbbot's operator previews it with `" + line + " --look`, and then runs it without `--look`. " +
			"It replaces the target's data with the latest backup, and removes no personal data.",
		Suggestions: command.CallSuggestions(c.filterCompleteCalls([]ops.CommandCall{backups})...),
	}
}

func (c copySide) formatName(placeholder string) string {
	if c.name == "" {
		return placeholder
	}
	return command.QuoteArg(c.name)
}

// readEnvironmentCopy reads "copy prod to staging", "refresh staging from prod" and "refresh staging".
func (c CommandSet) readEnvironmentCopy(words []Word) (source, target copySide, isCopy bool) {
	verbIndex := slices.IndexFunc(words, func(w Word) bool { return isAnyOf(w, copyVerbs) })
	if verbIndex < 0 || slices.ContainsFunc(words[:verbIndex], func(w Word) bool { return !isCommonWord(w) }) {
		return source, target, false
	}

	rest := ops.Filter(words[verbIndex+1:], func(w Word) bool { return !isAnyOf(w, copyFillers) })
	if len(rest) == 1 && isAnyOf(words[verbIndex], []string{"refresh"}) {
		source, _ = c.readCopySide(Word{Text: "production"})
		target, isCopy = c.readCopySide(rest[0])
		return source, target, isCopy && !target.isProduction
	}
	if len(rest) != 3 {
		return source, target, false
	}

	first, hasFirst := c.readCopySide(rest[0])
	second, hasSecond := c.readCopySide(rest[2])
	hasTwoSides := hasFirst && hasSecond && first != second
	resetsFirst := isAnyOf(words[verbIndex], []string{"reset"}) && isAnyOf(rest[1], []string{"to"})
	if resetsFirst || isAnyOf(rest[1], []string{"from", "with"}) {
		return second, first, hasTwoSides
	}
	return first, second, hasTwoSides && isAnyOf(rest[1], []string{"into", "onto", "over", "to"})
}

func (c CommandSet) readCopySide(w Word) (_ copySide, isKnown bool) {
	databases := c.databasesInEnvironment(w)
	if database, isDatabase := c.findDatabase(w); isDatabase {
		databases = []ops.Target{database}
	}

	if len(databases) == 1 {
		return copySide{databases[0].Database, databases[0].IsProduction()}, true
	}
	isProduction := isAnyOf(w, ops.ProductionWords) || slices.ContainsFunc(databases, ops.Target.IsProduction)
	isEnvironment := isProduction || len(databases) > 0 || isAnyOf(w, ops.OtherEnvironmentWords)
	return copySide{isProduction: isProduction}, isEnvironment
}

func isAnyOf(w Word, list []string) bool {
	return !w.Quoted && slices.Contains(list, strings.ToLower(w.Text))
}
