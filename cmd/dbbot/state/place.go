package state

import (
	"cmp"
	"context"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
)

// NeedsNewPrivateServer reports whether dbbot's own tables belong on a private server that does not exist yet. They do
// if the configuration names no other place, and the first database has none. That database gets them only if the
// private server cannot serve. While it is unreachable, nothing is decided, because it may have the tables.
func NeedsNewPrivateServer(ctx context.Context, cfg config.Config) (bool, error) {
	if !mayUseFirstDatabase(cfg) {
		return false, nil
	}
	if _, err := privateserver.FindNewestBinaries(ctx); err != nil {
		return false, nil
	}

	hasTables, canCreate, err := findStateTables(ctx, cfg.Databases[0].URL, cfg.Databases[0].Name)
	if err != nil || hasTables {
		return false, err
	}
	return !canCreate || findPrivateServerObstacle(ctx, cfg) == "", nil
}

func mayUseFirstDatabase(cfg config.Config) bool {
	return cfg.State.URL == "" && cfg.Path != "" && !privateserver.HasServerData(cfg.PrivateServerDir())
}

// findPrivateServerObstacle returns half a sentence about why a new private server could not serve, or "".
func findPrivateServerObstacle(ctx context.Context, cfg config.Config) string {
	_, err := privateserver.FindNewestBinaries(ctx)
	switch {
	case err != nil:
		return "this machine has no PostgreSQL server"
	case cfg.Redis.URL != "":
		return "redis.url is set, and several instances must share them"
	case !privateserver.CanCreatePersistent(cfg.PrivateServerDir()):
		return "dbbot cannot create its own server in " + cfg.PrivateServerDir()
	case cfg.LacksVolume():
		return "this container has no volume for dbbot's own server"
	}
	return ""
}

// DescribeUseOfFirstDatabase says why dbbot's own tables are among the team's data. It returns nothing if they are
// elsewhere. Call it after StartPrivateServerIfUsed has succeeded.
func DescribeUseOfFirstDatabase(ctx context.Context, cfg config.Config) []ops.Finding {
	if !mayUseFirstDatabase(cfg) {
		return nil
	}

	summary, fix := "dbbot keeps its own tables in "+cfg.Databases[0].Name, "dbbot state move"
	if obstacle := findPrivateServerObstacle(ctx, cfg); obstacle != "" {
		summary += ", because " + obstacle
		fix += " --server postgres://…"
	}
	return []ops.Finding{{
		Topic:   ops.Topic{ID: "state", Title: "state"},
		Summary: summary + ". Approvals fail while that database is down",
		Fix:     ops.Words("To move them, stop dbbot, and run: " + fix),
	}}
}

// findStateTables reports whether a database has dbbot's own tables, and whether the role may create them.
func findStateTables(ctx context.Context, url ops.Secret, name string) (exist, canCreate bool, err error) {
	conn, err := connect.Open(ctx, connect.Options{URL: url, DisplayName: name})
	if err != nil {
		return false, false, err
	}
	defer connect.Close(conn)
	err = conn.QueryRow(ctx, "SELECT pg_catalog.to_regnamespace('dbbot') IS NOT NULL, "+
		"pg_catalog.has_database_privilege(pg_catalog.current_database()::pg_catalog.text, 'CREATE')").
		Scan(&exist, &canCreate)
	return exist, canCreate, err
}

// UseTablesOfEarlierVersion corrects the address of dbbot's own tables. The first versions did not read
// DBBOT_STATE_URL if there was a configuration file, and kept the tables in the first database.
// It returns an error if the new place is empty and that database is unreachable, so that no second state begins.
func UseTablesOfEarlierVersion(ctx context.Context, cfg config.Config) (config.Config, error) {
	if !cfg.IsStateURLFromEnvironment || cfg.Path == "" || len(cfg.Databases) == 0 {
		return cfg, nil
	}
	exist, _, err := findStateTables(ctx, cfg.State.URL, "state")
	if err != nil || exist { // the caller reports an error when it opens the database
		return cfg, nil
	}
	first := cfg.Databases[0]
	exist, _, err = findStateTables(ctx, first.URL, first.Name)
	if exist {
		cfg.State.URL = cmp.Or(first.MigrateURL, first.URL)
	}
	return cfg, err
}
