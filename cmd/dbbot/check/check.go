// Package check is `dbbot check`, which tries everything that the configuration names. Read check.go first.
package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
	"github.com/dbbot/dbbot/ops/status/endpoint"
)

type Command struct {
	terminal.ConfigFlag
	Live    bool   `help:"Instead, try the real services: a message and a click in Slack, Vercel, GitHub and one Neon branch."`
	User    string `placeholder:"ID" help:"With --live: who gets the message, by @name, member id or e-mail. Default: the first person under groups."`
	Wait    int    `placeholder:"SECONDS" help:"With --live: how long to wait for the click. Default: 120, at most 600."`
	Report  string `placeholder:"FILE" help:"With --live: the file for the report. Default: dbbot-live-check.json."`
	Confirm string `placeholder:"yes" help:"With --live: confirm without being asked."`
}

const (
	// checkTimeout applies to each check. Slack may ask for a pause, and a server needs some seconds for a scratch database.
	checkTimeout = time.Minute
	maxFixLength = 1000 // in characters; a fix can consist of SQL statements
	noLimit      = -1
)

// severityLabels are the words that check prints.
var severityLabels = map[ops.Severity]string{
	ops.OK: "OK", ops.Unknown: "unknown", ops.Warning: "warning", ops.Critical: "critical", ops.NoSeverity: "note",
}

func (Command) Help() string {
	return "Without --live, this changes nothing. Some checks create a scratch database and remove it. " +
		"Exit codes: 0 nothing critical, 1 critical, 2 wrong usage."
}

// Run reports all faults of the configuration. If there are none, Run tries everything that the configuration names.
func (c Command) Run(ctx context.Context, p *terminal.Process) error {
	if !c.Live && (c.User != "" || c.Wait != 0 || c.Report != "" || c.Confirm != "") {
		return terminal.NewUsageError("--user, --wait, --report and --confirm need --live.", "Add --live.")
	}
	if code, isDone := c.runAsServiceUser(ctx, p, usualExitCodes); isDone {
		return code
	}
	if c.Live {
		return c.runLive(ctx, p)
	}

	mode, _ := p.Env(asServiceVariable)
	verdict, err := c.checkInstallation(ctx, p, mode == verdictExitCodes)
	if mode == verdictExitCodes && err == nil {
		return encodeVerdict(verdict)
	}
	return err
}

// RunForVerdict is Run without --live. It also returns the worst severity, which is critical after an error.
// It prints the critical findings last, so that they stand beside the caller's verdict.
func (c Command) RunForVerdict(ctx context.Context, p *terminal.Process) (ops.Severity, error) {
	if code, isDone := c.runAsServiceUser(ctx, p, verdictExitCodes); isDone {
		return decodeVerdict(code)
	}
	return c.checkInstallation(ctx, p, true)
}

func (c Command) checkInstallation(
	ctx context.Context, p *terminal.Process, endsWithCritical bool,
) (verdict ops.Severity, _ error) {
	cfg, err := config.Load(c.Config, p.Env, config.Need{Slack: true})
	if faults, ok := errors.AsType[config.Faults](err); ok {
		// If only the tokens are missing, the databases can still be checked.
		cfg, err = config.Load(c.Config, p.Env, config.Need{})
		if err != nil {
			terminal.PrintError(p.Stderr, faults)
			return ops.Critical, terminal.ExitFailure
		}
	}
	if err != nil {
		return ops.Critical, err
	}
	var stateFindings []ops.Finding
	if cfg.ChangesDisabledError() == nil {
		stateFindings = state.CheckForLostTables(ctx, cfg)
		if err := state.CheckStateURL(ctx, cfg); err != nil {
			checkReport{"state", &stateFindings}.addError(err)
		}
		server, err := state.StartOrWaitForPrivateServer(ctx, cfg)
		if err != nil {
			checkReport{"state", &stateFindings}.addError(err)
		} else if server != nil {
			defer server.StopAndRemoveIfTemporary()
		} else {
			stateFindings = append(stateFindings, state.DescribeUseOfFirstDatabase(ctx, cfg)...)
		}
	}
	machine := scratchserver.NewMachine(cfg.UsesTemporaryServer())
	defer func() { _ = machine.Close() }() // the next start removes what stays

	findings := runChecks(ctx, noLimit, installationChecker{cfg}.listChecks(machine))
	findings = append(findings, stateFindings...)
	for _, f := range findings {
		verdict = max(verdict, f.Severity)
	}
	if endsWithCritical {
		findings = moveCriticalToEnd(findings)
	}
	return verdict, printFindings(p, findings)
}

