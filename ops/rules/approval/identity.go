package approval

import "strings"

// DatabaseIdentity identifies a database independently of its name in the configuration, which can be changed to point
// to another server. Requests with the same identity run one after the other.
type DatabaseIdentity struct {
	System   string // system identifier of the PostgreSQL cluster; at Neon followed by a slash and the timeline
	Database string // name of the database in the cluster
}

// IdentifyDatabase needs Neon's timeline, which is empty elsewhere, because all branches of a project have the same
// system identifier.
func IdentifyDatabase(systemID, neonTimeline, database string) DatabaseIdentity {
	if neonTimeline != "" {
		systemID += "/" + neonTimeline
	}
	return DatabaseIdentity{System: systemID, Database: database}
}

// WithoutTimeline returns the identity as plans and backups store it.
func (d DatabaseIdentity) WithoutTimeline() DatabaseIdentity {
	d.System, _, _ = strings.Cut(d.System, "/")
	return d
}

// HasPlan reports whether the request is for this plan on this database.
func (r Request) HasPlan(d DatabaseIdentity, plan []byte) bool {
	return r.DatabaseIdentity == d && r.Digest == Digest(r.Command, r.DatabaseIdentity, plan)
}
