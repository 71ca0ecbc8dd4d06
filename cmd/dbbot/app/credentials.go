package app

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/state/coordination"
)

// credentialTimeout leaves a suspended database the time to wake up.
const credentialTimeout = 30 * time.Second

// credential is a secret, together with the address at which it must work.
type credential struct {
	settings any // comparable
	try      func(context.Context) error
}

// tryChangedCredentials tries only what has changed, so that an outage of one service does not prevent all other changes.
func (a *App) tryChangedCredentials(ctx context.Context, next config.Config) error {
	known := a.listCredentials(a.config)
	changed := ops.Filter(a.listCredentials(next), func(c credential) bool {
		return !slices.ContainsFunc(known, func(k credential) bool { return k.settings == c.settings })
	})

	if !maps.Equal(a.config.CloudVariables, next.CloudVariables) {
		try := func(ctx context.Context) error { return services.TryAmazonDatabases(ctx, next) }
		changed = append(changed, credential{try: try})
	}

	for _, c := range append(changed, a.listStoreCredentials(next)...) {
		tryCtx, cancel := context.WithTimeout(ctx, credentialTimeout)
		err := c.try(tryCtx)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *App) listCredentials(cfg config.Config) (all []credential) {
	add := func(settings any, try func(context.Context) error) { all = append(all, credential{settings, try}) }
	addLogins := func(name string, urls ...ops.Secret) {
		for _, url := range ops.Filter(urls, func(url ops.Secret) bool { return url != "" }) {
			add(url, func(ctx context.Context) error {
				return connect.TryLogin(ctx, connect.Options{URL: url, DisplayName: name})
			})
		}
	}

	tokens := services.SlackConfig(cfg.Slack)
	add(tokens, func(ctx context.Context) error { return trySlackTokens(ctx, tokens) })
	addLogins("The state database", cfg.State.URL)
	if cfg.Redis.URL != "" {
		add(cfg.Redis.URL, func(ctx context.Context) error { return a.tryRedis(ctx, cfg.Redis.URL) })
	}

	folders := services.MigrationFolders(cfg)
	for _, d := range cfg.Databases {
		addLogins(d.Name, d.URL, d.MigrateURL, d.BackupURL, d.RestoreURL, d.QueryURL)
		if d.Migrations != nil {
			addLogins("The server for rehearsals of "+d.Name, d.Migrations.RehearsalURL)
		}
		if folder := folders[d.Name]; folder.Repository != nil {
			add([...]any{*d.Migrations.Git, folder.Dir}, func(context.Context) error { return tryRepository(folder) })
		}
		if provider := services.NewProvider(cfg, d); provider != nil {
			add([...]any{d.Provider, cfg.Platform.Neon, cfg.Platform.Supabase, cfg.Platform.RDS}, func(ctx context.Context) error {
				_, err := provider.ReadHistory(ctx)
				return err
			})
		}
	}

	for _, app := range cfg.Apps {
		project, issues := services.VercelConfig(cfg, app), services.SentryConfig(cfg, app)
		add([...]any{project.APIURL, project.Token, project.Team, project.Project}, func(ctx context.Context) error {
			_, err := vercel.New(project).ReadProduction(ctx)
			return err
		})
		if app.Sentry != "" {
			add([...]any{issues.URL, issues.Token, issues.Organization, issues.Project}, func(ctx context.Context) error {
				_, _, err := sentry.New(issues).ListNewIssues(ctx, time.Hour)
				return err
			})
		}
	}
	return all
}

// listStoreCredentials lists all stores, because the keys in a profile or key file may have changed in any case.
// The failure of a store does not count if it fails with the present keys too.
func (a *App) listStoreCredentials(next config.Config) []credential {
	withStore := ops.Filter(next.Databases, func(d config.Database) bool { return d.Backup != nil })
	return ops.Map(withStore, func(d config.Database) credential {
		return credential{try: func(ctx context.Context) error {
			backups := services.NewBackups(next)
			defer backups.Close()

			_, err := backups.TryReadBackupStore(ctx, d.Name)
			if present := a.config.Database(d.Name).Backup; err != nil && present != nil && present.Store == d.Backup.Store {
				if _, presentErr := a.Backups.TryReadBackupStore(ctx, d.Name); presentErr != nil {
					return nil
				}
			}
			return err
		}}
	})
}

func trySlackTokens(ctx context.Context, tokens slack.Config) error {
	client, err := slack.New(tokens)
	if err == nil {
		_, err = client.FetchIdentity(ctx)
	}
	if err == nil {
		_, err = client.TestConnection(ctx)
	}
	return err
}

func (a *App) tryRedis(ctx context.Context, url ops.Secret) error {
	coordinator, err := coordination.Open(url, credentialTimeout, a.log)
	if err != nil {
		return err
	}
	defer coordinator.Close()
	return coordinator.Ping(ctx)
}

// tryRepository does not accept the last known folder, which the old token has read.
func tryRepository(folder planner.Folder) error {
	_, commit, err := folder.Repository.ReadFolderOrLastKnown(folder.Dir, "", credentialTimeout)
	if err == nil && commit.UnreachableReason != "" {
		return &ops.Error{Message: commit.UnreachableReason}
	}
	return err
}