func moveCriticalToEnd(findings []ops.Finding) []ops.Finding {
	isCritical := func(f ops.Finding) bool { return f.Severity == ops.Critical }
	return append(slices.DeleteFunc(slices.Clone(findings), isCritical), ops.Filter(findings, isCritical)...)
}

// splitFix gives recommended SQL its own lines. Any other fix stays on one, because its breaks may be a server's.
func splitFix(fix ops.Text) []ops.Text {
	if fix != nil && len(fix.Statements()) == 0 {
		return []ops.Text{fix}
	}
	return fix.Lines()
}

// printFindings prints the findings, and returns exit code 1 if one of them is critical. Findings contain texts of servers:
// a role's name may hold line breaks, and an error a password, so printFindings escapes and redacts all of them.
func printFindings(p *terminal.Process, findings []ops.Finding) (exitCodeIfCritical error) {
	width, hasCritical := 0, false
	for _, f := range findings {
		width = max(width, len(f.Title))
		hasCritical = hasCritical || f.Severity == ops.Critical
	}
	for _, f := range findings {
		fmt.Fprintf(p.Stdout, "%-*s  %-8s  %s\n", width, f.Title, severityLabels[f.Severity], ops.Printable(ops.Redact(f.Summary), terminal.MaxLineLength))
		marker := "→"
		for _, line := range splitFix(f.Fix) {
			text := ops.Printable(line.Verbatim(), maxFixLength)
			fmt.Fprintf(p.Stdout, "%-*s            %s %s\n", width, "", marker, text)
			marker = " "
		}
		if f.Why != "" {
			fmt.Fprintf(p.Stdout, "%-*s            (%s)\n", width, "", ops.Printable(ops.Redact(f.Why), terminal.MaxLineLength))
		}
	}
	return terminal.ExitFailureUnless(nil, !hasCritical)
}

// checkReport collects the findings about one subject.
type checkReport struct {
	title    string
	findings *[]ops.Finding
}

func (c checkReport) addFinding(severity ops.Severity, summary, fix string) {
	*c.findings = append(*c.findings,
		ops.Finding{Topic: ops.Topic{Title: c.title}, Severity: severity, Summary: summary, Fix: ops.Words(fix)})
}

func (c checkReport) addOK(summary string)            { c.addFinding(ops.OK, summary, "") }
func (c checkReport) addNote(summary, fix string)     { c.addFinding(ops.NoSeverity, summary, fix) }
func (c checkReport) addWarning(summary, fix string)  { c.addFinding(ops.Warning, summary, fix) }
func (c checkReport) addCritical(summary, fix string) { c.addFinding(ops.Critical, summary, fix) }

// addError adds a critical finding, which the caller may change. Unlike a message in Slack, the finding also shows the
// error's cause.
func (c checkReport) addError(err error) *ops.Finding {
	c.addCritical(err.Error(), "")
	f := &(*c.findings)[len(*c.findings)-1]
	if marked, ok := errors.AsType[*ops.Error](err); ok {
		f.Summary, f.Fix = marked.Message, marked.HintText()
		if marked.Cause != nil {
			lines := strings.Split(strings.ReplaceAll(terminal.MessageWithCauses(marked.Cause), "\t", ""), "\n")
			f.Why = strings.Join(slices.Compact(lines), " ") // several attempts often fail in the same way
		}
	}
	return f
}

