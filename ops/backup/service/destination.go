package service

import (
	"cmp"
	"context"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// destinationTimeout is short, because the configured server may be the one that is lost.
const destinationTimeout = 10 * time.Second

// FindRestoreServer returns the login with which a restore would replace or create a database that has a name.
func (s *Service) FindRestoreServer(ctx context.Context, database string, to Destination) (ops.Secret, error) {
	target, err := s.resolveRestoreTarget(ctx, database, Origin{}, to)
	return target.URL, err
}

// HasName reports whether the live database has this name on its server.
func (d Database) HasName(name string) bool {
	address, fault := connect.ParseAddress(cmp.Or(d.OwnerURL, d.LiveURL))
	return fault == nil && address.Database == name
}

// IsOnServer reports whether a URL leads to the server of the live database. It compares the addresses. If they differ,
// it asks both servers, because one server can have many addresses.
func (d Database) IsOnServer(ctx context.Context, serverURL ops.Secret) bool {
	liveURL := cmp.Or(d.OwnerURL, d.LiveURL)
	address, liveFault := connect.ParseAddress(liveURL)
	server, serverFault := connect.ParseAddress(serverURL)
	if liveFault != nil || serverFault != nil {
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
		func() { live, liveErr = readRunningDatabase(ctx, liveURL) },
		func() { restoreServer, restoreErr = readRunningDatabase(ctx, serverURL) },
	)
	if liveErr != nil || restoreErr != nil {
		return false
	}
	return live.isOnSameServer(restoreServer) || live.isReplicaOf(restoreServer)
}

// isLive reports whether a destination on a server is the live database.
func (d Database) isLive(ctx context.Context, to Destination, serverURL ops.Secret) bool {
	return to.Name == "" || (d.HasName(to.Name) && d.IsOnServer(ctx, serverURL))
}

// OwnerRole returns the role that runs the migrations, or "" if none is configured.
func (d Database) OwnerRole() string { return findRoleName(d.OwnerURL) }

// listRoles returns the roles of all configured logins.
func (d Database) listRoles() []string {
	return ops.Map([]ops.Secret{d.LiveURL, d.BackupURL, d.OwnerURL, d.QueryURL}, findRoleName)
}

// findRoleName returns "" for an empty or invalid URL.
func findRoleName(url ops.Secret) string {
	address, fault := connect.ParseAddress(url)
	if url == "" || fault != nil {
		return ""
	}
	return address.RoleName()
}

// isLiveName reports whether a new database with this name on the server of RestoreURL is the live one.
func (d Database) isLiveName(name string) bool {
	address, fault := connect.ParseAddress(d.OwnerURL)
	return fault == nil && address.Database == name && !d.HasOtherRestoreAddress && !d.IsRestoreServerNamed
}
