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
	"github.com/dbbot/dbbot/ops/policy"
)

const redisVariable = "REDIS_URL"

// offer calls turnOn for a flag, or after a yes at a terminal. Only the flag makes a failure end the setup.
func (s *setupRun) offer(flag bool, question string, turnOn func() error) error {
	if flag {
		return turnOn()
	}
	if s.prompt.onlyAtTerminal().askNoYes(question) {
		terminal.PrintError(s.process.Stderr, turnOn())
	}
	return nil
}

// offerHealthEndpoint asks only for production. The flag is for the run's first database.
func (s *setupRun) offerHealthEndpoint(context.Context) error {
	if s.Health != "" {
		return s.addHealthEndpoints(s.databases[0].Database, s.Health)
	}

	for _, d := range s.databases {
		for d.Target().IsProduction() && len(s.cfg.Database(d.Name).Health) == 0 {
			answer, _ := s.prompt.onlyAtTerminal().readLine(
				"The application's health endpoint, such as https://shop.example.com/api/health (Enter: none)")
			if answer == "" {
				break
			}
			terminal.PrintError(s.process.Stderr, s.addHealthEndpoints(d.Database, unwrapPastedValue(answer)))
		}
	}
	return nil
}

func (s *setupRun) addHealthEndpoints(d config.Database, list string) error {
	return s.writeEdit(editList(s.configText, s.databasePath(d)+".health", d.Health, slices.Concat(d.Health, splitList(list))))
}

// offerStatistics is for a database that has not got pg_stat_statements together with the roles.
func (s *setupRun) offerStatistics(ctx context.Context) error {
	if s.remainingTask != "" || !s.Statistics && !s.process.IsInteractive {
		return nil
	}

	for _, d := range s.databases {
		const sql = "SELECT EXISTS (SELECT FROM pg_catalog.pg_extension WHERE extname = 'pg_stat_statements')"
		isCreated := false
		if !s.Statistics && (d.queryRowAsOwner(ctx, sql, &isCreated) != nil || isCreated) {
			continue
		}
		question := "Turn on pg_stat_statements in " + d.Name + "? dbbot needs it to find slow queries."
		if err := s.offer(s.Statistics, question, func() error { return s.turnOnStatistics(ctx, d) }); err != nil {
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

func (s *setupRun) offerRedis(context.Context) error {
	address := cmp.Or(config.FindVariable(s.process.Env, redisVariable, project.ListLocalPackages()...), s.cfg.Redis.URL)
	if address == "" && s.Redis {
		return terminal.NewUsageError("--redis needs "+redisVariable+".", "Set it, or name a file that contains it: --env-file=.env")
	}
	if address == "" || s.cfg.Redis.URL != "" && !s.Redis {
		return nil
	}

	return s.offer(s.Redis, "Use the Redis in "+redisVariable+"? dbbot then checks it, and keeps its own rate limits there.", func() error {
		text, err := setSetting(s.configText, "redis.url", "${"+redisVariable+"}")
		if err != nil {
			return err
		}
		return s.writeConfig(text, map[string]string{redisVariable: address.Reveal()})
	})
}

// listBreakGlassRules returns the rules of a database in which a lead needs the approval of another one.
func (s *setupRun) listBreakGlassRules(d config.Database) (rules []breakGlassRule) {
	for _, risk := range []ops.Risk{ops.RiskChange, ops.RiskDestroy} {
		required := s.findRule(d, risk).Approve
		if required != nil && !required.Alone && slices.Contains(required.By, leadsGroup) {
			rules = append(rules, breakGlassRule{risk, s.rulePath(d, risk) + ".approve.break_glass", required.BreakGlass})
		}
	}
	return rules
}

type breakGlassRule struct {
	risk ops.Risk
	path string
	isOn bool
}

func (s *setupRun) findRule(d config.Database, risk ops.Risk) policy.Rule {
	return s.cfg.EffectivePolicy().Rule(risk, d.Target())
}

func (s *setupRun) offerBreakGlass(context.Context) error {
	rules := slices.Concat(ops.Map(s.cfg.Databases, s.listBreakGlassRules)...)
	paths := ops.Map(ops.Filter(rules, func(r breakGlassRule) bool { return !r.isOn }), func(r breakGlassRule) string { return r.path })
	if len(paths) == 0 || !s.hasWrittenPolicy && !s.BreakGlass {
		return nil
	}

	const question = "Turn on break_glass? A lead can then approve alone, with a written reason."
	return s.offer(s.BreakGlass, question, func() error {
		err := s.writeSettings("true", paths...)
		if err == nil {
			fmt.Fprintln(s.process.Stdout, "break_glass is on. If dbbot is running, restart it.")
		}
		return err
	})
}
