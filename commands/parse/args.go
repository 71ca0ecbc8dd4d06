package parse

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// parseArgs assigns the words after a command's name to the command's arguments, in any order. It returns an error for a word that
// belongs to no argument, unless the word has no meaning for the command.
func (c CommandSet) parseArgs(about command.CommandInfo, rest []Word) (command.Values, error) {
	v, left := c.assignWords(about, rest)
	var otherDatabases []Word
	for i, w := range left {
		text := strings.ToLower(w.Text)
		beginsReason := about.Risk != ops.RiskRead && !w.Quoted && slices.Contains(reasonWords, text)
		isPreposition := text == "to" && about.HasArg(command.ToArg) || text == "from" && about.HasArg(command.FromArg)
		switch target, isDatabase := c.findDatabase(w); {
		case beginsReason:
			if err := c.completeArgs(about, &v); err != nil {
				return command.Values{}, err
			}
			call := ops.CommandCall{Path: about.Path, Args: v.Args, Reason: FormatTypedWords(left[i:])}
			return command.Values{}, c.didYouMeanError("Put the reason after two dashes.", call)
		case isPreposition && !w.Quoted:
			return command.Values{}, &ops.Error{
				Message: fmt.Sprintf("“%s” needs a value.", w.Text),
				Hint:    "Usage: /db " + about.Usage(),
			}
		case canSkipWord(about, w):
		case !isDatabase && len(c.databasesInEnvironment(w)) > 0:
			if err := c.checkEnvironmentWord(about, v, w); err != nil {
				return command.Values{}, err
			}
		case isDatabase && about.TakesDatabase() && !slices.Contains(v.Targets, target):
			otherDatabases = append(otherDatabases, w)
		case !isDatabase && !appendWordToTableName(&v, about, w):
			return command.Values{}, unexpectedWord{c.unexpectedWordError(about, v, w), about.Path}
		}
	}
	app, _ := c.findApp(Word{Text: v.Word(command.RequiredAppArg.Name)})
	isAppElsewhere := app.Name != "" && len(v.Targets) == 1 && app.Target != v.Targets[0]
	if isAppElsewhere || len(otherDatabases) > 0 {
		return command.Values{}, c.severalNamesError(about, v, otherDatabases)
	}
	return v, c.completeArgs(about, &v)
}

// checkEnvironmentWord accepts the name of an environment if the command names its database or app as well: "rollback production".
// If an environment is all that a change names, the error asks for the database.
func (c CommandSet) checkEnvironmentWord(about command.CommandInfo, v command.Values, w Word) error {
	databases := c.databasesInEnvironment(w)
	appName := v.Word(command.RequiredAppArg.Name)
	hasApp := slices.ContainsFunc(c.apps, func(a command.App) bool {
		return slices.Contains(databases, a.Target) && (appName == "" || appName == a.Name)
	})
	switch {
	case len(v.Targets) == 1 && slices.Contains(databases, v.Targets[0]), about.HasArg(command.AppArg) && hasApp:
		return nil
	case about.HasArg(command.AppArg) || len(v.Targets) > 0 || !about.TakesDatabase():
		return unexpectedWord{c.unexpectedWordError(about, v, w), about.Path}
	}
	names := DatabaseNames(databases)
	return c.didYouMeanError("Databases in "+databases[0].Environment+": "+joinAvailableNames(names, "and")+".",
		c.callsForNames(about, v, command.RequiredDatabaseArg, names)...)
}

// assignWords gives each word to the first argument that accepts it. It returns the remaining words.
func (c CommandSet) assignWords(about command.CommandInfo, rest []Word) (v command.Values, left []Word) {
	v.Args = ops.Args{}
	rest = c.joinTimeWords(about, c.expandEnvironmentToDatabases(about, rest))
	for _, arg := range about.Args {
		if arg.Kind == command.ToArg || arg.Kind == command.FromArg {
			rest = c.assignAfterPreposition(&v, arg, rest)
		}
	}
	left = ops.Filter(rest, func(w Word) bool {
		return !slices.ContainsFunc(about.Args, func(arg command.Arg) bool { return tryAssignWord(&v, c, about, arg, w) })
	})
	return v, left
}

