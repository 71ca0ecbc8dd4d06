package check

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/dump"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
)

// hasTestRestores is false if the settings allow only to read backups, or to compare their checksums.
func hasTestRestores(d config.Database) bool {
	return d.Backup != nil && d.Backup.Verify != "never" && (len(d.Backup.EncryptTo) == 0 || d.Backup.Identity != "")
}

// checkVerification says on which server backups are restored for their verification, and why.
func checkVerification(
	ctx context.Context, report checkReport, backups *service.Service, d config.Database, preview dump.Preview,
) {
	finding, obstacle, err := backups.CheckVerification(ctx, d.Name, preview)
	if err != nil {
		report.addChoiceError(err)
		return
	}

	finding.Title = report.title
	*report.findings = append(*report.findings, finding)
	report.addObstacle(obstacle)
}

// chooseRehearsalServer returns the zero Choice if the database's migrations are not rehearsed.
func chooseRehearsalServer(
	ctx context.Context, cfg config.Config, d config.Database, machine *scratchserver.Machine,
) (scratchserver.Choice, error) {
	rehearser := rehearse.New(slog.New(slog.DiscardHandler))
	rehearser.Machine = machine
	defer rehearser.Close()

	migrations := services.NewMigrations(cfg, rehearser, nil, nil)
	if !migrations.CanRehearse(d.Name) {
		return scratchserver.Choice{}, nil
	}
	return migrations.ChooseRehearsalServer(ctx, d.Name)
}

// checkRehearsalServer says on which server migrations are rehearsed, and why.
func (ic installationChecker) checkRehearsalServer(
	ctx context.Context, report checkReport, d config.Database, machine *scratchserver.Machine,
) {
	choice, err := chooseRehearsalServer(ctx, ic.Config, d, machine)
	switch {
	case errors.Is(err, ops.ErrUnavailable): // checkConnection reports it
	case err != nil:
		report.addChoiceError(err)
	case choice.Kind == scratchserver.Temporary:
		report.addOK(fmt.Sprintf("on a temporary PostgreSQL %d on dbbot's machine", choice.Major))
	case choice.Kind == scratchserver.Separate:
		report.addNote("on the separate server that dbbot.yml names", "")
	case choice.Kind == scratchserver.Live && d.Migrations.UsesOnlyTemporaryServer():
		report.addNote("impossible, so no plan is tried or green", "To allow the live server, set rehearse: true.")
		report.addObstacle(choice.Obstacle)
	case choice.Kind == scratchserver.Live:
		report.addNote("on the live server, where they share its disk and need a role with CREATEDB", "")
		report.addObstacle(choice.Obstacle)
		if choice.Obstacle.MissingLocale != "" {
			report.addNote("without such a role, on a temporary server with another locale", "")
		} else if !choice.Obstacle.IsTurnedOff {
			report.addNote("unmerged files are not tried", "")
		}
	default:
		report.addNote("off, so no plan is tried or green", "Remove rehearse: false from dbbot.yml.")
	}
}

// addChoiceError adds no critical finding, because other checks report a server that does not answer.
func (c checkReport) addChoiceError(err error) {
	if errors.Is(err, scratchserver.ErrBusy) {
		c.addFinding(ops.Unknown, "not checked, because the checks of other databases took too long", "")
		return
	}
	c.addError(err).Severity = ops.Warning
}

// addObstacle says why a job uses no temporary server. obstacle may be nil.
func (c checkReport) addObstacle(obstacle *scratchserver.Obstacle) {
	if obstacle == nil {
		return
	}

	subject := "no temporary server: "
	if obstacle.IsOfExtension() {
		subject = "no temporary server with all extensions: "
	}
	c.addNote(subject+strings.TrimSuffix(obstacle.Message, "."), obstacle.Hint)
}

// ListObstacles returns what keeps the configured jobs from using a temporary server. It omits the jobs that cannot be
// checked, which Command reports.
func ListObstacles(ctx context.Context, cfg config.Config) (obstacles []*scratchserver.Obstacle) {
	if !cfg.UsesTemporaryServer() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	backups := services.NewBackups(cfg)
	backups.Machine = scratchserver.NewMachine(true)
	defer func() { _ = errors.Join(backups.Close(), backups.Machine.Close()) }() // the next start removes what stays

	for _, d := range cfg.Databases {
		if choice, err := chooseRehearsalServer(ctx, cfg, d, backups.Machine); err == nil {
			obstacles = append(obstacles, choice.Obstacle)
		}
		if hasTestRestores(d) {
			obstacles = append(obstacles, findVerificationObstacle(ctx, backups, d))
		}
	}
	return ops.Filter(obstacles, func(o *scratchserver.Obstacle) bool { return o != nil })
}

func findVerificationObstacle(
	ctx context.Context, backups *service.Service, d config.Database,
) *scratchserver.Obstacle {
	preview, err := backups.Preflight(ctx, d.Name)
	if err != nil {
		return nil
	}
	_, obstacle, _ := backups.CheckVerification(ctx, d.Name, preview) // an error of the live server does not change it
	return obstacle
}