// addAsWarnings adds findings about something that dbbot can work without, so none is worse than a warning. A dash separates
// title and summary, because ops.Redact would remove the text after the colon in "Secret JWT_SECRET:".
func (c checkReport) addAsWarnings(findings ...ops.Finding) {
	for _, f := range findings {
		f.Summary = f.Title + " — " + f.Summary
		f.Title = c.title
		f.Severity = min(f.Severity, ops.Warning)
		*c.findings = append(*c.findings, f)
	}
}

func (c checkReport) addErrorAsWarning(subject string, err error) {
	var findings []ops.Finding
	checkReport{subject, &findings}.addError(err)
	c.addAsWarnings(findings...)
}

type installationCheck struct {
	title string
	run   func(ctx context.Context, report checkReport)
}

type installationChecker struct{ config.Config }

// listChecks returns all checks, in the order in which their findings are printed.
func (ic installationChecker) listChecks(machine *scratchserver.Machine) []installationCheck {
	checks := []installationCheck{{"configuration", ic.checkConfigFile}, {"changes", ic.checkChangeAndAuditSettings}, {"Slack", ic.checkSlack}}
	add := func(title string, try func(context.Context, checkReport)) {
		checks = append(checks, installationCheck{title, try})
	}
	add("agents", ic.checkBreakGlassWithAgents)
	folders := services.MigrationFolders(ic.Config)
	for _, d := range ic.Databases {
		for _, role := range []struct {
			setting string
			url     ops.Secret
		}{{"", d.URL}, {" migrate_url", d.MigrateURL}, {" backup_url", d.BackupURL}, {" restore_url", d.RestoreURL}} {
			if role.url == "" {
				continue
			}
			add(d.Name+role.setting, func(ctx context.Context, report checkReport) {
				access, isConnected := ic.checkConnection(ctx, report, role.url)
				if isConnected && role.setting == "" {
					access.reportReadingRoleRights(report)
				}
			})
		}
		add(d.Name, func(ctx context.Context, report checkReport) { ic.checkDistance(ctx, report, d) })
		add(d.Name+" query_url", func(ctx context.Context, report checkReport) { ic.checkQueryRole(ctx, report, d) })
		if d.Migrations != nil {
			add(d.Name+" migrations", func(_ context.Context, report checkReport) { checkMigrationFiles(report, folders[d.Name]) })
			add(d.Name+" migrations", func(ctx context.Context, report checkReport) {
				ic.checkMigrationAccess(ctx, report, d, folders[d.Name])
			})
			add(d.Name+" rehearsals", func(ctx context.Context, report checkReport) {
				ic.checkRehearsalServer(ctx, report, d, machine)
			})
		}
		add(d.Name+" migrations", func(ctx context.Context, report checkReport) { checkStatusesAndModels(ctx, report, d, folders[d.Name]) })
		if d.Backup != nil {
			add(d.Name+" backups", func(ctx context.Context, report checkReport) {
				ic.checkCanTakeBackups(ctx, report, d, machine)
			})
		}
		if d.Migrations != nil || d.Backup != nil {
			add(d.Name, func(ctx context.Context, report checkReport) { ic.checkMissingRights(ctx, report, d) })
		}
		add(d.Name, func(ctx context.Context, report checkReport) {
			report.addAsWarnings(endpoint.Findings(endpoint.NewChecker().CheckAll(ctx, d.Health))...)
			report.addAsWarnings(d.SecretFindings()...)
		})
		add(d.Name, func(_ context.Context, report checkReport) {
			ic.checkRecommendedSettings(report, d)
			ic.checkPolicySteps(report, d)
		})
		if provider := services.NewProvider(ic.Config, d); provider != nil {
			add(d.Name, func(ctx context.Context, report checkReport) { ic.checkProvider(ctx, report, provider) })
		}
	}
	for _, a := range ic.Apps {
		add(a.Name, func(ctx context.Context, report checkReport) { ic.checkVercel(ctx, report, a) })
		add(a.Name, func(ctx context.Context, report checkReport) { ic.checkSentry(ctx, report, a) })
	}
	add("tokens", ic.checkTokens)
	add("status page", ic.checkStatusPages)
	if ic.hasStateDatabase() {
		add("state", ic.checkStateDatabase)
	}
	return append(checks, installationCheck{"Redis", ic.checkRedis})
}