// assignAfterPreposition assigns the word after "to" or "from" to its argument, and removes both words. Words like "branch" may
// stand in between.
func (c CommandSet) assignAfterPreposition(v *command.Values, arg command.Arg, rest []Word) []Word {
	preposition := slices.IndexFunc(rest, func(w Word) bool { return !w.Quoted && strings.EqualFold(w.Text, string(arg.Kind)) })
	if pattern := valuesWithoutPreposition[arg]; preposition < 0 && pattern != nil {
		i := slices.IndexFunc(rest, func(w Word) bool { return !w.Quoted && pattern.MatchString(w.Text) })
		if i >= 0 {
			preposition, rest = i, slices.Insert(slices.Clone(rest), i, Word{Text: string(arg.Kind)})
		}
	}
	if preposition < 0 {
		return rest
	}
	value := -1
	for i := preposition + 1; i < len(rest) && (value < 0 || isObjectKind(rest[value])); i++ {
		_, isDatabase := c.findDatabase(rest[i])
		isEnvironment := arg.Kind == command.ToArg && len(c.databasesInEnvironment(rest[i])) > 0
		if !isDatabase && !isEnvironment && !isSmallTalk(rest[i]) {
			value = i
		}
	}
	if value >= 0 {
		v.Args[arg.Name] = rest[value].Text
		between := slices.DeleteFunc(slices.Delete(slices.Clone(rest), value, value+1)[preposition+1:], isObjectKind)
		return slices.Concat(rest[:preposition], between)
	}
	if preposition+1 < len(rest) && len(c.databasesInEnvironment(rest[preposition+1])) > 0 { // "promote to production"
		return slices.Delete(slices.Clone(rest), preposition, preposition+1)
	}
	return rest
}

func tryAssignWord(v *command.Values, c CommandSet, about command.CommandInfo, arg command.Arg, w Word) bool {
	before, isSet := v.Args[arg.Name]
	var value any
	switch arg.Kind {
	case command.DatabaseArg, command.DatabasesArg:
		target, isDatabase := c.findDatabase(w)
		switch {
		case !isDatabase && !isSet && arg.Kind == command.DatabasesArg && strings.EqualFold(w.Text, "all") && !w.Quoted:
			return true
		case !isDatabase, isSet && (arg.Kind == command.DatabaseArg || isSmallTalk(w)):
			return false
		case !slices.Contains(v.Targets, target):
			v.Targets = append(v.Targets, target)
		}
		value = target.Database
		if len(v.Targets) > 1 {
			value = DatabaseNames(v.Targets)
		}
	case command.HoursArg, command.MinutesArg: // "between 3 and 4am" has two values; the longer one covers all that was meant
		if arg == command.AgoArg {
			return assignAgo(v, w)
		}
		read := parseMinutes
		if arg.Kind == command.HoursArg {
			read = parseHours
		}
		n, ok := read(w.Text)
		if !ok {
			return false
		}
		earlier, _ := before.(int)
		value = max(n, earlier)
	case command.CommandArg:
		if isSmallTalk(w) && !command.IsPathWord(strings.ToLower(w.Text)) {
			return false
		}
		value = strings.ToLower(strings.TrimSpace(v.Word(arg.Name) + " " + w.visibleText()))
	case command.TablesArg:
		_, isDatabase := c.findDatabase(w)
		if isDatabase && len(v.Targets) == 0 || !w.Quoted && slices.Contains(reasonWords, strings.ToLower(w.Text)) {
			return false
		}
		names, _ := before.([]string)
		value = append(names, parseTableNames(about, w)...)
	case command.AddressArg:
		if !isSet && !serverAddress.MatchString(w.Text) {
			return false
		}
		value = strings.TrimSpace(v.Word(arg.Name) + " " + w.Text)
	default:
		value = c.parseSingleWordArg(about, arg, w, *v)
		if isSet || value == nil {
			return false
		}
	}
	v.Args[arg.Name] = value
	return true
}

// parseSingleWordArg returns the value of an argument that takes one word, or nil if the argument does not accept this word.
func (c CommandSet) parseSingleWordArg(about command.CommandInfo, arg command.Arg, w Word, v command.Values) any {
	switch arg.Kind {
	case command.AppArg:
		if app, ok := c.findApp(w); ok {
			return app.Name
		}
	case command.NamedArg:
		if value, ok := strings.CutPrefix(w.Text, arg.Name+"="); ok {
			return value
		}
	case command.NumberArg:
		if n, ok := parseNumberArg(arg, w.Text); ok {
			return n
		}
	case command.FlagArg:
		if strings.EqualFold(w.Text, arg.Name) {
			return arg.Name
		}
	case command.PeriodArg:
		if IsPeriod(w.Text) {
			return strings.ToLower(w.Text)
		}
	case command.PointInTimeArg, command.WordArg:
		_, isDatabase := c.findDatabase(w)
		namesTarget := isDatabase && len(v.Targets) == 0 && about.TakesDatabase()
		namesPeriod := about.HasArg(command.PeriodArg) && IsPeriod(w.Text)
		namesOtherArg := slices.ContainsFunc(about.Args, func(other command.Arg) bool {
			return other.Kind == command.NamedArg && strings.HasPrefix(w.Text, other.Name+"=")
		})
		if namesTarget || namesPeriod || namesOtherArg || ignoresWord(about, w) {
			return nil
		}
		choiceArg := about.FindChoiceArg(w.Text)
		if choiceArg != "" && choiceArg != arg.Name {
			return nil
		}
		if arg.Kind == command.PointInTimeArg {
			return resolveDuration(w.Text, time.Now())
		}
		return w.Text
	}
	return nil
}

