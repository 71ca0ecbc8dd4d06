package state

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/version"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// OpenIfEnabled opens dbbot's own database for a command that reads it, and returns an error if the configuration
// disables changes.
func OpenIfEnabled(ctx context.Context, cfg config.Config) (*storage.Store, error) {
	if disabled := cfg.ChangesDisabledError(); disabled != nil {
		return nil, disabled
	}
	key, err := audit.NewKey(cfg.Audit.Key)
	if err != nil {
		return nil, err
	}
	return OpenForCommand(ctx, cfg, key)
}

// OpenIfExists is OpenIfEnabled for a command that must not begin a new audit log. It returns nil if there is none.
func OpenIfExists(ctx context.Context, cfg config.Config) (*storage.Store, error) {
	if cfg.ChangesDisabledError() != nil {
		return nil, nil
	}
	if cfg.State.URL != "" || !privateserver.HasServerData(cfg.PrivateServerDir()) {
		if exist, _, err := findStateTables(ctx, cfg.StateURL(), "dbbot's own database"); !exist {
			return nil, err
		}
	}
	return OpenIfEnabled(ctx, cfg)
}

// StartOrWaitForPrivateServer is StartPrivateServerIfUsed for a command. If another dbbot runs the server, it returns nil
// as soon as that server accepts connections.
func StartOrWaitForPrivateServer(ctx context.Context, c config.Config) (*privateserver.Cluster, error) {
	server, err := StartPrivateServerIfUsed(ctx, c)
	if !errors.Is(err, privateserver.ErrInUse) {
		return server, err
	}

	ctx, cancel := context.WithTimeout(ctx, stateOpenTimeout)
	defer cancel()
	for ctx.Err() == nil && connect.TryLogin(ctx, connect.Options{URL: c.StateURL()}) != nil {
		ops.Sleep(ctx, 100*time.Millisecond)
	}
	return nil, nil
}

// OpenForCommand opens dbbot's own database next to a running dbbot. The command neither runs requests nor posts messages.
// If the private server does not run, it starts now, and stops when the store is closed.
func OpenForCommand(ctx context.Context, c config.Config, key audit.Key) (*storage.Store, error) {
	if err := CheckStateURL(ctx, c); err != nil {
		return nil, err
	}
	server, err := StartOrWaitForPrivateServer(ctx, c)
	if err != nil {
		return nil, err
	}
	return OpenOn(ctx, server, c, storage.Options{AuditKey: key})
}

// OpenOn opens dbbot's own database. ownServer is the private server that stops with the store, or nil for any other
// server.
func OpenOn(
	ctx context.Context, ownServer *privateserver.Cluster, c config.Config, o storage.Options,
) (*storage.Store, error) {
	ctx, cancel := context.WithTimeout(ctx, stateOpenTimeout)
	defer cancel()
	o.URL, o.Version, o.PolicyDigest = c.StateURL(), version.String(), c.PolicyDigest()
	if ownServer != nil {
		o.OwnServer = ownServer
	}
	s, err := storage.Open(ctx, o)
	if err != nil && ownServer != nil {
		err = errors.Join(err, ownServer.StopAndRemoveIfTemporary())
	}
	return s, err
}

// StartPrivateServerIfUsed starts dbbot's private PostgreSQL if dbbot's own tables are there, or should be created there.
// Otherwise the result is nil.
func StartPrivateServerIfUsed(ctx context.Context, cfg config.Config) (*privateserver.Cluster, error) {
	if cfg.State.URL != "" || cfg.Path == "" {
		return nil, nil
	}
	if !privateserver.HasServerData(cfg.PrivateServerDir()) {
		isNeeded, err := NeedsNewPrivateServer(ctx, cfg)
		if !isNeeded {
			return nil, err
		}
	}
	return privateserver.StartOrCreatePersistent(ctx, cfg.PrivateServerDir())
}

const (
	// stateOpenTimeout applies to one attempt to open the state database. The attempt may have to create the tables, or to
	// wait for another instance that is creating them.
	stateOpenTimeout = 25 * time.Second
	// retryDelay is the time between two such attempts.
	retryDelay = 2 * time.Second
	// firstStateOpenTimeout is how long the connection to Slack waits for the first attempt. Creating the tables on a
	// distant server takes some seconds. A server that is down fails sooner.
	firstStateOpenTimeout = 20 * time.Second
	// shutdownGracePeriod is the time that running changes get to finish when the program is asked to stop. The
	// service, the container and the pod allow a minute, of which the rest is for cancelling and recording.
	shutdownGracePeriod = 45 * time.Second
)
