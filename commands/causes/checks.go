package causes

import (
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/errorcause"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

// check judges the fact that tells the causes of an error apart.
type check struct {
	judge  func(inquiry) evidence // nil if the status has judged the fact already
	topics []ops.Topic            // problems of the status on these topics belong to the error

	isAboutConnecting bool // a server that is down explains the error
	isAboutServer     bool // the databases of one server share the evidence
}

var (
	lockTopics = []ops.Topic{
		checks.BlockedTopic, checks.LocksTopic, checks.IdleInTransactionTopic, checks.LongestRunningTopic, checks.LoadTopic,
		checks.NewSessionsTopic,
	}
	connectionTopics = []ops.Topic{checks.ConnectionsTopic, checks.NewSessionsTopic}
	schemaTopics     = []ops.Topic{migrations.MigrationsTopic}
	diskTopics       = []ops.Topic{
		checks.SizeTopic, checks.WALTopic, checks.ArchivingTopic, checks.ReplicationTopic, databases.TemporaryFilesTopic,
	}
)

var checkTable = [errorcause.CheckCount]check{
	errorcause.NoCheck: {judge: func(inquiry) evidence { return evidence{} }},

	errorcause.CheckReachable:        {judge: inquiry.judgeReachable, isAboutConnecting: true},
	errorcause.CheckRestart:          {judge: inquiry.judgeRestart, topics: []ops.Topic{checks.ServerTopic}, isAboutConnecting: true},
	errorcause.CheckTLS:              {judge: inquiry.judgeTLS},
	errorcause.CheckRole:             {judge: inquiry.judgeRole},
	errorcause.CheckDatabaseName:     {judge: inquiry.judgeDatabaseName},
	errorcause.CheckConnectionLimits: {judge: inquiry.judgeConnectionLimits, topics: connectionTopics, isAboutConnecting: true},
	errorcause.CheckFreeConnections: {
		judge: inquiry.judgeFreeConnections, topics: connectionTopics, isAboutConnecting: true, isAboutServer: true,
	},
	errorcause.CheckBusySessions: {judge: inquiry.judgeBusySessions, topics: lockTopics, isAboutConnecting: true},
	errorcause.CheckBlockers:     {judge: inquiry.judgeBlockers, topics: lockTopics},
	errorcause.CheckDeadlocks:    {judge: inquiry.judgeDeadlocks, topics: []ops.Topic{checks.DeadlocksAndTempFilesTopic}},
	errorcause.CheckReadOnly:     {judge: inquiry.judgeReadOnly, topics: []ops.Topic{checks.WritesTopic}},
	errorcause.CheckStorageLimit: {judge: inquiry.judgeStorageLimit, topics: []ops.Topic{checks.SizeTopic}},

	errorcause.CheckUniqueKey:    {judge: inquiry.judgeUniqueKey},
	errorcause.CheckConstraint:   {judge: inquiry.judgeConstraint},
	errorcause.CheckNullable:     {judge: withTable(inquiry.judgeNullable)},
	errorcause.CheckLengthLimits: {judge: withTable(inquiry.judgeLengthLimits)},
	errorcause.CheckTable:        {judge: inquiry.judgeTable, topics: schemaTopics},
	errorcause.CheckColumn:       {judge: inquiry.judgeColumn, topics: schemaTopics},
	errorcause.CheckStatement:    {judge: inquiry.judgeStatement, isAboutConnecting: true},
	errorcause.CheckPrivileges:   {judge: inquiry.judgePrivileges},
	errorcause.CheckPolicies:     {judge: withTable(inquiry.judgePolicies)},
	errorcause.CheckPolicyCycle:  {judge: withTable(inquiry.judgePolicyCycle)},

	errorcause.CheckAPISessions:     {judge: inquiry.judgeAPISessions, topics: connectionTopics, isAboutConnecting: true},
	errorcause.CheckAPISchema:       {judge: inquiry.judgeSchema},
	errorcause.CheckAPITable:        {judge: inquiry.judgeAPITable, topics: schemaTopics},
	errorcause.CheckAPIColumn:       {judge: inquiry.judgeAPIColumn, topics: schemaTopics},
	errorcause.CheckAPIFunction:     {judge: inquiry.judgeAPIFunction, topics: schemaTopics},
	errorcause.CheckAPIRelationship: {judge: withTable(inquiry.judgeAPIRelationship)},

	errorcause.CheckMigrationLock:    {judge: inquiry.judgeMigrationLock, topics: []ops.Topic{checks.LocksTopic}},
	errorcause.CheckFailedMigration:  {judge: inquiry.judgeFailedMigration, topics: schemaTopics},
	errorcause.CheckMigrationHistory: {judge: inquiry.judgeMigrationHistory, topics: schemaTopics},

	errorcause.CheckDisk:           {topics: diskTopics, isAboutConnecting: true},
	errorcause.CheckDamage:         {judge: inquiry.judgeDamage},
	errorcause.CheckPartitions:     {topics: []ops.Topic{checks.NextPartitionsTopic, checks.PartitionsTopic}},
	errorcause.CheckPublications:   {topics: []ops.Topic{checks.PublishedTablesTopic}},
	errorcause.CheckReplication:    {topics: []ops.Topic{checks.ReplicationTopic}},
	errorcause.CheckLockTable:      {topics: []ops.Topic{checks.LocksTopic}},
	errorcause.CheckTransactionIDs: {topics: []ops.Topic{checks.WraparoundTopic, checks.AutovacuumTopic}},
	errorcause.CheckSequences:      {topics: []ops.Topic{checks.SequencesTopic}},
	errorcause.CheckExtensions:     {topics: []ops.Topic{checks.ExtensionVersionsTopic}},
	errorcause.CheckCollation:      {topics: []ops.Topic{checks.CollationTopic}},
}

// gather returns the evidence of one database. If the check finds no cause, a problem of the status on its topics counts.
func (c check) gather(i inquiry) evidence {
	if down := i.Status.Down; down != nil && c.isAboutConnecting && checks.DownSeverity(down) == ops.Critical {
		return i.describeOutage(down)
	}

	var judged evidence
	switch fault := i.Facts.Fault(); {
	case fault != nil:
		judged = newUnreadEvidence(fault)
	case c.judge != nil:
		judged = c.judge(i)
	default:
		titles := ops.Map(c.topics, func(t ops.Topic) string { return answer.TitleInSentence(t.Title) })
		judged = newEvidence(excluded, "The status has no warning about these topics now: %s.", strings.Join(titles, ", "))
	}

	isOpen := judged.weight == excluded || judged.weight == notChecked
	if problem, found := i.findProblem(c.topics...); found && isOpen {
		return problem
	}
	return judged
}