// reasonWords are the words with which people begin a reason.
var reasonWords = strings.Fields("after as because before")

// objectKindWords are the words that people put before a name: "from branch gifts", "to version 5".
var objectKindWords = strings.Fields("branch commit deployment merge migration mr pr pull release request tag version")

func isObjectKind(w Word) bool {
	return !w.Quoted && slices.Contains(objectKindWords, strings.ToLower(w.Text))
}

// valuesWithoutPreposition matches the values that people type without "from" or "to": "plan orders #12", "rollback 1f0c3ab".
var valuesWithoutPreposition = map[command.Arg]*lazyregexp.Regexp{
	command.UnmergedChangeArg: lazyregexp.New(`(?i)^(?:[#!]\d+|https?://.+|[pm]r-?\d*|branch|commit|pull)$`),
	command.DeploymentArg:     lazyregexp.New(`(?i)^(?:commit|previous|latest|https?://.+|dpl_\w+|.+\.vercel\.app|[0-9a-f]{7,40})$`),
}

// canSkipWord returns true if the command means the same without a word that no argument accepted, for example "query" in "query
// 4242".
func canSkipWord(a command.CommandInfo, w Word) bool {
	if w.Quoted {
		return false
	}
	if ignoresWord(a, w) {
		return true
	}
	text := strings.ToLower(w.Text)
	isTimeWord := slices.Contains(command.WordsBeforeTime, text)
	isSubject := !a.HasArg(command.AppArg) && slices.Contains(command.ComplaintSubjects, text)
	if a.Risk == ops.RiskRead && (isTimeWord || isSubject) {
		return true
	}
	return text == "run" || (takesSession(a) && slices.Contains(sessionWords, text))
}

// appendWordToTableName appends a word to the name of a table, because phones dictate "order items" for order_items.
func appendWordToTableName(v *command.Values, about command.CommandInfo, w Word) bool {
	table := v.Word(command.TableArg)
	if about.Risk != ops.RiskRead || table == "" || w.Quoted {
		return false
	}
	v.Args[command.TableArg] = table + "_" + w.Text
	return true
}

// expandEnvironmentToDatabases replaces the name of an environment in a question by the environment's databases: "status production". If the
// question names some of these databases too, only those remain. A change must name its database itself.
func (c CommandSet) expandEnvironmentToDatabases(about command.CommandInfo, rest []Word) []Word {
	if about.Risk != ops.RiskRead || !about.TakesDatabase() {
		return rest
	}
	var named []ops.Target
	for _, w := range rest {
		if target, ok := c.findDatabase(w); ok {
			named = append(named, target)
		}
	}
	for i, w := range rest {
		databases := ops.Filter(c.databasesInEnvironment(w), func(t ops.Target) bool { return len(named) == 0 || slices.Contains(named, t) })
		if len(databases) > 0 {
			words := ops.Map(databases, func(t ops.Target) Word { return Word{Text: t.Database, Quoted: true} })
			return slices.Concat(rest[:i], words, rest[i+1:])
		}
	}
	return rest
}

// withReason adds the reason to a call. It removes passwords, because the reason is stored and shown to many people.
func withReason(c command.BoundCall, reason string) (command.BoundCall, error) {
	if n := utf8.RuneCountInString(reason); n > MaxReasonRunes {
		return command.BoundCall{}, &ops.Error{
			Message: fmt.Sprintf("The reason has %d characters. The limit is %d.", n, MaxReasonRunes),
			Hint:    "Write one short sentence. Put the details into the thread of the card.",
		}
	}
	c.Call.Reason = ops.Printable(ops.Redact(reason), MaxReasonRunes)
	return c, nil
}

