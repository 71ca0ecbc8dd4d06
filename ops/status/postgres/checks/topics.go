package checks

import (
	"github.com/dbbot/dbbot/ops"
)

// The topics of a status.
var (
	ServerTopic                = ops.Topic{ID: "server", Title: "Server"}
	RoleTopic                  = ops.Topic{ID: "role", Title: "Role"}
	BlockedTopic               = ops.Topic{ID: "blocked_sessions", Title: "Blocked sessions"}
	LocksTopic                 = ops.Topic{ID: "locks", Title: "Locks"}
	IdleInTransactionTopic     = ops.Topic{ID: "idle_in_transaction", Title: "Idle in transaction"}
	LongestRunningTopic        = ops.Topic{ID: "longest_running", Title: "Longest query and transaction"}
	LoadTopic                  = ops.Topic{ID: "load", Title: "Load"}
	ConnectionsTopic           = ops.Topic{ID: "connections", Title: "Connections"}
	ReplicationTopic           = ops.Topic{ID: "replication", Title: "Replication"}
	ThroughputTopic            = ops.Topic{ID: "throughput", Title: "Throughput"}
	CacheTopic                 = ops.Topic{ID: "cache", Title: "Cache"}
	SizeTopic                  = ops.Topic{ID: "size", Title: "Size"}
	WraparoundTopic            = ops.Topic{ID: "transaction_ids", Title: "Transaction ids"}
	CheckpointsTopic           = ops.Topic{ID: "checkpoints", Title: "Checkpoints"}
	DeadlocksAndTempFilesTopic = ops.Topic{ID: "deadlocks_and_temporary_files", Title: "Deadlocks and temporary files"}
	StatementsTopic            = ops.Topic{ID: "top_statements", Title: "Top statements"}
)

// The topics of replication.
var (
	ReplicasTopic      = ops.Topic{ID: "replicas", Title: "Replicas"}
	SlotsTopic         = ops.Topic{ID: "slots", Title: "Slots"}
	ThisReplicaTopic   = ops.Topic{ID: "this_replica", Title: "This replica"}
	SubscriptionsTopic = ops.Topic{ID: "subscriptions", Title: "Subscriptions"}
	ArchivingTopic     = ops.Topic{ID: "archiving", Title: "Archiving"}
	WALTopic           = ops.Topic{ID: "wal", Title: "WAL"}
)

// The topics of vacuum.
var (
	DeadRowsTopic          = ops.Topic{ID: "dead_rows", Title: "Dead rows"}
	PlannerStatisticsTopic = ops.Topic{ID: "planner_statistics", Title: "Statistics of the planner"}
	AutovacuumTopic        = ops.Topic{ID: "autovacuum", Title: "Autovacuum"}
	BloatTopic             = ops.Topic{ID: "empty_space", Title: "Empty space"}
)

// The topics of one table.
var (
	LockedTopic                = ops.Topic{ID: "locked", Title: "Locked"}
	invalidIndexTopic          = ops.Topic{ID: "invalid_index", Title: "Invalid index"}
	noPrimaryKeyTopic          = ops.Topic{ID: "no_primary_key", Title: "No primary key"}
	unvalidatedConstraintTopic = ops.Topic{ID: "unvalidated_constraint", Title: "Unvalidated constraint"}
	neverAnalysedTopic         = ops.Topic{ID: "never_analysed", Title: "Never analysed"}
	noPolicyTopic              = ops.Topic{ID: "row_level_security", Title: "Row level security"}
)

// The topics of the server's settings.
var (
	durabilityTopic   = ops.Topic{ID: "write_durability", Title: "Write durability"}
	settingFilesTopic = ops.Topic{ID: "configuration_files", Title: "Configuration files"}
	restartTopic      = ops.Topic{ID: "restart", Title: "Restart"}
	reloadTopic       = ops.Topic{ID: "reload", Title: "Reload"}
	tlsTopic          = ops.Topic{ID: "server_tls", Title: "Server TLS"}
	timeoutsTopic     = ops.Topic{ID: "timeouts", Title: "Timeouts"}
	commitsTopic      = ops.Topic{ID: "commits", Title: "Commits"}
	memoryTopic       = ops.Topic{ID: "memory", Title: "Memory"}
	activityTopic     = ops.Topic{ID: "activity", Title: "Activity"}
	logTopic          = ops.Topic{ID: "log", Title: "Log"}
)

// The other topics of the checklist before production.
var (
	NextIDsTopic             = ops.Topic{ID: "next_ids", Title: "Next ids"}
	NextPartitionsTopic      = ops.Topic{ID: "next_partitions", Title: "Next partitions"}
	SequencesTopic           = ops.Topic{ID: "sequences", Title: "Sequences"}
	CollationTopic           = ops.Topic{ID: "collation", Title: "Collation"}
	WritesTopic              = ops.Topic{ID: "writes", Title: "Writes"}
	NewSessionsTopic         = ops.Topic{ID: "new_sessions", Title: "New sessions"}
	PublishedTablesTopic     = ops.Topic{ID: "published_tables", Title: "Published tables"}
	PartitionsTopic          = ops.Topic{ID: "partitions", Title: "Partitions"}
	ExtensionVersionsTopic   = ops.Topic{ID: "extension_versions", Title: "Extension versions"}
	versionTopic             = ops.Topic{ID: "version", Title: "Version"}
	checksumsTopic           = ops.Topic{ID: "checksums", Title: "Checksums"}
	superusersTopic          = ops.Topic{ID: "superusers", Title: "Superusers"}
	passwordExpiryTopic      = ops.Topic{ID: "password_expiry", Title: "Password expiry"}
	passwordHashesTopic      = ops.Topic{ID: "password_hashing", Title: "Password hashing"}
	connectionTLSTopic       = ops.Topic{ID: "connection_tls", Title: "TLS of dbbot's connection"}
	storedPasswordsTopic     = ops.Topic{ID: "password_hashing", Title: "Password hashes"}
	ownRightsTopic           = ops.Topic{ID: "own_rights", Title: "dbbot's own rights"}
	rowSecurityTopic         = ops.Topic{ID: "row_security", Title: "Row security"}
	openTablesTopic          = ops.Topic{ID: "open_tables", Title: "Open tables"}
	viewSecurityTopic        = ops.Topic{ID: "view_security", Title: "Views and row security"}
	definerFunctionsTopic    = ops.Topic{ID: "security_definer_functions", Title: "Functions with their owner's rights"}
	apiFunctionsTopic        = ops.Topic{ID: "api_functions", Title: "Functions of the API"}
	policyClaimsTopic        = ops.Topic{ID: "policy_claims", Title: "What policies trust"}
	policySpeedTopic         = ops.Topic{ID: "policy_speed", Title: "Speed of policies"}
	closedTablesTopic        = ops.Topic{ID: "closed_tables", Title: "Row security without a policy"}
	openSchemasTopic         = ops.Topic{ID: "open_schemas", Title: "Schemas open to everybody"}
	invalidIndexesTopic      = ops.Topic{ID: "invalid_indexes", Title: "Invalid indexes"}
	primaryKeysTopic         = ops.Topic{ID: "primary_keys", Title: "Primary keys"}
	constraintsTopic         = ops.Topic{ID: "constraints", Title: "Constraints"}
	poolerNeedTopic          = ops.Topic{ID: "pooler_need", Title: "Connections and pooler"}
	statementStatisticsTopic = ops.Topic{ID: "statement_statistics", Title: "Statement statistics"}
)
