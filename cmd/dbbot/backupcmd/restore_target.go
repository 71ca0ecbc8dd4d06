package backupcmd

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/text/shell"
)

// lookupTimeout limits a question to a server or store before the preview. It includes a cold start.
const lookupTimeout = 20 * time.Second

// liveTarget is the database that the name after into, over, undo or release means. That is first a name on the server
// of --server, or else on the servers of the backup's database. Otherwise it is a configured name.
type liveTarget struct {
	typedName     string
	name          string // on its server
	isServerNamed bool   // by --server or DBBOT_SERVER_URL
	doubt         string // why the name might mean another database; may be empty

	config     config.Config   // zero if there is no usable one
	configured config.Database // zero if the configuration lacks the target
	aliases    []string        // the names of all entries of the configuration that lead to the target
}

// newLiveTarget also reads the configuration with --store, to name the environment. A restore must work without
// one, so a missing or faulty file only leaves the target's environment unknown.
func (r RestoreCommand) newLiveTarget(p *terminal.Process, typedName string) (*liveTarget, error) {
	server, err := r.ServerURL(p)
	target := &liveTarget{typedName: typedName, name: typedName, isServerNamed: server != ""}
	if cfg, loadErr := config.Load(r.Config, p.Env, config.Need{}); loadErr == nil {
		target.config = cfg
	}
	return target, err
}

// findNamesake returns the database that has the typed name in the configuration file, or the zero value. Without a
// file, dbbot has chosen the name itself.
func (l *liveTarget) findNamesake() config.Database {
	if l.config.Path == "" {
		return config.Database{}
	}
	return l.config.Database(l.typedName)
}

// applyConfiguredName gives source the server and login of the configured database, if the typed name means that one.
// meansServer says whether the name means something on one of the servers, which are source's own.
func (l *liveTarget) applyConfiguredName(
	ctx context.Context, source *service.Database, servers []ops.Secret, meansServer func(dbserver.NameUse) bool,
) error {
	namesake := l.findNamesake()
	if l.isServerNamed || namesake.Name == "" {
		return nil
	}

	wanted := services.BackupDatabaseAtProvider(l.config, namesake)
	for _, url := range servers {
		use, err := readNameUse(ctx, url, l.typedName)
		if err != nil && (namesake.Name == source.Name || namesake.Target().MayBeProduction()) {
			return err // a script may mean a database of that server
		}
		if err != nil {
			l.doubt = "dbbot could not check whether the server of " + ops.PrintableName(source.Name) +
				" also has a database " + ops.PrintableName(l.typedName) + "."
			continue
		}

		needsOwnLogin := use.Exists && !use.IsOwner && wanted.HasName(l.typedName) && wanted.IsOnServer(ctx, url)
		if meansServer(use) && !needsOwnLogin {
			return nil
		}
	}

	url, name, err := wanted.FindLiveServer(ctx)
	if err != nil {
		return err
	}
	l.name = name
	l.configured = namesake
	source.RestoreURL = url
	source.ReplaceURL = ""
	source.IsRestoreServerNamed = true
	source.ReadLiveSpace = wanted.ReadLiveSpace
	source.DiskBytes = wanted.DiskBytes
	return nil
}

// applyToReplacement is applyConfiguredName for over, which uses migrate_url only for the backup's own database.
func (l *liveTarget) applyToReplacement(ctx context.Context, source *service.Database) error {
	searched := *source
	if !source.HasName(l.typedName) {
		searched.ReplaceURL = ""
	}

	exists := func(use dbserver.NameUse) bool { return use.Exists }
	return l.applyConfiguredName(ctx, source, listRestoreServers(searched), exists)
}

func listRestoreServers(d service.Database) []ops.Secret {
	return ops.Filter([]ops.Secret{d.RestoreURL, d.ReplaceURL}, func(url ops.Secret) bool { return url != "" })
}

func readNameUse(ctx context.Context, url ops.Secret, name string) (dbserver.NameUse, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return dbserver.ReadNameUse(ctx, url, name)
}

