package lint

import (
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

func checkFileRefusal(s *judgedStatement) {
	f := Finding{Statement: wholeFile, Message: s.file.Script.RefusalReason}
	if s.file.Step.File().NeedsTool() {
		f.Level, f.Why = Warning, "dbbot has not checked the file. Your tool or your application must run it."
	}
	s.addRelevantFinding(f)
}

func checkFileParseError(s *judgedStatement) {
	if fault := s.file.Script.ParseError; fault != "" {
		s.addRelevantFinding(Finding{Statement: wholeFile, Message: "dbbot cannot parse the file: " + fault + "."})
	}
}

func checkFileEmpty(s *judgedStatement) {
	if p := s.file.Script; len(p.Statements) == 0 && p.ParseError == "" && p.RefusalReason == "" {
		s.addRelevantFinding(Finding{Statement: wholeFile, Message: "The file has no statement."})
	}
}

func checkHistoryTable(s *judgedStatement) {
	for _, l := range s.locks {
		schemaName, name := schema.SplitKey(l.Relation)
		if toolhistory.IsHistory(schemaName, name, s.schema.History) {
			f := Finding{Table: l.Relation}
			s.addRelevantFinding(f.withMessage("%s changes %s, the migration history.", s.Tag, schema.DisplayName(l.Relation)))
			return
		}
	}
}

func checkServerWideChange(s *judgedStatement) {
	switch s.Node.GetNode().(type) {
	case *pg.Node_AlterSystemStmt, *pg.Node_CreatedbStmt, *pg.Node_CreateTableSpaceStmt, *pg.Node_DropTableSpaceStmt,
		*pg.Node_CreateSubscriptionStmt, *pg.Node_AlterSubscriptionStmt, *pg.Node_DropSubscriptionStmt:
		s.addRelevantFinding(Finding{Message: s.Tag + " changes the server."})
	case *pg.Node_AlterDatabaseStmt, *pg.Node_AlterDatabaseSetStmt:
		f := Finding{Level: Warning, Why: "Open sessions keep the old setting."}
		s.addRelevantFinding(f.withMessage("%s changes the database for all its sessions.", s.Tag))
	}
}

var (
	// staticExecute matches the word EXECUTE in triggers and privileges.
	staticExecute  = lazyregexp.New(`(?i)\bexecute\s+(?:function|procedure|on)\s`)
	dynamicExecute = lazyregexp.New(`(?i)execute`)
	// comparedExecute matches EXECUTE of a statement whose whole effect shows in the catalogues of a rehearsal.
	comparedExecute = lazyregexp.New(`(?i)\bexecute\s+(?:format\s*\(\s*)?(?:'|\$\w*\$)\s*(?:comment|` +
		`(?:grant|revoke)\s+(?:select|insert|update|delete|all\s+on\s+(?:table|public|%\w))|` +
		`revoke\s+(?:all\s+(?:privileges\s+)?on\s+)?function|` + // staticExecute has removed "EXECUTE ON"
		`(?:create|alter|drop)\s+(?:or\s+replace\s+)?(?:policy|trigger|function|publication)|` +
		`alter\s+table\s[^;,]+\s(?:drop\s+constraint|(?:enable|force)\s+row\s+level))\b|` +
		`\bexecute\s+format\s*\(\s*'alter\s+table\s[^;,']+\sadd\s+column\s+(?:if\s+not\s+exists\s+)?\w+\s+` +
		`(?:text|uuid|jsonb|bool|boolean|int|integer|bigint|numeric|date|timestamptz)\s*'`)
	// guardOfBlock matches a check that only stops the block.
	guardOfBlock  = lazyregexp.New(`(?i)\bif\s+(?:not\s+)?exists\s*\([^;]*\)\s*then\s+raise\s[^;]*;\s*end\s+if`)
	executeOfText = lazyregexp.New(`(?i)\bexecute\s+(?:format|concat|e?'|\$)`)
	rowChange     = lazyregexp.New(`(?i)\b(?:delete\s+from|truncate|update(?:\s+\S+){1,4}\s+set|insert\s+into|merge|call|perform)\s`)
	// tableSource matches the source of a query, and catalogueSource one that has the same rows in an empty copy.
	tableSource     = lazyregexp.New(`(?i)\b(?:from|join)\s+[\w"]+`)
	catalogueSource = lazyregexp.New(`(?i)\s(?:pg_\w+|information_schema|unnest)$`)
)

func checkUnknownCode(s *judgedStatement) {
	if s.MovesPartitionRows {
		s.addRelevantFinding(Finding{
			Table: s.alteredTable(), Message: "dbbot cannot check the new partitions, and how long moving their rows takes.",
			Why: "The statement blocks reads and writes of the whole table until all rows are copied.",
		})
	}
	if do := s.Node.GetDoStmt(); do != nil {
		f := Finding{Message: "A DO block runs code.", SaferSQL: "-- read the block, or write its statements directly"}
		body := script.FindOption(do.GetArgs(), "as").GetArg().GetString_().GetSval()
		if s.commitsInLoop() {
			f = Finding{Level: Note, Message: "A DO block commits in batches.", Why: "After a failure, the finished batches remain."}
		} else if s.OnlyEvaluates || s.OnlyRepeats && s.locksOnlySmallTables() { // like SELECT f()
			f.Level, f.SaferSQL = Note, ""
		} else if body = staticExecute.ReplaceAllString(body, ""); !s.OnlyRepeats && dynamicExecute.MatchString(body) {
			f.Level, f.Message = Severe, "A DO block builds its SQL when it runs (EXECUTE)."
			if s.rehearsalShowsEffectOf(body) {
				f.Level, f.Why, f.SaferSQL = Note, "It changes no rows, and dbbot has compared the schema before and after the rehearsal.", ""
			}
		}
		s.addRelevantFinding(f)
	}
	if call := s.Node.GetCallStmt(); call != nil {
		name := strings.Join(sqltree.StringValues(call.GetFunccall().GetFuncname()), ".")
		s.addRelevantFinding(Finding{Message: "The procedure " + truncateName(name) + " is called."})
	}
}

// rehearsalShowsEffectOf reports whether a DO block changes only what the catalogues show, and does the same without rows.
func (j *judgedStatement) rehearsalShowsEffectOf(body string) bool {
	if !j.wasCompared() || j.file.Rehearsal.Comparison.After.Tables == nil {
		return false
	}

	body = guardOfBlock.ReplaceAllString(body, "")
	code := script.MaskLiterals(body)
	readsRows := slices.ContainsFunc(tableSource.FindAllString(code, -1), func(source string) bool { return !catalogueSource.MatchString(source) })
	isCompared := !rowChange.MatchString(body) && !dynamicExecute.MatchString(comparedExecute.ReplaceAllString(body, ""))
	return !readsRows && (isCompared || j.onlyEditsFunctions(body, code))
}

// onlyEditsFunctions reports whether a DO block runs the changed text of a function, and locked no table in the rehearsal. code is its
// body without strings.
func (j *judgedStatement) onlyEditsFunctions(body, code string) bool {
	trace := j.rehearsalTrace()
	runsOtherText := executeOfText.MatchString(body) || rowChange.MatchString(code)
	return trace != nil && len(trace.Locks) == 0 && strings.Contains(code, "pg_get_functiondef") && !runsOtherText
}

// locksOnlySmallTables reports whether the statements of a DO block are known to change only small and quiet tables.
func (j *judgedStatement) locksOnlySmallTables() bool {
	for _, statement := range j.file.Script.Statements[j.index].ExecutedStatements() {
		for _, l := range locking.Predict(statement, j.schema.Facts) {
			if level, _ := levelBySize(j.schema.TableWithPartitions(l.Relation)); levelRank[level] > levelRank[Note] {
				return false
			}
		}
	}
	return j.schema.Tables != nil
}

func truncateText(text string) string { return ops.Printable(text, 100) }

// maxSearchedBytes is the size of the largest file that is searched for markers of other tools. Larger files contain data.
const maxSearchedBytes = 1 << 20

// Anybody may write a comment with just "down", so these markers count only if the file has both.
var (
	plainUpMarker   = lazyregexp.New(`(?im)^[ \t]*--[ \t=!*-]*ups?(?:[ \t]+migration)?[ \t:=*-]*\r?$`)
	plainDownMarker = lazyregexp.New(`(?im)^[ \t]*--[ \t=!*-]*downs?(?:[ \t]+migration)?[ \t:=*-]*\r?$`)
)

// checkDownSectionOfOtherTool finds a down migration of another tool in the file. Plans refuse a tool's own marker.
// After a plain one, dbbot would run the whole file.
func checkDownSectionOfOtherTool(s *judgedStatement) {
	file := s.file.Step.File()
	if file == nil || len(file.SQL) > maxSearchedBytes {
		return
	}
	text := string(file.SQL)
	down, consequence := file.FindDownMarker(), "dbbot refuses to run this file."
	if down == nil && plainUpMarker.MatchString(text) {
		down, consequence = plainDownMarker.FindStringIndex(text), "dbbot would run it, too."
	}
	if down == nil || ops.FirstSQLTokenOffset(file.SQL[down[1]:]) == len(text)-down[1] { // no statement follows the marker
		return
	}
	dropsTable := slices.ContainsFunc(s.file.Script.Statements, func(s script.Statement) bool {
		return s.Offset+len(s.Text) > down[1] && s.Tag == "DROP TABLE"
	})
	line := ops.Printable(strings.TrimSpace(text[down[0]:down[1]]), 40)
	s.addRelevantFinding(Finding{
		Statement: wholeFile, Line: 1 + strings.Count(text[:down[0]], "\n"), LosesData: dropsTable,
		Message:  fmt.Sprintf("“%s” begins another tool's down migration. %s", line, consequence),
		SaferSQL: "-- move everything after this line to the down file",
	})
}