// addReasonToSuggestions lets the buttons of a refusal, which may be nil, request their change with the typed reason.
func addReasonToSuggestions(err error, reason string) error {
	refusal, isRefusal := errors.AsType[*ops.Error](err)
	if !isRefusal {
		return err
	}

	for i, suggestion := range refusal.Suggestions {
		if command.FindInfo(suggestion.Call.Path).Risk == ops.RiskRead {
			continue
		}
		bound, tooLong := withReason(command.BoundCall{Call: suggestion.Call}, reason)
		if tooLong != nil {
			return tooLong
		}
		refusal.Suggestions[i].Call = bound.Call
	}
	return err
}

// severalNamesError refuses a line that names several databases for a command that takes one. It offers the command for each of them.
func (c CommandSet) severalNamesError(about command.CommandInfo, v command.Values, others []Word) error {
	kind := "database"
	var named []Word
	if app := v.Word(command.RequiredAppArg.Name); app != "" {
		kind, named = "application", []Word{{Text: app, Quoted: true}}
	}
	named = append(named, ops.Map(v.Targets, func(t ops.Target) Word { return Word{Text: t.Database, Quoted: true} })...)
	var calls []ops.CommandCall
	for _, w := range append(named, others...) {
		values := command.Values{Args: maps.Clone(v.Args)}
		delete(values.Args, command.RequiredAppArg.Name)
		delete(values.Args, command.RequiredDatabaseArg.Name)
		assign := func(arg command.Arg) bool { return tryAssignWord(&values, c, about, arg, w) }
		if len(calls) < command.MaxSuggestionButtons && slices.ContainsFunc(about.Args, assign) {
			calls = append(calls, ops.CommandCall{Path: about.Path, Args: values.Args})
		}
	}
	return &ops.Error{
		Message:     fmt.Sprintf("“%s” takes one %s at a time.", about.Path, kind),
		Hint:        "Type one command for each: /db " + strings.Join(ops.Map(calls, about.FormatCall), ", then /db ") + ".",
		Suggestions: command.CallSuggestions(c.filterCompleteCalls(calls)...),
	}
}

func (c CommandSet) unexpectedWordError(about command.CommandInfo, v command.Values, w Word) error {
	typed := FormatTypedWords([]Word{w})
	usage := "Usage: /db " + about.Usage()
	if about.Risk != ops.RiskRead {
		usage = "Put a reason after two dashes and a space. Usage: /db " + about.Usage()
	}
	if about.Risk != ops.RiskRead && !w.Quoted && strings.HasPrefix(w.Text, "--") {
		return &ops.Error{Message: fmt.Sprintf("“%s” has no option “%s”.", about.Path, typed), Hint: usage}
	}
	hasDigits := strings.ContainsAny(typed, "0123456789")
	takesName := func(arg command.Arg) bool { return arg.Kind == command.DatabaseArg || arg.Kind == command.AppArg }
	for _, arg := range about.Args {
		_, isAssigned := v.Args[arg.Name]
		spelledNumber := slices.Index(numberWords, strings.ToLower(typed)) + 1
		isWrongNumber := arg.Kind == command.NumberArg && (hasDigits || !arg.Optional || about.Risk == ops.RiskRead)
		switch {
		case isAssigned:
		case arg == command.AgoArg && len(answer.SimilarNames(typed, c.databaseNames())) == 0:
			return unknownMomentError(typed)
		case arg == command.AgoArg:
		case hasDigits && about.TakesDuration() && takesName(arg): // the word is rather a time
		case arg.Kind == command.NumberArg && spelledNumber > 0:
			v.Args[arg.Name] = spelledNumber
			return c.didYouMeanError(fmt.Sprintf("Type “%s” as a number.", typed), ops.CommandCall{Path: about.Path, Args: v.Args})
		case takesName(arg) || arg.Kind == command.DatabasesArg:
			return c.unknownNameError(about, v, arg, typed)
		case arg.Kind == command.HoursArg || arg.Kind == command.MinutesArg:
			return &ops.Error{
				Message: fmt.Sprintf("dbbot does not understand the time “%s”.", typed),
				Hint:    "Use 30m for minutes, 24h for hours, 7d for days or 2w for weeks.",
			}
		case isWrongNumber && len(answer.SimilarNames(typed, c.databaseNames())) == 0:
			return &ops.Error{
				Message:     fmt.Sprintf("The %s must be a whole number, not “%s”.", arg.Name, typed),
				Hint:        usage,
				Suggestions: c.suggestListForMissingArg(about.Path, v.Targets),
			}
		}
	}
	return &ops.Error{
		Message:     fmt.Sprintf("“%s” does not accept “%s”.", about.Path, typed),
		Hint:        usage,
		Suggestions: c.suggestListForMissingArg(about.Path, v.Targets),
	}
}
