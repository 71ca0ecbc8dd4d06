package parse

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// ErrNeedsDatabase is the cause of a command's error if its database is optional, but this call needs one.
var ErrNeedsDatabase = errors.New("the call needs a database")

// ErrAmbiguousBackup means that an id does not say to which database the backup belongs. dbbot then asks the person.
var ErrAmbiguousBackup = fmt.Errorf("the backup may be of several databases: %w", ErrNeedsDatabase)

// bindFixedCall binds a call that does not depend on a time zone.
func (c CommandSet) bindFixedCall(call ops.CommandCall) (command.BoundCall, error) {
	i := c.indexOf(call.Path)
	if i < 0 {
		return command.BoundCall{}, command.OtherVersionError(call)
	}
	about := c.commands[i].CommandInfo
	v, err := c.checkAndCompleteArgs(about, call)
	if err != nil {
		return command.BoundCall{}, err
	}

	bound, err := c.commands[i].Bind(v)
	if errors.Is(err, ErrNeedsDatabase) && c.addDefaultDatabaseOrApp(about, &v) {
		bound, err = c.commands[i].Bind(v)
	}
	if errors.Is(err, ErrAmbiguousBackup) {
		err = c.missingNameError(about, v, command.BackupDatabaseArg)
	}
	if err != nil {
		return command.BoundCall{}, err
	}

	bound.Call = ops.CommandCall{Path: call.Path, Args: v.Args, Reason: call.Reason}
	if v.HasDefaultDatabase {
		bound = nameDefaultDatabase(bound, bound.Targets[0])
	}
	return markGuess(bound, call), nil
}

// listUsableDatabases returns the databases on which a command works.
func (c CommandSet) listUsableDatabases(about command.CommandInfo) []ops.Target {
	i := c.indexOf(about.Path)
	if i < 0 || c.commands[i].CanUseDatabase == nil || len(c.databases) == 1 {
		return c.databases
	}
	return ops.Filter(c.databases, c.commands[i].CanUseDatabase)
}

// checkAndCompleteArgs checks each argument against its declaration, and fills in missing arguments that have only one possible value.
func (c CommandSet) checkAndCompleteArgs(about command.CommandInfo, call ops.CommandCall) (command.Values, error) {
	v := command.Values{Args: ops.Args{}}
	maps.Copy(v.Args, call.Args)
	for name, value := range call.Args {
		argIndex := slices.IndexFunc(about.Args, func(arg command.Arg) bool { return arg.Name == name })
		if argIndex < 0 {
			return v, command.OtherVersionError(call)
		}
		_, isNumber := value.(int)
		switch kind := about.Args[argIndex].Kind; kind {
		case command.NumberArg, command.HoursArg, command.MinutesArg:
			if !isNumber && about.Args[argIndex] != command.AgoArg {
				return v, command.OtherVersionError(call)
			}
		case command.DatabaseArg, command.DatabasesArg:
			names, isList := value.([]string)
			if !isList {
				names = []string{fmt.Sprint(value)}
			} else if kind != command.DatabasesArg {
				return v, command.OtherVersionError(call)
			}
			for _, name := range names {
				i := slices.IndexFunc(c.databases, func(t ops.Target) bool { return t.Database == name })
				if i < 0 {
					return v, c.unknownNameError(about, v, about.Args[argIndex], name)
				}
				v.Targets = append(v.Targets, c.databases[i])
			}
		default:
			if isNumber {
				return v, command.OtherVersionError(call)
			}
		}
	}
	return v, c.completeArgs(about, &v)
}

// completeArgs fills in missing arguments that have only one possible value. It returns an error that asks for the others.
func (c CommandSet) completeArgs(about command.CommandInfo, v *command.Values) error {
	defaultTarget, hasDefault := c.findDefaultDatabase(about)
	prefersOtherDatabase := hasDefault && about.TakesDatabase() &&
		len(command.FindAppsOfDatabase(c.apps, defaultTarget)) == 0

	for _, arg := range about.Args {
		id := v.Word("id")
		isNewName := arg.Kind == command.WordArg && about.HasArg(command.PointInTimeArg) && len(v.Targets) == 1 &&
			!slices.Contains(command.LatestWords, id) && !strings.ContainsAny(id, "0123456789")
		_, isSet := v.Args[arg.Name]
		switch {
		case arg.Kind == command.CommandArg && isSet:
			if err := c.replaceCommandArgWithPath(v, arg); err != nil {
				return err
			}
		case isSet:
		case arg.Kind == command.DatabasesArg:
			v.Targets = c.databases
		case arg.Kind == command.AppArg && len(c.apps) == 1 && len(v.Targets) == 0 && !prefersOtherDatabase:
			v.Args[arg.Name] = c.apps[0].Name
		case arg.Optional, arg.Kind == command.NamedArg, arg.Kind == command.FlagArg, arg.Kind == command.ToArg, arg.Kind == command.FromArg:
		case arg.Kind == command.DatabaseArg && len(c.listUsableDatabases(about)) == 1:
			v.Targets = c.listUsableDatabases(about)
			v.Args[arg.Name] = v.Targets[0].Database
		case arg.Kind == command.DatabaseArg && hasDefault:
			v.Targets, v.HasDefaultDatabase = []ops.Target{defaultTarget}, true
			v.Args[arg.Name] = defaultTarget.Database
		case arg.Kind == command.DatabaseArg, arg.Kind == command.AppArg:
			return c.missingNameError(about, *v, arg)
		case isNewName: // "restore orders into copy" has no id, so parseArgs took the name for it
			args := maps.Clone(v.Args)
			args["id"], args[arg.Name] = command.Latest, v.Args["id"]
			return c.didYouMeanError("Which backup?", ops.CommandCall{Path: about.Path, Args: args})
		default:
			hint := "Usage: /db " + about.Usage()
			if len(v.Targets) == 1 {
				hint = fmt.Sprintf("dbbot read “%s” as the database. %s", v.Targets[0].Database, hint)
			}
			return &ops.Error{
				Message:     fmt.Sprintf("“%s” also needs the %s.", about.Path, arg.Name),
				Hint:        hint,
				Suggestions: c.suggestListForMissingArg(about.Path, v.Targets),
			}
		}
	}
	return nil
}