// runChecks runs at most maxParallel checks at the same time, and returns their findings in the order of the checks.
func runChecks(ctx context.Context, maxParallel int, checks []installationCheck) []ops.Finding {
	findings := make([][]ops.Finding, len(checks))
	var group errgroup.Group
	group.SetLimit(maxParallel)
	for i, c := range checks {
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, checkTimeout)
			defer cancel()
			c.run(ctx, checkReport{c.title, &findings[i]})
			return nil
		})
	}
	_ = group.Wait() // a failed check adds a finding and returns no error
	return slices.Concat(findings...)
}

// checkConfigFile reports what can be judged without a connection.
func (ic installationChecker) checkConfigFile(_ context.Context, report checkReport) {
	report.addOK(fmt.Sprintf("%s: %s", cmp.Or(ic.Path, "no file, only the environment"), ops.FormatCount(len(ic.Databases), "database")))
	if ic.Policy == nil {
		checkReport{"policy", report.findings}.addNote("no policy: every full member can ask questions", "")
	}
	*report.findings = append(*report.findings, ic.Warnings()...)
}

func checkMigrationFiles(report checkReport, folder planner.Folder) {
	if folder.Repository == nil {
		if problem := terminal.ExplainUnreadableFolder(folder.Dir); problem != "" {
			report.addCritical(problem, "Correct migrations.dir or the rights of the folder. The path is relative to the configuration file.")
			return
		}
	}
	if folder.Tool == planner.Drizzle && folder.Repository == nil {
		config, err := planner.FindDrizzleConfig(folder.Dir)
		reportDrizzleConfig(report, config, err)
	}
	set, err := folder.Load()
	commit := set.Commit
	switch {
	case err != nil:
		report.addError(err)
	case set.UnreachableReason() != "":
		report.addCritical("dbbot cannot read new migrations, and only has those of "+commit.ShortID()+".",
			set.UnreachableReason())
	case len(set.Faults) > 0:
		report.addCritical(strings.Join(set.Faults[:min(len(set.Faults), 3)], " "),
			"Correct the files. Until then, dbbot applies nothing from "+folder.Dir+".")
	case len(set.BranchConflicts) > 0:
		report.addWarning(set.BranchConflicts[0].String(), "To see which of them you can delete: /db migrate status")
	case len(set.Notes) > 0:
		report.addWarning(strings.Join(set.Notes[:min(len(set.Notes), 3)], " "), "")
	case commit != nil:
		report.addOK(ops.FormatCount(len(set.Migrations), "migration") + " at " + commit.ShortID() + " of " + commit.Branch +
			", “" + commit.Subject + "” by " + commit.Author)
	}
}

// reportDrizzleConfig warns before drizzle-kit push 1.0 drops dbbot's own schema.
func reportDrizzleConfig(report checkReport, config planner.DrizzleConfig, readErr error) {
	if readErr != nil {
		report.addErrorAsWarning("drizzle.config", readErr)
	} else if config.Path != "" && !config.HasSchemaFilter {
		report.addWarning("drizzle-kit push would drop the schema "+ownership.RecordSchema+
			", in which dbbot records its migrations and saves values for Undo",
			"Add schemaFilter: ['public'] to "+config.Path+".")
	}
}
