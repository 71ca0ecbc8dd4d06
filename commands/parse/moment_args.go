package parse

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// dbbot parses a line before it knows who has typed it. So a call keeps a day or a local time as it was typed, until
// the person's time zone is known.

const maxMomentWords = 7 // the 30th of December at 3 pm

// dateShape matches what people mean as a date, also if it is none.
var dateShape = lazyregexp.New(`(?i)^\d{1,4}(?:/\d{1,2}|[-/.]\d{1,2}[-/.]\d{1,4})(?:t[\d:]+z?)?$`)

func isMomentArg(arg command.Arg) bool {
	return arg == command.AgoArg || arg.Kind == command.PointInTimeArg
}

func takesMoment(about command.CommandInfo) bool { return slices.ContainsFunc(about.Args, isMomentArg) }

func isMoment(text string) bool { return len(ReadMoment(text, time.Now())) > 0 }

// joinMomentWords makes one word of a moment with several: "yesterday at 3pm".
func (c CommandSet) joinMomentWords(words []Word) (joined []Word) {
	for len(words) > 0 {
		count := c.countMomentWords(words)
		next := words[0]
		if count > 1 {
			next.Text = strings.Join(ops.Map(words[:count], func(w Word) string { return w.Text }), " ")
		}
		if count == 2 && isoDate.MatchString(words[0].Text) && isoTime.MatchString(words[1].Text) {
			next.Text = words[0].Text + "T" + words[1].Text
		}
		joined, words = append(joined, next), words[max(count, 1):]
	}
	return joined
}

// countMomentWords returns the highest number of first words that name a moment together.
func (c CommandSet) countMomentWords(words []Word) (count int) {
	var texts []string
	for _, w := range words[:min(len(words), maxMomentWords)] {
		_, isDatabase := c.findDatabase(w)
		isFiller := len(splitMomentWords(w.Text)) == 0
		if w.Quoted || isDatabase || isFiller && len(texts) == 0 {
			break
		}

		texts = append(texts, w.Text)
		if !isFiller && (isMoment(strings.Join(texts, " ")) || isMoment(strings.Join(texts, "T"))) {
			count = len(texts)
		}
	}
	return count
}

// assignAgo takes a duration as minutes, and a moment as its words. Of two values it keeps the earlier one.
func assignAgo(v *command.Values, w Word) bool {
	var value any = w.Text
	if minutes, isDuration := parseDurationIn(w.Text, time.Minute); isDuration && !wholeNumber.MatchString(w.Text) {
		value = minutes
	} else if !isMoment(w.Text) && !dateShape.MatchString(w.Text) {
		return false
	}

	other, isSet := v.Args[command.AgoArg.Name]
	if !isSet || estimateAgo(value).Before(estimateAgo(other)) {
		v.Args[command.AgoArg.Name] = value
	}
	return true
}

// estimateAgo returns the zero time for a text that is no moment, so that it is kept and refused.
func estimateAgo(value any) time.Time {
	text, _ := value.(string)
	if minutes, isNumber := value.(int); isNumber {
		return time.Now().Add(-time.Duration(minutes) * time.Minute)
	}
	if moments := ReadMoment(text, time.Now()); len(moments) > 0 {
		return moments[0].End
	}
	return time.Time{}
}

// resolveDuration converts 2h to a time, because an approved request must keep its moment. It returns other words as
// they are.
func resolveDuration(word string, now time.Time) string {
	if age, ok := ops.ParseDuration(word); ok && age >= time.Minute {
		return now.Add(-age).UTC().Format(command.PointTimeFormat)
	}
	return word
}

// bindCall binds a call. If it has a moment that depends on a time zone, a question takes that of its asker, and a
// change gets InTimeZone.
func (c CommandSet) bindCall(call ops.CommandCall) (command.BoundCall, error) {
	arg, hasMoment := findLocalMomentArg(call)
	if !hasMoment {
		return c.bindFixedCall(call)
	}
	if err := c.checkMoment(call, arg); err != nil {
		return command.BoundCall{}, err
	}

	bindInZone := func(person ops.Person) (command.BoundCall, error) {
		moment := ReadMoment(call.Args[arg.Name].(string), time.Now().In(FindTimeZone(person)))[0]
		return c.bindFixedCall(replaceArg(call, arg, formatMoment(moment.End)))
	}
	bound, err := bindInZone(ops.Person{})
	if err != nil {
		return bound, err
	}

	bound.Call = replaceArg(bound.Call, arg, call.Args[arg.Name])
	if bound.Change != nil {
		bound.InTimeZone = bindInZone
		return bound, nil
	}
	bound.Answer = func(ctx context.Context, asker command.Asker, targets []ops.Target) (answer.View, error) {
		local, err := bindInZone(asker.Person)
		if err != nil {
			return answer.View{}, err
		}
		return local.Answer(ctx, asker, targets)
	}
	return bound, nil
}

