package parse

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

const (
	fewWords   = `(?:\S+ ){0,4}`
	otherWords = `(?:\S+ )*`

	accessNoun = `(?:\S+-)?(?:access|permissions?|privileges|rights)\b`
	roleNoun   = `(?:admins?|approvers?|leads?|readers?|reviewers?)\b`
	personNoun = `(?:colleague|contractor|developer|engineer|guest|hire|intern|member|person|teammate)s?\b`
	actionVerb = `(?:access|approve|change|delete|deploy|do|drop|edit|export|migrate|modify|query|read|request|` +
		`restore|review|run|see|sign|touch|use|view|write)\b`

	auditors  = `(?:auditors?|compliance|soc ?2)\b`
	auditNoun = `(?:(?:approvals|audit)\b|` + auditors + `)`
	fileWord  = `(?:copy|csv|download|dump|evidence|excel|export|files?|jsonl?|send|spreadsheet)\b`
)

// notPeopleWords are in sentences about the application, about PostgreSQL's own roles, or about a table of that name.
var notPeopleWords = slices.Concat(troubleWords, strings.Fields(
	"cannot cant column columns denied exclusive fail failed failing fails index indexes lock locks lost role roles "+
		"size slow token tokens"))

// notAuditWords are in sentences about the application's own audit table.
var notAuditWords = slices.Concat(notPeopleWords, strings.Fields("big restore rows table tables"))

// peopleSentences ask who has done something, who may do it, or how to change that. The first match counts.
var peopleSentences = []wholeSentence{
	{
		pattern: lazyregexp.New(`^` + fewWords + `(?:` + fileWord + ` ` + otherWords + auditNoun + `|` +
			auditNoun + ` ` + otherWords + fileWord + `|` + auditors + ` (?:ask|need|want))`),
		path:  command.AuditInfo.Path,
		flag:  command.ExportWord,
		lacks: append([]string{"verify"}, notAuditWords...),
	},
	{
		pattern: lazyregexp.New(whoStart + `(?:accessed|downloaded|exported|looked at|queried|read|viewed)\b|` +
			politeStart + `what (?:did|has) <@`),
		path: command.AuditInfo.Path,
	},
	{
		pattern: lazyregexp.New(politeStart + `(?:(?:what|which) ` + fewWords + `)?(?:do )?(?:i|my) (?:have |got )?` +
			`(?:\S+ )?` + accessNoun + `|^what ` + accessNoun + ` do i have|^what (?:can|may) i do`),
		path:  command.WhoamiInfo.Path,
		lacks: slices.Concat(notPeopleWords, []string{"get", "need", "request", "want"}),
	},
	{
		pattern: lazyregexp.New(`^` + fewWords + `(?:add|ask|change|get|give|grant|needs?|remove|request|restrict|` +
			`revoke|take|wants?) ` + fewWords + accessNoun),
		path:  command.WhoamiInfo.Path,
		flag:  command.ManageWord,
		lacks: append([]string{"has", "have"}, notPeopleWords...),
	},
	{
		pattern: lazyregexp.New(`^` + fewWords + `(?:(?:add|become|change|invite|make|remove|replace) ` + fewWords +
			`(?:` + roleNoun + `|` + personNoun + `)|(?:allow|let) \S+ (?:to )?(?:approve|query|read|request)\b|` +
			`(?:should|must|needs? to) be (?:able|allowed) to ` + actionVerb + `|` +
			`(?:on|off)board|(?:joined|joins|leaves|leaving|left) (?:the|our) (?:company|team)\b)`),
		path:  command.WhoamiInfo.Path,
		flag:  command.ManageWord,
		lacks: slices.Concat(notAuditWords, lossWords),
	},
	{
		pattern: lazyregexp.New(politeStart + `(?:(?:know|see) )?(?:(?:whos?|which \S+) (?:\S+ )?` +
			`(?:(?:can|may|(?:is |are )?(?:able|allowed) to) (?:\S+ )?` + actionVerb + `|approves\b)|` +
			`(?:does|has|list|what|which|who|whos) ` + fewWords + accessNoun + `|` +
			`(?:is \S+ an?|list|who are|who is|whos) (?:(?:all|an?|our|the) )*` + roleNoun + `|` +
			`(?:the )?(?:access|approvers)$)`),
		path:  command.WhoamiInfo.Path,
		flag:  command.TeamWord,
		lacks: append([]string{"my"}, notPeopleWords...),
	},
	{
		pattern: lazyregexp.New(`^(?:(?:can|may) \S+ (?:still )?|is \S+ allowed to )(?:access|approve|query|read)\b|` +
			`^(?:can|may|what can) (?:an? )?` + personNoun + `|^(?:are|is) ` + otherWords + `for ` + personNoun),
		path:  command.WhoamiInfo.Path,
		flag:  command.TeamWord,
		lacks: strings.Fields("app customers dbbot my that the this users you"),
	},
}
