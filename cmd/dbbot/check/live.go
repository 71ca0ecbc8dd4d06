package check

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/cmd/dbbot/version"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/rest"
)

// liveReportFile is the default of --report.
const liveReportFile = "dbbot-live-check.json"

// liveReport is for bug reports. It contains no secret, name, id or text of the installation or of a service.
type liveReport struct {
	Version string     `json:"version"`
	Steps   []liveStep `json:"steps"`
}

type liveStep struct {
	ID         string   `json:"id"` // the service, a dot and a constant
	Result     string   `json:"result"`
	Code       string   `json:"code,omitempty"` // Slack's error code, or a constant that explains the result
	HTTPStatus int      `json:"http_status,omitempty"`
	Fields     []string `json:"fields,omitempty"` // JSON pointers to what Slack refused
}

// needsPersonCode marks a step whose result only a person can see.
const needsPersonCode = "needs_person"

// serviceTitles has the title for the first part of a step's id. All have the same width.
var serviceTitles = map[string]string{"slack": "Slack ", "vercel": "Vercel", "github": "GitHub", "neon": "Neon  "}

// liveChecker is `dbbot check --live`. It tries what reading cannot prove, and prints each result at once.
type liveChecker struct {
	config      config.Config
	process     *terminal.Process
	steps       []liveStep
	hasCritical bool
	ctx         context.Context // ends with Ctrl-C
}

// runLive changes nothing before the operator has confirmed.
func (c Command) runLive(ctx context.Context, p *terminal.Process) error {
	if c.Wait < 0 {
		return terminal.NewUsageError("--wait must not be negative.", "Give a number of seconds.")
	}
	cfg, err := config.Load(c.Config, p.Env, config.Need{Slack: true})
	if err != nil {
		return err
	}
	checker := &liveChecker{config: cfg, process: p, ctx: ctx}
	slackTest, err := newLiveSlackTest(ctx, checker, c.User)
	if err != nil {
		return err
	}
	if err := p.Confirm(ctx, "yes", c.Confirm, checker.describeEffects(slackTest.operator)); err != nil {
		return err
	}

	slackTest.validateSamples(ctx)
	slackTest.tryMessages(ctx, c.clickTimeout())
	checker.checkServices(ctx)

	checker.writeReport(c.reportFile())
	if ctx.Err() != nil {
		return &ops.Error{Message: "The live check was stopped. The report has only the finished steps."}
	}
	return terminal.ExitFailureUnless(nil, !checker.hasCritical)
}

func (lc *liveChecker) describeEffects(operator ops.Person) string {
	lines := []string{
		"The live check changes no data and no release. It takes about two minutes.",
		"- It sends messages and a file to " + ops.PrintableName(operator.Name) + " in Slack, who presses a button.",
	}
	if database, _, isNeon := findNeonDatabase(lc.config); isNeon {
		lines = append(lines, "- It creates a Neon branch of "+database+", connects to it and deletes it. Neon may bill this minute.")
	}
	return strings.Join(append(lines, "- It only reads from Vercel and GitHub."), "\n")
}

// record prints a finding, and adds its step to the report. The finding's text stays in the terminal.
func (lc *liveChecker) record(step liveStep, finding ops.Finding) {
	if lc.ctx.Err() != nil && finding.Severity != ops.OK && step.ID != deleteBranchStep { // the failure says nothing about the service
		return
	}

	service, _, _ := strings.Cut(step.ID, ".")
	finding.Title = serviceTitles[service]
	if printFindings(lc.process, []ops.Finding{finding}) != nil {
		lc.hasCritical = true
	}

	step.Result = severityLabels[finding.Severity]
	lc.steps = append(lc.steps, step)
}

// recordOutcome records whether a goal was reached, for example "post a message".
func (lc *liveChecker) recordOutcome(id, goal string, err error) (isOK bool) {
	if err != nil {
		lc.record(describeFailure(id, goal, ops.Critical, err))
		return false
	}
	lc.record(liveStep{ID: id}, ops.Finding{Severity: ops.OK, Summary: "dbbot can " + goal})
	return true
}

func describeFailure(id, goal string, severity ops.Severity, err error) (liveStep, ops.Finding) {
	finding := checkReport{findings: new([]ops.Finding)}.addError(err)
	finding.Severity, finding.Summary = severity, "dbbot could not "+goal+". "+finding.Summary
	return liveStep{ID: id, Code: slack.RefusalCode(err), HTTPStatus: rest.RefusalStatus(err)}, *finding
}

// writeReport prints the report if it cannot write the file, so that the results are not lost.
func (lc *liveChecker) writeReport(file string) {
	const advice = "It contains no secrets, names or data. Attach it to a bug report."
	report, _ := json.MarshalIndent(liveReport{Version: version.String(), Steps: lc.steps}, "", "  ") // cannot fail for these types
	report = append(report, '\n')

	file = terminal.AbsolutePath(file)
	if err := os.WriteFile(file, report, 0o644); err != nil {
		fmt.Fprintf(lc.process.Stdout, "\nThe report could not be written to %s: %s.\n%s\n%s",
			file, terminal.InnermostErrorMessage(err), advice, report)
		return
	}
	fmt.Fprintf(lc.process.Stdout, "\nThe report is in %s.\n%s\n", file, advice)
}

// liveArguments returns the flags of the live check, for a check that runs as another user.
func (c Command) liveArguments() []string {
	if !c.Live {
		return nil
	}
	args := []string{"--live", "--wait", strconv.Itoa(c.Wait)}
	for _, flag := range [][]string{{"--user", c.User}, {"--confirm", c.Confirm}} {
		if flag[1] != "" {
			args = append(args, flag...)
		}
	}
	if c.Report != "" {
		args = append(args, "--report", terminal.AbsolutePath(c.Report))
	}
	return args
}

func (c Command) reportFile() string { return cmp.Or(c.Report, liveReportFile) }

func (c Command) clickTimeout() time.Duration {
	const defaultSeconds, maxSeconds = 120, 600
	return time.Duration(min(cmp.Or(c.Wait, defaultSeconds), maxSeconds)) * time.Second
}
