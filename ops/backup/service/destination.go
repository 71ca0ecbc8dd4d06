package service

import (
	"cmp"
	"context"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// destinationTimeout is short, because the configured server may be the one that is lost.
const destinationTimeout = 10 * time.Second

// IsDestination reports whether a restore of a backup of database would replace or create the candidate. It compares
// the addresses. If only the hosts or ports differ, it asks both servers, because one server can have many addresses.
func (s *Service) IsDestination(ctx context.Context, database string, to Destination, candidate Database) bool {
	candidateURL := cmp.Or(candidate.OwnerURL, candidate.LiveURL)
	address, fault := connect.ParseAddress(candidateURL)
	if fault != nil || address.Database != to.Name {
		return false
	}

	target, err := s.resolveRestoreTarget(ctx, database, Origin{}, to)
	if err != nil {
		return false
	}
	server, fault := connect.ParseAddress(target.URL)
	if fault != nil {
		return false
	}

	isSameProject := server.LoginName("") == address.LoginName("") // Supabase's projects share a pooler
	if server.Host == address.Host && server.Port == address.Port && isSameProject {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, destinationTimeout)
	defer cancel()

	var live, restoreServer runningDatabase
	var liveErr, restoreErr error
	ops.RunParallel(
		func() { live, liveErr = readRunningDatabase(ctx, candidateURL) },
		func() { restoreServer, restoreErr = readRunningDatabase(ctx, target.URL) },
	)
	if liveErr != nil || restoreErr != nil {
		return false
	}
	return live.isOnSameServer(restoreServer) || live.isReplicaOf(restoreServer)
}

// OwnerRole returns the role that runs the migrations, or "" if none is configured.
func (d Database) OwnerRole() string {
	address, fault := connect.ParseAddress(d.OwnerURL)
	if d.OwnerURL == "" || fault != nil {
		return ""
	}
	return address.RoleName()
}

// isLiveName reports whether a new database with this name on the server of RestoreURL is the live one.
func (d Database) isLiveName(name string) bool {
	address, fault := connect.ParseAddress(d.OwnerURL)
	return fault == nil && address.Database == name && !d.HasOtherRestoreAddress && !d.IsRestoreServerNamed
}
