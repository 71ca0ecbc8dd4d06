package postgres

import (
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// ServerFiles are files of the whole server that belong to no table and can fill its disk.
type ServerFiles struct {
	TemporaryFiles Reading[TemporaryFiles]
	WAL            Reading[WALFiles]
	Replication    Reading[Replication]
	Archiving
}

// TemporaryFiles are the current temporary files of the whole server.
type TemporaryFiles struct {
	Bytes    ops.Bytes               `json:"bytes"`
	Sessions []SessionTemporaryFiles `json:"sessions"` // the three sessions with the largest files
}

type SessionTemporaryFiles struct {
	PID         int       `json:"pid"`
	Bytes       ops.Bytes `json:"bytes"`
	User        string    `json:"user"` // empty if the session has ended and left its files behind
	Application string    `json:"application"`
	Database    string    `json:"database"`
}

type WALFiles struct {
	Bytes      ops.Bytes `json:"bytes"`
	UsualBytes ops.Bytes `json:"usual"` // the server keeps so much without a special reason
}

func (s *ServerFiles) queries() []Query {
	return []Query{
		QueryInto("temporary", &s.TemporaryFiles), QueryInto("wal", &s.WAL), QueryInto("replication", &s.Replication),
		QueryInto("archiver", &s.Archiver), QueryInto("unarchived", &s.Unarchived),
	}
}

// CheckWAL says how much disk space the WAL uses, and why the server keeps so much.
func (s ServerFiles) CheckWAL(t Thresholds) ops.Finding {
	return CheckReading(WALTopic, s.WAL, func(files WALFiles) ops.Finding {
		f := ops.Finding{Severity: ops.OK}
		if s.Replication.Fault == nil {
			s.Replication.Value.judgeSlots(&f, t)
		}
		if s.Archiver.Fault == nil && s.Unarchived.Fault == nil {
			s.Archiving.judge(&f, t)
		}
		if f.Severity == ops.OK && files.Bytes > files.UsualBytes*5/4 {
			addProblem(&f, ops.Warning,
				ops.Words("PostgreSQL writes faster than its checkpoints finish, or a checkpoint hangs. Check the disk and the server's log."),
				"more than usual")
		}
		f.Summary = strings.TrimSuffix(files.Bytes.String()+": "+f.Summary, ": ")
		return f
	})
}
