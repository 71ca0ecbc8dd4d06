package rehearse

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/apply"
)

// An error on real rows can have a value anywhere: without quotation marks, in a hint, as the name of an object, or as its code.
// So dbbot keeps only the beginning of the message, as far as it consists of known words.
// A few messages with brackets and operators stay whole, if all their names are known.

// errorWords are those of PostgreSQL's usual messages about rows.
var errorWords = strings.Fields(`a affect allow alter ambiguous an argument array as assertion be because bigint boolean by byte
	call cannot canceling cast character check column command conflict conflicting constraint contains convert could create date
	deconstruct default delete denied depth division do does domain double due duplicate elements encoding enum events exceeded
	exclusion exist expression extract failed field for foreign format found from function get has in index input insert integer
	interval invalid is it json jsonb key length limit literal lock long malformed maximum merge more must negative new nextval no
	non not null numeric object of on one operator or out overflow partition path payload pending permission policy precision query
	range reached record regular relation returned row rows scalar second security sequence set size smallint some stack statement string
	subquery substring syntax table than that the time timeout timestamp to too trigger type unique update updated used uuid value
	values varying violate violated violates with would zero zone`)

// messageToken matches a quoted text, a word, or any other sign that does not join words.
var messageToken = lazyregexp.New(`"[^"\pC]*"|\w+|[^ /-]`)

// removeValues returns a failure on real rows as people may see it.
func (r *rowTrial) removeValues(f Failure) *Failure {
	knownSQL := fmt.Sprint(joinFiles(r.steps), "\n", string(r.db.job.dump), r.onSchema.Schema.Changes)
	message, code := redactRowError(f.serverError, knownSQL)
	return &Failure{Step: f.Step, Statement: f.Statement, Line: f.Line, Message: message, Code: code, DependsOnRows: true, IsOnLiveRows: true}
}

// redactRowError keeps the names of objects and the formats of RAISE that occur in knownSQL.
func redactRowError(e *pgconn.PgError, knownSQL string) (message, code string) {
	if e.Routine == "exec_stmt_raise" || e.Code == pgerrcode.AssertFailure || pgerrcode.Name(e.Code) == "" {
		message, _ = apply.RedactServerError(&pgconn.PgError{Code: pgerrcode.RaiseException, Message: e.Message}, knownSQL)
		return message, pgerrcode.RaiseException
	}

	if _, isShortage := findRequiredBytes(e); isShortage || namesOnlyKnownObjects(e, knownSQL) {
		return e.Message, e.Code
	}

	hasNames := !pgerrcode.IsDataException(e.Code)
	rest := e.Message
	for _, token := range messageToken.FindAllString(e.Message, -1) {
		isName := hasNames && len(token) > 1 && containsName(knownSQL, strings.Trim(token, `"`))
		if !isName && !slices.Contains(errorWords, strings.ToLower(token)) {
			return strings.TrimSpace(strings.TrimSuffix(e.Message, rest) + " ***"), e.Code
		}
		_, rest, _ = strings.Cut(rest, token)
	}
	return e.Message, e.Code
}

// typePattern matches a type in a message, for example "timestamp with time zone" or "public.mood[]".
const typePattern = `(?:\w+\.)?(?:\w+(?: \w+)*|"\w+")(?:\[\])?`

// argumentsPattern matches the arguments of a call in a message. They may have names.
const argumentsPattern = `(?:(?:\w+ => )?` + typePattern + `(?:, (?:\w+ => )?` + typePattern + `)*)?`

var (
	missingFunction = lazyregexp.New(
		`^(?:function|procedure) ([\w.]+)\((` + argumentsPattern + `)\) (?:does not exist|is not unique)$`)
	missingOperator = lazyregexp.New(
		`^operator (?:does not exist|is not unique): (` + typePattern + `) ([^\w\s]+) (` + typePattern + `)$`)
	missingColumn = lazyregexp.New(`^column (\w+\.\w+) does not exist$`)
	wordPattern   = lazyregexp.New(`\w+`)
)

// typeWords are those of PostgreSQL's usual types that errorWords lacks.
var typeWords = strings.Fields("bit bytea inet name oid real text tsquery tsvector unknown without")

// namesOnlyKnownObjects reports whether the whole message is about a missing function, operator or column that knownSQL
// names. PostgreSQL has then written all its signs, and the types of the arguments.
func namesOnlyKnownObjects(e *pgconn.PgError, knownSQL string) bool {
	if !pgerrcode.IsSyntaxErrororAccessRuleViolation(e.Code) {
		return false
	}

	var name, types string
	if found := missingFunction.FindStringSubmatch(e.Message); found != nil {
		name, types = found[1], found[2]
	} else if found := missingOperator.FindStringSubmatch(e.Message); found != nil {
		name, types = found[2], found[1]+" "+found[3]
	} else if found := missingColumn.FindStringSubmatch(e.Message); found != nil {
		name = found[1]
	}

	isUnknown := func(word string) bool {
		return !slices.Contains(errorWords, word) && !slices.Contains(typeWords, word) && !containsName(knownSQL, word)
	}
	isKnownName := containsName(strings.ReplaceAll(knownSQL, `"`, ""), name) // these messages omit quotation marks
	return isKnownName && !slices.ContainsFunc(wordPattern.FindAllString(types, -1), isUnknown)
}

// containsName ignores a text in single quotation marks, which is a value.
func containsName(sql, name string) bool {
	isFound, _ := regexp.MatchString(`(?i)[\s".(]`+regexp.QuoteMeta(name)+`[^\w']`, sql) // a name that is no UTF-8 is unknown
	return name != "" && isFound
}

// DescribeWithoutValues returns an error of a database with real rows for the log.
func DescribeWithoutValues(err error) string {
	if serverError, isOfServer := errors.AsType[*pgconn.PgError](err); isOfServer {
		message, code := redactRowError(serverError, "")
		return message + " (" + code + ")"
	}
	return ops.Redact(errorWithCause(err))
}
