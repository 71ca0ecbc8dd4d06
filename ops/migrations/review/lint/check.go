package lint

import (
	"maps"
	"slices"
	"sync"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/breaking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// planCheck is the check of a plan. It has what later steps need to know about previous ones.
type planCheck struct {
	schema           *schema.State
	step             int                // the index of the current file
	statements       []access.Statement // of the files so far
	changes          *breaking.Tracker  // the net effect of these statements
	addedColumns     []string           // names of columns that the steps add to any table, see rowEstimateQuery
	countQueries     []string           // see FactQueries
	rowRequirements  []rowcheck.Requirement
	queriesToAnalyze []string               // see FactQueries
	rowChanges       map[string]rowChanges  // by table
	knownObjects     map[string]knownObject // by catalogueRequirement.query, after the earlier statements
	hasRemovedParts  bool                   // policies, triggers, indexes or sequences may be gone or have moved

	writeQueries         []string // counts for writes; they come after countQueries, so that they cannot displace them
	conversionQueries    []string // see FactQueries
	hasChangedInputRules bool     // a type may accept texts that it refused before the plan
	hasNewCasts          bool     // the facts lack a cast that the plan has created

	firedTriggers   []firedTrigger     // by the statements so far
	triggerSwitches []access.Statement // those of them that may turn a trigger on or off

	overwriteHistory
}

func newPlanCheck(steps []ParsedStep, f schema.Facts) *planCheck {
	state := schema.NewState(f)
	return &planCheck{
		schema:       state,
		changes:      breaking.NewTracker(state),
		addedColumns: columnsAddedBy(steps),
		rowChanges:   map[string]rowChanges{},
		knownObjects: map[string]knownObject{},

		overwriteHistory: overwriteHistory{
			createdFunctions: map[string][]string{},
			calledFunctions:  map[string]bool{},
			indirectWrites:   map[string][]catalog.ActiveTrigger{},
		},
	}
}

// FactQueries are the queries whose results complete the facts about a plan.
type FactQueries struct {
	// ToAnalyze are for Facts.AnalyzedQueries. PostgreSQL analyzes them without running them, and refuses one for the reason
	// for which it would refuse the statement: a name that does not exist, or a value of the wrong type.
	ToAnalyze []string
	// RowCounts are for Facts.CountedRows. They count the rows because of which PostgreSQL would refuse a statement.
	RowCounts []string
	// Conversions are for Facts.CountedRows too. They compute new values, and fail if the statement would. Searches
	// for a value in a column follow them, because they may read a whole table.
	Conversions []string
	// Functions are for Facts.CalledFunctions. They are names without a schema.
	Functions []string
}

// ListFactQueries returns the queries to send before the steps run.
func ListFactQueries(steps []ParsedStep, f schema.Facts) FactQueries {
	check := newPlanCheck(steps, f)
	for _, step := range steps {
		check.checkFile(step)
	}
	return FactQueries{
		ToAnalyze:   check.queriesToAnalyze,
		RowCounts:   slices.Concat(check.countQueries, check.writeQueries),
		Conversions: slices.Concat(check.conversionQueries, check.valueSearches),
		Functions:   slices.Sorted(maps.Keys(check.calledFunctions)),
	}
}

type judgedStatement struct {
	script.Statement
	index       int // of the statement in the file; wholeFile for rules that check files
	locks       []locking.Lock
	work        StatementWork // of the statement and those before it in its DO block, without UntilCommit
	file        ParsedStep
	schema      *schema.State     // the database before the statement
	transaction *transactionState // what previous statements of the same transaction did
	plan        *planCheck
	changes     *breaking.Tracker // what breaks code that is live now
	reported    map[string]bool   // findings that appear only once for each table in a file, as "rule table"

	findLastSequenceStart func() int // the last statement of the file that sets the next value of a sequence; -1 if none does

	rule     rule              // the rule that runs now
	command  *pg.AlterTableCmd // the command that the rule checks; nil for the whole statement
	findings []Finding
}

// checkFile checks the statements of a file one after the other, and updates the schema after each.
func (p *planCheck) checkFile(step ParsedStep) (findings []Finding, work []StatementWork) {
	p.schema.ResetSessionForFile()
	file := judgedStatement{
		changes:     breaking.NewTracker(p.schema),
		index:       wholeFile,
		file:        step,
		schema:      p.schema,
		transaction: newTransactionState(step.Script.IsOneTransaction()),
		plan:        p,
		reported:    map[string]bool{},

		findLastSequenceStart: sync.OnceValue(func() int { return findLastSequenceStart(step.Script.Statements) }),
	}
	savingLocks := step.Saving.listAwaitedLocks(p.schema)
	for i, s := range step.Script.Statements {
		file.trackMessageStart(i)
		if i > 0 && s.Node == step.Script.Statements[i-1].Node { // another INSERT into the same columns
			work = append(work, work[i-1])
			work[i].MayOverwrite = work[i].MayOverwrite || file.mayOverwriteInText(s)
			continue
		}
		statementFindings, statementWork := file.checkStatement(i, s)
		findings = append(findings, statementFindings...)
		work = append(work, statementWork)
	}
	file.applyRules()
	findings = file.removeDroppedTableFindings(append(findings, file.findings...))
	step.Saving.addToWork(work, savingLocks)
	findings = step.judgeBlockedTimes(findings, work)
	file.addRenameAdvice(findings)
	return step.addRefusal(findings), work
}

// checkStatement checks a statement of the file or, for a DO block, the statements that it may run.
func (j judgedStatement) checkStatement(index int, statement script.Statement) (findings []Finding, work StatementWork) {
	isAlreadyApplied := index < j.file.Step.AppliedStatements
	var allowedRules []string
	for _, comment := range j.file.Script.AllowComments {
		if comment.Statement == index {
			allowedRules = append(allowedRules, comment.Rule)
		}
	}

	for _, executed := range statement.ExecutedStatements() {
		executed.Node = j.schema.QualifyNames(executed.Node)
		judged := j
		judged.index, judged.Statement = index, executed
		search := judged.searchOverwrites()
		work.MayOverwrite = work.MayOverwrite || search.mayOverwrite
		work.MayFillNulls = work.MayFillNulls || search.mayFillNulls
		work.OverwrittenColumns = append(work.OverwrittenColumns, search.columns...)
		judged.locks = judged.findLocks()
		for n, l := range judged.locks {
			judged.locks[n].New = l.New || j.schema.IsCreated(l.Relation) // nobody waits for a relation that the plan creates
		}
		if judged.isSkippedByDoBlock() {
			continue
		}
		work = judged.addWork(work)
		judged.work = work
		if !isAlreadyApplied {
			judged.applyRules()
			work.HasUncheckedRows = judged.work.HasUncheckedRows
			judged.addOtherCommandsToSaferSQL()
			findings = append(findings, removeRepeatedSaferSQLLines(judged.findings)...)
		}
		if judged.wasTried() && !judged.wasCompared() { // the rehearsal has stopped, and predictions about later statements need this one
			for _, r := range judged.catalogueRequirements() {
				j.plan.recordObject(r)
			}
		}
		for _, e := range effects.OfTree(executed.Node) {
			e.Statement = index
			e.File = j.file.Step.Migration.Name
			judged.changes.Track(e)
			j.plan.changes.Track(e)
		}
		judged.trackTransaction()
		judged.recordRowChanges()
		j.schema.Apply(executed, len(j.plan.statements))
		j.plan.statements = append(j.plan.statements, access.Statement{Statement: executed, Step: j.plan.step, Index: index, AllowedRules: allowedRules})
		if maySwitchTrigger(executed.Node) {
			j.plan.triggerSwitches = append(j.plan.triggerSwitches, j.plan.statements[len(j.plan.statements)-1])
		}
		j.plan.recordRemovedParts(executed.Node)
		j.plan.recordInputRules(executed.Node)
	}
	work.MayOverwrite = (j.mayOverwriteInText(statement) || work.MayOverwrite) && !isAlreadyApplied
	work.MayFillNulls = work.MayFillNulls && !isAlreadyApplied
	return findings, work
}

// markReportedIfNew returns true only for the first call with this rule and table in the file.
func (j *judgedStatement) markReportedIfNew(rule, table string) (wasNew bool) {
	key := rule + " " + table
	isFirst := !j.reported[key]
	j.reported[key] = true
	return isFirst
}

// alteredTable returns the key of the relation that an ALTER TABLE changes, or "" for other statements.
func (j *judgedStatement) alteredTable() string {
	return j.schema.KeyOfRelation(j.Node.GetAlterTableStmt().GetRelation())
}

// MentionedNames returns the relations and functions that the steps name, existing or not, without duplicates. Facts
// must describe those that exist, the tables of the indexes, and the related partitions and foreign keys.
func MentionedNames(steps []ParsedStep) []schema.RelationName {
	nodes := ops.Map(ListStatements(steps), func(s script.Statement) *pg.Node { return s.Node })
	return schema.NamesInStatements(nodes...)
}

// MentionedRelations is like MentionedNames, without the schemas.
func MentionedRelations(steps []ParsedStep) []string {
	return append([]string{}, ops.Map(MentionedNames(steps), func(n schema.RelationName) string { return n.Name })...)
}

// ListStatements returns the statements of the steps and of their DO blocks. INSERTs that share a node count once.
func ListStatements(steps []ParsedStep) (statements []script.Statement) {
	for _, p := range steps {
		for i, s := range p.Script.Statements {
			if i == 0 || s.Node != p.Script.Statements[i-1].Node {
				statements = append(statements, s.ExecutedStatements()...)
			}
		}
	}
	return statements
}

func truncateName(name string) string { return ops.Printable(name, 40) }

// sizeInBrackets returns the size of a table in brackets, for use in a sentence. It returns "" if the size is unknown.
func sizeInBrackets(f schema.Facts, key string) string {
	if _, known := f.Tables[key]; !known {
		return ""
	}
	return " (" + f.TableWithPartitions(key).Size() + ")"
}