// identify finds the target in the configuration. If several entries lead to it, the one with preferredName wins.
func (l *liveTarget) identify(ctx context.Context, server ops.Secret, preferredName string) {
	if l.configured.Name != "" {
		return
	}

	matches := ops.MapParallel(l.config.Databases, func(d config.Database) bool {
		candidate := services.BackupDatabase(d)
		return candidate.HasName(l.name) && candidate.IsOnServer(ctx, server)
	})
	for i, d := range l.config.Databases {
		if !matches[i] {
			continue
		}

		l.aliases = append(l.aliases, d.Name)
		if l.configured.Name == "" || d.Name == preferredName {
			l.configured = d
		}
	}
}

// listOtherMeanings returns the configured databases, apart from the target, that have the typed name in the
// configuration or on their server. There are none after --server, or the target's own configured name.
func (l *liveTarget) listOtherMeanings() []config.Database {
	isConfiguredName := l.configured.Name == l.typedName || slices.Contains(l.aliases, l.typedName)
	if l.config.Path == "" || l.isServerNamed || isConfiguredName {
		return nil
	}
	return ops.Filter(l.config.Databases, func(d config.Database) bool {
		hasName := d.Name == l.typedName || services.BackupDatabase(d).HasName(l.typedName)
		return hasName && !slices.Contains(l.aliases, d.Name)
	})
}

// describe returns "shop (production)". For a database outside the configuration, it says so.
func (l *liveTarget) describe() string {
	if l.configured.Name == "" {
		return ops.PrintableName(l.name) + " (unknown environment)"
	}
	return describeDatabase(l.configured.Name, l.configured.Environment)
}

// formatHeading returns the first lines of a preview: what changes, and what dbbot could not check.
func (l *liveTarget) formatHeading(action string) []string {
	lines := []string{action + " " + l.describe() + "."}
	if l.doubt != "" {
		lines = append(lines, "WARNING: "+l.doubt)
	}
	return lines
}

// checkIsUnambiguous refuses a name that fits two databases. It also refuses the name that a configured database has
// on another server than the target's, because the usual advice for a missing database would create it there.
func (l *liveTarget) checkIsUnambiguous(ctx context.Context, server ops.Secret) error {
	others := l.listOtherMeanings()
	if len(others) == 0 {
		return nil
	}
	use, err := readNameUse(ctx, server, l.name)
	if err != nil {
		return err
	}

	meanings := ops.Map(others, func(d config.Database) string { return describeDatabase(d.Name, d.Environment) })
	refusal := &ops.Error{
		Message: ops.PrintableName(l.typedName) + " could mean " + l.describe() + " or " +
			strings.Join(meanings, " or ") + ". Nothing was changed.",
		Hint: "Name the server with --server or DBBOT_SERVER_URL, and write the database's name on that server.",
	}
	if l.configured.Name == "" && !use.Exists {
		refusal.Message = "The server of the backup's database has no database " + ops.PrintableName(l.name) + "."
	}

	candidates := append([]config.Database{l.configured}, others...)
	names := ops.Map(candidates, func(d config.Database) string { return d.Name })
	names = ops.Filter(names, func(name string) bool { return name != "" && name != l.typedName })
	if len(names) > 0 {
		refusal.Hint = "Instead, write the configured name: " + strings.Join(names, " or ") + "."
	}
	return refusal
}

// suggestOwnLogin adds a way out to a refusal, if the target has a login of its own that the typed name does not use.
func (l *liveTarget) suggestOwnLogin(refusal error, sourceName string) error {
	isOtherDatabase := l.configured.Name != "" && l.configured.Name != sourceName
	if l.isServerNamed || !isOtherDatabase || l.configured.Name == l.typedName {
		return refusal
	}

	name := ops.PrintableName(l.configured.Name)
	return &ops.Error{
		Message: ops.ErrorMessage(refusal, ""),
		Hint:    "Nothing was changed. To use the login of " + name + ", write: over " + name,
		Cause:   refusal,
	}
}

// formatTargetWords returns the words with which a later command finds the same target.
func (r RestoreCommand) formatTargetWords(target *liveTarget) string {
	words := shell.Quote(target.typedName)
	if r.Server != "" {
		words += " --server " + shell.Quote(r.Server)
	}
	if r.Config != "" {
		words += " --config " + shell.Quote(r.Config)
	}
	if r.Database != "" && r.Store == "" && !target.isServerNamed && target.name == target.typedName {
		words += " --database " + shell.Quote(r.Database)
	}
	return words
}
