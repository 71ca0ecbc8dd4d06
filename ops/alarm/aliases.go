package alarm

import "github.com/dbbot/dbbot/ops/problem"

// These names have moved to package problem.
type (
	Observation = problem.Problem
	Condition   = problem.Kind
	Task        = problem.Task
)

const LoginTopic = problem.LoginTopic

var (
	Unreachable           = problem.Unreachable
	LimitReached          = problem.LimitReached
	EndpointFailing       = problem.EndpointFailing
	StatementsFailing     = problem.StatementsFailing
	ReleaseUnmigrated     = problem.ReleaseUnmigrated
	ConnectionsFull       = problem.ConnectionsFull
	SessionsBlocked       = problem.SessionsBlocked
	Overloaded            = problem.Overloaded
	IdleInTransaction     = problem.IdleInTransaction
	ReplicationBehind     = problem.ReplicationBehind
	DatabaseTooLarge      = problem.DatabaseTooLarge
	TransactionIDsLow     = problem.TransactionIDsLow
	MigrationUnfinished   = problem.MigrationUnfinished
	BackupNotStarted      = problem.BackupNotStarted
	BackupTooOld          = problem.BackupTooOld
	BackupUnusual         = problem.BackupUnusual
	BackupSpaceLow        = problem.BackupSpaceLow
	BackupStoreUnreadable = problem.BackupStoreUnreadable
	LimitNear             = problem.LimitNear
	TaskFailing           = problem.TaskFailing
)
