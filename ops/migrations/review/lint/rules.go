package lint

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
)

const (
	renameBreaksCode = "Live code fails after the migration, and new code fails before it."
	usedIndexRule    = "used-index-dropped"
	usedIndexText    = "These queries then read the whole table."
)

// LockHeldRule is the rule of a lock that lasts while a later statement works.
const LockHeldRule = "lock-held"

// DefaultRule is the rule of a changed default.
const DefaultRule = "default-changed"

// rules are all rules, except those of package access. Findings about a statement are shown in this order.
var rules = []rule{
	// These findings may mean that the run does not happen at all, so they come first.
	newStatementRule("table-held", Blocks, Warning, checkBlockingSessions,
		"The run waits for it, for up to ten minutes."),

	// The statement contradicts the existing schema, so it fails whatever the rows are.
	newStatementRule("does-not-fit", Fails, Severe, checkSchemaConflicts,
		"PostgreSQL refuses the statement.").withSkipCondition((*judgedStatement).wasTried),
	newStatementRule("does-not-fit", Fails, Severe, checkServerSupport,
		"PostgreSQL refuses the statement.").withSkipCondition((*judgedStatement).wasTriedOnRealServer),

	newStatementRule("rows-in-the-way", Fails, Severe, checkOffendingRows,
		"PostgreSQL refuses the statement while these rows exist."),

	newStatementRule("events-pending", Fails, Severe, checkPendingTriggerEvents,
		"PostgreSQL calls them pending trigger events (55006)."),

	newStatementRule("enum-value-used", Fails, Severe, checkNewEnumValue,
		"PostgreSQL refuses that in one transaction (55P04)."),

	newStatementRule("table-kept", OtherHarm, Warning, checkSkippedTable,
		"IF NOT EXISTS keeps the existing table as it is."),

	newStatementRule("misleading-name", OtherHarm, Warning, checkNewNames,
		"Code that uses the name without such characters fails."),

	newFileRule("cannot-run", Fails, Severe, checkFileRefusal,
		"dbbot cannot run the file."),
	newFileRule("not-understood", Fails, Severe, checkFileParseError,
		"The syntax may be wrong, or too new for dbbot. The locks are unknown, and the file runs as one batch."),
	newFileRule("empty-file", OtherHarm, Note, checkFileEmpty,
		"The migration counts as applied and does nothing."),
	newStatementRule("tools-own-table", OtherHarm, Severe, checkHistoryTable,
		"The migration tool then trusts this change, not what really ran."),
	newStatementRule("server-wide", OtherHarm, Severe, checkServerWideChange,
		"It affects more than this database, and cannot be rolled back."),
	newStatementRule("unseen-code", OtherHarm, Warning, checkUnknownCode,
		"Its effects are only known when it runs. The linter cannot check all of them."),

	newFileRule("other-tool", OtherHarm, Severe, checkDownSectionOfOtherTool,
		"The file then undoes its own changes."),

	// These findings mean lost data, which only a backup can restore.
	newStatementRule("drop-column", BreaksOlderCode, Severe,
		checkAlterCommands(checkDropColumn, pg.AlterTableType_AT_DropColumn),
		"Its values are lost, and code that still uses it fails."),
	newStatementRule("drop-table", BreaksOlderCode, Severe, checkDropTable,
		"Its rows are lost, and code that still uses it fails."),
	newStatementRule("drop-everything", LosesData, Severe, checkDropSchemaOrDatabase,
		"It deletes more than the statement names."),
	newStatementRule("cascade", LosesData, Severe, checkCascade,
		"They may be views, foreign keys or columns. The statement does not name them."),
	newStatementRule("truncate", LosesData, Severe, checkTruncate,
		"All rows are lost. It blocks reads and writes until the transaction ends."),
	newTableRule("change-without-where", LosesData, Warning, checkWithQueriesToo(checkMissingWhere),
		"It locks and rewrites every row. The table can double in size."),
	newStatementRule("delete-rows", LosesData, Note, checkWithQueriesToo(checkDeletedRows),
		"The rows are lost. dbbot does not know how many."),
	newStatementRule("set-unlogged", OtherHarm, Warning,
		checkAlterCommands(checkSetUnlogged, pg.AlterTableType_AT_SetUnLogged),
		"A failover empties it too, and replicas cannot read it."),
	newStatementRule("bucket-access", ChangesAccess, Warning,
		checkBucketAccess, "The public URLs of its files stop working."),

	newStatementRule("type-loses-precision", LosesData, Warning,
		checkAlterCommands(checkLostPrecision, pg.AlterTableType_AT_AlterColumnType),
		"PostgreSQL reports no error, and only a backup has the old values."),

	newStatementRule("many-rows", Blocks, Warning, checkManyChangedRows,
		"The rows stay locked until the transaction ends, and replicas may fall behind."),

	newStatementRule(SideEffectsRule, LosesData, Warning, checkWithQueriesToo(checkFiredTriggers),
		"dbbot has not checked what that does to the rows. It may overwrite values, or send messages."),

	newTableRule("index-blocks-writes", Blocks, Warning, checkBlockingCreateIndex,
		"CREATE INDEX CONCURRENTLY avoids that."),
	newTableRule("drop-index-blocks", Blocks, Warning, checkBlockingDropIndex,
		"It waits for all transactions that use the table, and new queries wait behind it."),
	newStatementRule(usedIndexRule, OtherHarm, Severe, checkDropUsedIndex,
		usedIndexText),
	newTableRule("reindex-blocks", Blocks, Warning, checkBlockingReindex,
		"REINDEX CONCURRENTLY avoids that."),
	newStatementRule("invalid-index-kept", OtherHarm, Note, checkIndexSkippedByIfNotExists,
		"If an earlier build failed, its invalid index stays unused, and the statement still succeeds."),
	newFileRule("several-concurrently", OtherHarm, Note, checkMixedNontransactionalStatements,
		"Each one commits alone. If one fails, the earlier ones remain."),

	newTableRule("unique-blocks", Blocks, Warning,
		checkAlterCommands(checkBlockingConstraintIndex,
			pg.AlterTableType_AT_AddConstraint, pg.AlterTableType_AT_AddColumn),
		"Queries on the table wait until then."),
	newTableRule("check-scans", Blocks, Warning, checkAlterCommands(checkNewCheck,
		pg.AlterTableType_AT_AddConstraint, pg.AlterTableType_AT_AddColumn, pg.AlterTableType_AT_AlterColumnType),
		"It blocks reads and writes of the table meanwhile.").withExpectedLock(readsRows),
	newTableRule("foreign-key-scans", Blocks, Warning,
		checkAlterCommands(checkNewForeignKey, pg.AlterTableType_AT_AddConstraint),
		"Writes wait until every row is checked.").withExpectedLock(readsRows),
	newTableRule("reference-locks", Blocks, Warning, checkReferencedTableLocks,
		"It waits for open writes to the referenced table, and new writes wait behind it."),
	newTableRule("validate-in-same-transaction", Blocks, Warning,
		checkAlterCommands(checkValidateInSameTransaction, pg.AlterTableType_AT_ValidateConstraint),
		"The stronger lock is held until the transaction ends, so NOT VALID has no benefit."),
	newTableRule("set-not-null-scans", Blocks, Warning,
		checkAlterCommands(checkSetNotNull, pg.AlterTableType_AT_SetNotNull),
		"It blocks reads and writes of the table meanwhile.").withExpectedLock(readsRows),
	newTableRule("drop-locks-referenced", Blocks, Warning, checkDroppedForeignKeyLocks,
		"It waits for all transactions that use these tables, and new queries wait behind it."),
	newStatementRule("domain-constraint", Blocks, Warning, checkAddedDomainConstraint,
		"It reads every table with a column of this domain, and blocks writes meanwhile."),

	newTableRule("not-null-without-default", Fails, Severe,
		checkAlterCommands(checkNotNullWithoutDefault, pg.AlterTableType_AT_AddColumn),
		"PostgreSQL refuses it if the table has rows."),
	newTableRule("column-rewrites", Blocks, Warning,
		checkAlterCommands(checkColumnRewrite, pg.AlterTableType_AT_AddColumn),
		"It rewrites every row, and blocks reads and writes meanwhile.").withExpectedLock(rewritesRows),
	newTableRule("type-rewrites", Blocks, Warning,
		checkAlterCommands(checkTypeRewrite, pg.AlterTableType_AT_AlterColumnType),
		"It rewrites every row and index, and blocks reads and writes meanwhile.").withExpectedLock(rewritesRows),
	newStatementRule("serial-is-no-type", Fails, Severe,
		checkAlterCommands(checkTypeChangeToSerial, pg.AlterTableType_AT_AlterColumnType),
		"PostgreSQL refuses it: serial types only work for new columns."),
	newStatementRule("sequence-ends-early", OtherHarm, Warning,
		checkAlterCommands(checkNarrowSequence, pg.AlterTableType_AT_AlterColumnType),
		"Every INSERT fails once the sequence reaches its end.").withSkipCondition((*judgedStatement).wasCompared),
	newStatementRule(SequenceRule, BreaksQueries, Severe, checkSequenceStart, repeatedNumbersText),
	newTableRule("type-rebuilds-indexes", Blocks, Warning,
		checkAlterCommands(checkIndexRebuild, pg.AlterTableType_AT_AlterColumnType),
		"It blocks reads and writes of the table meanwhile.").withExpectedLock(readsRows),
	newTableRule("table-rewrites", Blocks, Warning,
		checkAlterCommands(checkTableRewrite, pg.AlterTableType_AT_SetLogged, pg.AlterTableType_AT_SetUnLogged,
			pg.AlterTableType_AT_SetTableSpace, pg.AlterTableType_AT_SetAccessMethod,
			pg.AlterTableType_AT_SetExpression),
		"It rewrites every row, and blocks reads and writes meanwhile.").withExpectedLock(rewritesRows),

	newStatementRule("closes-for-a-moment", Blocks, Note, checkBriefLock,
		"It waits for all transactions that use the table, and new queries wait behind it."),
	newTableRule("attach-scans", Blocks, Warning,
		checkAlterCommands(checkAttachPartition, pg.AlterTableType_AT_AttachPartition),
		"It blocks reads and writes of the new partition meanwhile.").withExpectedLock(readsRows),
	newTableRule("default-partition-scans", Blocks, Warning, checkDefaultPartition,
		"It blocks reads and writes of the default partition meanwhile.").
		withExpectedLock(readsRows),
	newStatementRule("partition-of-closes-parent", Blocks, Warning, checkPartitionOf,
		"It waits for all transactions that use the partitioned table, and new queries wait behind it."),
	newStatementRule("detach-closes-parent", Blocks, Warning,
		checkAlterCommands(checkBlockingDetachPartition, pg.AlterTableType_AT_DetachPartition),
		"It waits for all transactions that use the partitioned table, and new queries wait behind it."),
	newTableRule("rewritten-in-place", Blocks, Warning, checkClusterAndVacuum,
		"It rewrites every row, and blocks reads and writes meanwhile."),
	newTableRule("refresh-closes-view", Blocks, Warning, checkBlockingRefresh,
		"Reads wait until the view is ready."),
	newTableRule("lock-table", Blocks, Warning, checkLockTable,
		"The lock is held until the transaction ends."),

	newTableRule(LockHeldRule, Blocks, Warning, checkWorkWhileLocked,
		"The earlier lock is held until the transaction ends, so other sessions wait for that table."),
	newFileRule("several-tables-locked", Blocks, Note, checkManyTablesLocked,
		"Code that locks them in another order can cause a deadlock. dbbot gives way before that, and tries again."),
	newStatementRule("own-timeout", Blocks, Warning, checkTimeoutSetInFile,
		"While that statement waits for its lock, new queries of the table wait behind it."),
	newStatementRule("own-transaction", OtherHarm, Note, checkTransactionInFile,
		"After a failure, committed changes remain, and the next attempt continues after them."),

	// These findings break programs that still use the old names and types.
	newStatementRule("rename-column", BreaksOlderCode, Severe, checkRenameColumn, renameBreaksCode),
	newStatementRule("rename", BreaksOlderCode, Severe, checkRename, renameBreaksCode),
	newFileRule("required-column", BreaksOlderCode, Warning, checkRequiredColumns,
		"INSERTs of live code that leave it out then fail."),
	newStatementRule(DefaultRule, BreaksOlderCode, Note,
		checkAlterCommands(checkChangeDefault, pg.AlterTableType_AT_ColumnDefault),
		"Code that leaves the column out then writes another value."),
	newStatementRule("time-of-migration", OtherHarm, Note,
		checkAlterCommands(checkTimeDefault, pg.AlterTableType_AT_AddColumn),
		"They then look new."),
	newStatementRule("drop-not-null", BreaksOlderCode, Note,
		checkAlterCommands(checkDropNotNull, pg.AlterTableType_AT_DropNotNull),
		"Code that reads the column may now get NULL."),
	newStatementRule("enum-replaced", BreaksOlderCode, Warning, checkEnumReplaced,
		"Values may be lost, and PostgreSQL rewrites the columns of the type.").
		withSkipCondition((*judgedStatement).wasCompared),
	newStatementRule("function-dropped", BreaksOlderCode, Warning, checkDropFunction,
		"Code and functions that call it fail.").withSkipCondition((*judgedStatement).wasCompared),

	// The role that migrates or the application lacks a right.
	newStatementRule("lacks-right", Fails, Severe, checkMissingRight,
		"Approvals do not change that."),
	newStatementRule("rows-hidden", OtherHarm, Severe, checkRowsHiddenByRowSecurity,
		"The statement succeeds, but skips these rows."),

	// Rules about rights and secrets.
	newStatementRule("needs-superuser", Fails, Severe, checkNeedsSuperuser,
		"The role that runs migrations is not one. It fails unless the provider allows it.").
		withSkipCondition((*judgedStatement).wasTriedWithRealRights),
	newStatementRule("security-definer", OtherHarm, Warning, checkSecurityDefinerSearchPath,
		"Its callers can choose the tables that it uses, with its owner's rights."),
	newStatementRule("triggers-off", OtherHarm, Severe, checkTriggersOff,
		"PostgreSQL then checks no foreign keys for new rows."),
	newStatementRule("password-in-file", OtherHarm, Severe, checkSecretInFile,
		"It stays in the repository's history and in the server's log. Messages can show it, too."),

	newTableRule("seen-in-rehearsal", Blocks, Warning, checkUnforeseenLocks,
		"The statement does not show this. A function, a trigger or a block caused it."),
}