func (c CommandSet) replaceCommandArgWithPath(v *command.Values, arg command.Arg) error {
	text := v.Word(arg.Name)
	isInGroup := func(command command.Command) bool { return strings.HasPrefix(command.Path, text+" ") }
	isPath := c.indexOf(text) >= 0 || slices.ContainsFunc(c.commands, isInGroup)
	if text == command.EveryCommand || text == command.BreakGlassTopic || isPath {
		return nil
	}
	words, err := splitWords(text)
	if err != nil {
		return err
	}
	matches := c.findMatches(words)
	if len(matches) == 0 {
		return &ops.Error{
			Message: fmt.Sprintf("There is no command “%s”.", FormatTypedWords(words)), Hint: "See /db help all.",
			Suggestions: command.CallSuggestions(command.HelpInfo.Call(command.EveryCommand)),
		}
	}
	v.Args[arg.Name] = matches[0].Path
	return nil
}

// targetListQuestions maps the commands that share a first word to the question whose answer has a button for each
// thing that they can be about.
var targetListQuestions = []struct{ firstWord, question string }{
	{command.TerminateInfo.FirstWord(), command.LocksInfo.Path},
	{command.CancelInfo.FirstWord(), command.ActivityInfo.Path},
	{command.RestoreIntoInfo.FirstWord(), command.BackupListInfo.Path},
	{command.BackupShowInfo.FirstWord(), command.BackupListInfo.Path},
	{command.ExplainInfo.FirstWord(), command.SlowInfo.Path},
	{command.RequestInfo.FirstWord(), command.RequestsInfo.Path},
	{command.MigrateUpInfo.FirstWord(), command.MigrateStatusInfo.Path},
	{command.DeployPromoteInfo.FirstWord(), command.DeployListInfo.Path},
}

// suggestListForMissingArg suggests the question that lists what a command can be about, for people who left that out. The question is about
// the database that they named, or about all databases.
func (c CommandSet) suggestListForMissingArg(path string, targets []ops.Target) []ops.Suggestion {
	if len(c.databases) == 1 {
		targets = c.databases
	}
	for _, entry := range targetListQuestions {
		if command.FindInfo(path).FirstWord() != entry.firstWord || c.indexOf(entry.question) < 0 {
			continue
		}
		call := ops.CommandCall{Path: entry.question}
		if entry.question != command.RequestsInfo.Path && len(targets) == 1 && targets[0].Database != "" {
			call = command.FindInfo(entry.question).Call(targets[0].Database)
		}
		return command.CallSuggestions(c.filterCompleteCalls([]ops.CommandCall{call})...)
	}
	return nil
}

// filterCompleteCalls returns the calls that lack no argument. Only those can become buttons.
func (c CommandSet) filterCompleteCalls(calls []ops.CommandCall) []ops.CommandCall {
	return slices.DeleteFunc(slices.Clone(calls), func(call ops.CommandCall) bool {
		_, err := c.bindCall(call)
		return err != nil
	})
}

// didYouMeanError refuses a line and offers calls that the person may have meant. The hint shows the first one.
func (c CommandSet) didYouMeanError(message string, calls ...ops.CommandCall) error {
	hint := "Did you mean /db " + command.FormatCall(calls[0])
	if calls[0].Reason != "" {
		hint += " -- " + calls[0].Reason
	}
	return &ops.Error{Message: message, Hint: hint + "?", Suggestions: command.CallSuggestions(c.filterCompleteCalls(calls)...)}
}

// unknownNameError says that no database or application has this name, and lists similar and available names.
func (c CommandSet) unknownNameError(about command.CommandInfo, v command.Values, arg command.Arg, typed string) error {
	kind, names := c.listConfiguredNames(arg)
	if len(names) == 0 {
		return c.missingNameError(about, v, arg)
	}
	err := &ops.Error{Message: fmt.Sprintf("There is no %s called “%s”.", kind, typed), Hint: availableNamesText(kind, names)}
	similar := answer.SimilarNames(typed, names)
	if len(similar) > 0 {
		err.Hint = fmt.Sprintf("Did you mean %s? %s", strings.Join(similar, ", or "), err.Hint)
	}
	err.Suggestions = command.CallSuggestions(c.filterCompleteCalls(c.callsForNames(about, v, arg, similar))...)
	return err
}
