package state

import (
	"cmp"
	"context"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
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

// FindTablesOutsideStateURL returns the address of the first database if it has dbbot's own tables, and the database of
// DBBOT_STATE_URL has none. It returns an error if only the first one is unreachable, so that no second state begins.
func FindTablesOutsideStateURL(ctx context.Context, cfg config.Config) (ops.Secret, error) {
	if !cfg.IsStateURLFromEnvironment || cfg.Path == "" || len(cfg.Databases) == 0 {
		return "", nil
	}
	exist, _, err := findStateTables(ctx, cfg.State.URL, "state")
	if err != nil || exist { // the caller reports an error when it opens the database
		return "", nil
	}
	first := cfg.Databases[0]
	if exist, _, err = findStateTables(ctx, first.URL, first.Name); !exist {
		return "", err
	}
	return cmp.Or(first.MigrateURL, first.URL), nil
}

// CheckStateURL refuses a DBBOT_STATE_URL that would begin an empty audit log beside an existing one.
func CheckStateURL(ctx context.Context, cfg config.Config) error {
	url, err := FindTablesOutsideStateURL(ctx, cfg)
	if url == "" {
		return err
	}
	return &ops.Error{
		Message: "dbbot's own tables are in " + cfg.Databases[0].Name + ", but DBBOT_STATE_URL names another database.",
		Hint:    "To move them there, stop dbbot, and run `dbbot state move`. To leave them, remove the variable.",
	}
}
