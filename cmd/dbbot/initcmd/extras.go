package initcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/project"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
)

const (
	redisVariable     = "REDIS_URL"
	heartbeatVariable = "DBBOT_HEARTBEAT_URL"
)

// addHealth gives the flag's endpoint to the run's first database, if an address has chosen that.
func (s *setupRun) addHealth(context.Context) error {
	d := s.listDatabases()[0]
	if s.hasAllDatabases {
		d = s.findMainDatabase()
	}
	if s.Health != "" {
		return s.addHealthEndpoints(d.Database, s.Health)
	}

	for {
		answer, _ := s.prompt.readLine("An endpoint has an address such as https://shop.example.com/api/health.\n" +
			"The health endpoint of " + d.Name + "'s application (Enter: none)")
		if answer == "" {
			return nil
		}

		err := s.addHealthEndpoints(d.Database, unwrapPastedValue(answer))
		if err == nil {
			return nil
		}
		terminal.PrintError(s.process.Stderr, err)
	}
}

func (s *setupRun) addHealthEndpoints(d config.Database, list string) error {
	return s.writeEdit(editList(s.configText, s.databasePath(d)+".health", d.Health, slices.Concat(d.Health, splitList(list))))
}

// addHeartbeat takes the address from a variable, because it is a secret.
func (s *setupRun) addHeartbeat(context.Context) error {
	address, err := terminal.ReadSecretVariable(s.process, heartbeatVariable)
	if err != nil {
		return err
	}

	address = cmp.Or(address, s.readKnownSecret(heartbeatVariable))
	if address == "" {
		address = s.prompt.onlyAtTerminal().readSecret(
			"Create a monitor at Healthchecks, Better Stack or Uptime Kuma, for one minute.\n" +
				"The address that dbbot calls (Enter: none)")
	}
	switch {
	case address == "" && s.process.IsInteractive:
		return nil
	case address == "":
		return terminal.NewUsageError("--heartbeat needs "+heartbeatVariable+".", "Set it to your monitor's address.")
	}

	text, err := setSetting(s.configText, "heartbeat_url", "${"+heartbeatVariable+"}")
	if err != nil {
		return err
	}
	return s.writeConfig(text, map[string]string{heartbeatVariable: address.Reveal()})
}

// listDatabasesWithoutStatistics finds those that have not got pg_stat_statements together with the roles.
func (s *setupRun) listDatabasesWithoutStatistics(ctx context.Context) []databaseSetup {
	const sql = "SELECT NOT EXISTS (SELECT FROM pg_catalog.pg_extension WHERE extname = 'pg_stat_statements')"
	return ops.Filter(s.listDatabases(), func(d databaseSetup) (isMissing bool) {
		d, err := d.withAnyLogin()
		return err == nil && d.queryRowAsOwner(ctx, sql, &isMissing) == nil && isMissing
	})
}

func (s *setupRun) addStatistics(ctx context.Context) error {
	if s.remainingTask != "" {
		return nil
	}

	databases := s.listDatabases()
	if s.hasAllDatabases {
		databases = s.chooseDatabases(s.listDatabasesWithoutStatistics(ctx))
	}
	for _, d := range databases {
		if err := s.requireOwner(ctx, &d); err != nil {
			return err
		}
		if err := s.turnOnStatistics(ctx, d); err != nil {
			return err
		}
	}
	return nil
}

// turnOnStatistics leaves the server's settings alone, because a wrong library would prevent its next start.
func (s *setupRun) turnOnStatistics(ctx context.Context, d databaseSetup) error {
	const createSQL = "CREATE EXTENSION IF NOT EXISTS pg_stat_statements;"
	s.reuseAdministrator(ctx, &d)
	if err := s.execRoleStatements(ctx, d, roleStatements{required: []string{createSQL}}); err != nil {
		return &ops.Error{
			Message: "pg_stat_statements stays off in " + d.Name + ": " + ops.Redact(terminal.InnermostErrorMessage(err)),
			Hint:    "Ask an administrator to run: " + createSQL,
		}
	}

	isLoaded := false
	err := d.queryRowAsOwner(ctx, "SELECT pg_catalog.current_setting('pg_stat_statements.max', true) IS NOT NULL", &isLoaded)
	if err == nil && !isLoaded {
		fmt.Fprintln(s.process.Stderr, "The extension exists in "+d.Name+", but records nothing yet. "+
			"Add pg_stat_statements to shared_preload_libraries, and restart the server.")
	}
	return err
}

func (s *setupRun) findRedisAddress() ops.Secret {
	return cmp.Or(config.FindVariable(s.process.Env, redisVariable, project.ListLocalPackages()...), s.cfg.Redis.URL)
}

func (s *setupRun) addRedis(context.Context) error {
	address := s.findRedisAddress()
	if address == "" {
		return terminal.NewUsageError("--redis needs "+redisVariable+".",
			"Set it, or name a file that contains it: --env-file=.env")
	}

	text, err := setSetting(s.configText, "redis.url", "${"+redisVariable+"}")
	if err != nil {
		return err
	}
	return s.writeConfig(text, map[string]string{redisVariable: address.Reveal()})
}