// FindTimeZone returns UTC if the person's time zone is unknown.
func FindTimeZone(person ops.Person) *time.Location {
	zone, err := time.LoadLocation(person.TimeZone)
	if err != nil {
		return time.UTC
	}
	return zone
}

// findLocalMomentArg leaves a name to the command, and also a mere clock time, for which the command asks the day.
func findLocalMomentArg(call ops.CommandCall) (_ command.Arg, isFound bool) {
	arg, _ := ops.Find(command.FindInfo(call.Path).Args, isMomentArg)
	text, isText := call.Args[arg.Name].(string)
	if !isText || arg == command.AgoArg {
		return arg, isText
	}

	_, isAbsolute := ParseAbsoluteTime(text)
	hasZone := isAbsolute && strings.ContainsAny(text[len(time.DateOnly):], "zZ+-")
	_, isClock := ParseRecentClockTime(text, time.Now())
	return arg, isMoment(text) && !hasZone && !isClock
}

// checkMoment refuses a text that is no moment, and asks which of two dates the person means.
func (c CommandSet) checkMoment(call ops.CommandCall, arg command.Arg) error {
	text, _ := call.Args[arg.Name].(string)
	moments := ReadMoment(text, time.Now().UTC())
	switch len(moments) {
	case 0:
		return unknownMomentError(text)
	case 1:
		return nil
	}

	refusal := &ops.Error{
		Message: "Which day do you mean by “" + answer.ShortName(text) + "”?",
		Hint:    "Choose one, or type the date as year-month-day.",
	}
	for _, moment := range moments {
		layout := "2006-01-02T15:04:05"
		if moment.End.After(moment.Start) {
			layout = time.DateOnly
		}
		if strings.HasSuffix(strings.ToLower(text), "utc") {
			layout += " UTC"
		}

		choice := replaceArg(call, arg, moment.Start.Format(layout))
		refusal.Suggestions = append(refusal.Suggestions,
			ops.Suggestion{Name: moment.Start.Format("2 January 2006"), Call: choice})
	}
	return refusal
}

func unknownMomentError(typed string) error {
	return &ops.Error{
		Message: "dbbot does not understand the time “" + answer.ShortName(typed) + "”.",
		Hint:    "Type when the data still existed: 2h, yesterday, monday 14:00 or 2026-12-20. Choose tables later.",
	}
}

func replaceArg(call ops.CommandCall, arg command.Arg, value any) ops.CommandCall {
	call.Args = maps.Clone(call.Args)
	call.Args[arg.Name] = value
	return call
}

func formatMoment(at time.Time) string {
	if at.Equal(at.Truncate(time.Minute)) {
		return at.UTC().Format(command.PointTimeFormat)
	}
	return at.UTC().Format(time.RFC3339Nano)
}

// timeUnitWords name a time, but none that dbbot reads.
var timeUnitWords = strings.Fields("day days week weeks weekend month months year tomorrow")

// checkWordsAfterRestore refuses a typed /db restore with a few unknown words, which may be meant as its time.
func (c CommandSet) checkWordsAfterRestore(m phraseMatch) error {
	isTyped := m.startIndex == 0 && m.text == command.BackupBeforeInfo.Path && m.typoCount == 0
	if !isTyped {
		return nil
	}

	v, unplaced := c.assignWords(m.CommandInfo, m.RemainingWords)
	unplaced = ops.Filter(c.correctDatabaseNames(unplaced), func(w Word) bool {
		return !isCommonWord(w) && !c.isName(w)
	})
	unread, hasUnread := ops.Find(unplaced, func(w Word) bool {
		return !c.isKnownWord(w) || slices.Contains(timeUnitWords, strings.ToLower(w.Text))
	})
	if !hasUnread || len(unplaced) > maxUnplacedWords {
		return nil
	}

	delete(v.Args, command.AgoArg.Name)
	latest := ops.Suggestion{Name: "Show the latest data", Call: ops.CommandCall{Path: m.Path, Args: v.Args}}
	return command.WithSuggestions(unknownMomentError(unread.visibleText()), []ops.Suggestion{latest})
}
