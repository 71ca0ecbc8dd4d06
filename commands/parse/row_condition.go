package parse

import (
	"strings"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// textOutsideQuotesPattern matches the beginning of a line that does not end inside an argument in quotes.
const textOutsideQuotesPattern = `(?is)^((?:[^"]|"[^"]*")*?\s)`

var (
	restoreRowsPattern  = lazyregexp.New("(?i)^(?:\\s*<@[^>]*>)?[\\s*~`]*(?:/db\\s+)?restore\\s+rows\\s")
	rowConditionPattern = lazyregexp.New(textOutsideQuotesPattern + `where(?:\s*=\s*|\s+)(.*)$`)
	assignmentsPattern  = lazyregexp.New(textOutsideQuotesPattern + `set(?:\s*=\s*|\s+)(.*=.*)$`)

	// columnListPattern matches a list of columns, which people may type with spaces.
	columnListPattern = lazyregexp.New(textOutsideQuotesPattern + `columns?\s*=\s*([^\s,]+(?:\s*,\s*[^\s,]+)*)(.*)$`)

	// reasonStartPattern matches the dashes before a reason. One hyphen is a minus.
	reasonStartPattern = lazyregexp.New(`\s+--(?:\s+|$)|\s*[—–]\s*`)
)

// quoteRowSelection makes one argument each of the columns, the assignments and the condition of "restore rows". The
// condition is the rest of the line, up to the reason. Other lines stay as they are.
func quoteRowSelection(line string) string {
	if !restoreRowsPattern.MatchString(line) {
		return line
	}

	head, condition, reason := straightenOutsideStrings(line), "", ""
	if dash := reasonStartPattern.FindStringIndex(maskStringsAndNames(head)); dash != nil {
		head, reason = head[:dash[0]], " -- "+head[dash[1]:]
	}
	if parts := rowConditionPattern.FindStringSubmatch(head); parts != nil {
		head, condition = parts[1], command.QuoteText(command.ConditionArg+"="+unwrapCondition(parts[2]))
	}

	if parts := assignmentsPattern.FindStringSubmatch(head); parts != nil {
		assignments := command.QuoteText(command.AssignmentsArg + "=" + unwrapCondition(parts[2]))
		head, condition = parts[1], assignments+" "+condition
	}

	if list := columnListPattern.FindStringSubmatch(head); list != nil {
		names := strings.NewReplacer(`"`, "", " ", "").Replace(list[2])
		head = list[1] + command.QuoteText(command.ColumnsArg+"="+names) + list[3]
	}
	return head + condition + reason
}

// unwrapCondition removes quotes around a whole condition, but not those of a column such as "isActive".
func unwrapCondition(typed string) string {
	condition := strings.Trim(slackEntityReplacer.Replace(typed), statementEnds)
	inner := strings.TrimSuffix(strings.TrimPrefix(condition, `"`), `"`)
	isWrapped := len(inner) == len(condition)-2 && !strings.Contains(inner, `"`) && strings.ContainsAny(inner, " =<>")
	if isWrapped {
		return inner
	}
	return condition
}