// rehearsalRules have no check of their own. A rehearsal makes their findings.
var rehearsalRules = []rule{
	{name: BrokenCodeRule, harm: BreaksQueries},
	{name: AmbiguousEmbeddingRule, harm: BreaksOlderCode},
	{name: OldRuleKeptRule, harm: OtherHarm},
}

// HarmKind says what goes wrong. Each rule declares one. People read equally severe harms in this order.
type HarmKind int

// The kinds of harm.
const (
	Fails           HarmKind = iota + 1 // PostgreSQL refuses the file
	LosesData                           // rows or values are gone afterwards
	BreaksQueries                       // old and new code fails, for example in a policy or a trigger
	BreaksOlderCode                     // code from before the file fails, so its revert waits
	ChangesAccess
	OtherHarm
	Blocks // sessions wait for the file, or the file waits for one
)

// findRule returns the declaration of a rule. Those of package access have only their name and their kind.
func findRule(name string) (_ rule, isFound bool) {
	if slices.Contains(access.RuleNames(), name) {
		return rule{name: name, harm: ChangesAccess}, true
	}
	return ops.Find(slices.Concat(rules, rehearsalRules), func(r rule) bool { return r.name == name })
}

// HarmKind returns the kind of the finding's rule, unless the facts of this finding show a worse or a milder harm.
func (f Finding) HarmKind() HarmKind {
	declared, _ := findRule(f.Rule)
	switch {
	case f.LosesData:
		return LosesData
	case f.PredictsRefusal():
		return Fails
	case declared.harm == BreaksQueries, declared.harm == BreaksOlderCode, declared.harm == Blocks:
		return declared.harm
	case declared.harm == Fails && !slices.Contains(refusalRules, f.Rule):
		return Fails
	case declared.harm == ChangesAccess && f.AllowReason == "" && f.Level != Note:
		return ChangesAccess
	case f.IsAboutLock:
		return Blocks
	}
	return OtherHarm
}
