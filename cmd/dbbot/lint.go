package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/report"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/livefacts"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
)

type lintNewMigrationsCommand struct {
	terminal.ServerFlag
	terminal.ConfigFlag
	Folder   string `arg:"" optional:"" help:"The folder of the migrations, or a folder above it. Default: the current folder."`
	All      bool   `help:"Check all migrations, not only the new ones. This needs no git."`
	Base     string `placeholder:"REF" help:"The branch or commit to compare with. Default: the target of the pull request, otherwise main."`
	Format   string `default:"text" enum:"text,github,gitlab,sarif,json" help:"The output format, for people or for programs."`
	Rehearse string `placeholder:"DATABASE" help:"Also try the new migrations on rows of this database, which needs rehearse: rows in dbbot.yml."`
	FailOn   string `default:"severe" enum:"severe,warning,note,never" help:"The lowest severity that gives exit code 1."`
}

func (lintNewMigrationsCommand) Help() string {
	return `If PostgreSQL's server is installed, dbbot runs the earlier and the new files in a temporary database.
With --server, it also considers the size and the use of the tables.

To ignore a rule for one statement, write this comment above the statement:

    -- dbbot:allow <rule> <reason>

Exit codes: 0 no severe finding, 1 severe findings, 2 unknown or wrong usage.`
}

func (l lintNewMigrationsCommand) Run(ctx context.Context, p *terminal.Process) error {
	dir := cmp.Or(l.Folder, ".")
	folders, err := planner.FindFoldersToLint(dir)
	if err != nil {
		return newLintError(err)
	}
	server, err := l.ServerURL(p)
	if err != nil {
		return newLintError(err)
	}
	if len(folders) > 1 && server != "" {
		return newLintError(planner.NewSeveralFoldersError(dir, folders))
	}
	if len(folders) == 0 {
		folders = []planner.Folder{{Tool: planner.GolangMigrate, Dir: dir}}
	}
	r := report.Report{}
	for _, folder := range folders {
		if err := l.lintFolder(ctx, p, folder, &r); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return newLintError(&ops.Error{Message: "The check was interrupted.", Cause: ctx.Err()})
	}
	slices.SortStableFunc(r.Findings, func(a, b report.Finding) int { return levelRank(a.Level) - levelRank(b.Level) })
	if path, _ := p.Env("GITHUB_STEP_SUMMARY"); path != "" && l.Format == "github" {
		if err := r.AppendJobSummary(path); err != nil {
			fmt.Fprintln(p.Stderr, "The job summary could not be written: "+terminal.InnermostErrorMessage(err)+".")
		}
	}
	failRank := levelRank(lint.Level(l.FailOn)) // -1 for never
	isGood := len(r.Findings) == 0 || levelRank(r.Findings[0].Level) > failRank
	return terminal.ExitFailureUnless(r.Print(p.Stdout, p.Stderr, l.Format), isGood)
}

// lintFolder adds the findings of one folder to the report.
func (l lintNewMigrationsCommand) lintFolder(ctx context.Context, p *terminal.Process, folder planner.Folder, r *report.Report) error {
	set, err := folder.Load()
	if err != nil {
		return newLintError(err)
	}
	if len(set.Migrations)+len(set.Faults) == 0 {
		message := "There are no migrations in the folder " + ops.PrintableName(folder.Dir) + "."
		return terminal.NewUsageError(message, "Add the folder of the migrations: dbbot lint prisma/migrations")
	}
	var branch report.BranchChanges
	if l.All {
		branch = report.WithoutComparison(ctx, folder.Dir)
	} else {
		branch, err = report.CompareBranch(ctx, folder.Dir, l.baseCommitCandidates(p), l.targetBranch(p))
		if err != nil {
			return newLintError(err)
		}
		if branch.TargetUnknownHint != "" {
			fmt.Fprintln(p.Stderr, branch.TargetUnknownHint)
		}
	}
	r.BaseDescription, r.MigrationFolder = branch.BaseDescription, path.Clean(branch.FolderPrefix)
	for _, f := range branch.FileChangeFindings(set) {
		f.File = cmp.Or(f.File, strings.TrimSuffix(branch.FolderPrefix, "/"))
		r.Findings = append(r.Findings, f)
	}
	steps, earlier := branch.SplitSteps(set)
	facts, err := l.readTableFacts(ctx, p, folder.Tool, steps)
	if err != nil {
		return newLintError(err)
	}
	r.Migrations += len(steps)
	plans := [][]lint.ParsedStep{steps}
	if l.All { // each migration is checked as if it were the only new one
		plans = slices.Collect(slices.Chunk(steps, 1))
	}
	if len(steps) > 0 {
		r.AddReplay(replayFolder(ctx, rehearse.Folder{
			Earlier:        earlier,
			Plans:          plans,
			IsOfSupabase:   folder.Tool.Definition().ImpliesSupabase,
			MayLackObjects: facts.Tables != nil || len(set.Faults) > 0,
		}))
	}
	if facts.Tables == nil {
		facts = schema.FolderFacts(folder.Tool.Definition().ImpliesSupabase)
		facts.Tool = folder.Tool
	} else {
		earlier = nil // the server has them
		for i := range steps {
			steps[i].Traces = nil // its schema counts, which may differ
		}
	}
	facts.History = apply.Options{Tool: folder.Tool, Table: folder.Table}.HistoryTable()
	for _, f := range lint.CheckHistory(earlier, plans, facts) {
		if l.All && facts.Tables != nil && f.PredictsRefusal() { // the server has the migration already
			continue
		}
		if f.AllowReason != "" {
			r.Allowed++
			continue
		}
		file := steps[f.Step].Step.File()
		r.Findings = append(r.Findings, report.Finding{
			Rule: f.Rule, Level: f.Level, File: branch.FolderPrefix + file.Path, Line: file.SourceLine(f.Line),
			Table: f.Table, What: f.Message, Why: f.Why, Safe: f.SaferSQL,
		})
	}
	if l.Rehearse == "" {
		return nil
	}
	findings, err := l.rehearseOnRows(ctx, p, set, steps)
	if err != nil {
		return newLintError(err)
	}
	for _, f := range findings {
		f.File = branch.FolderPrefix + f.File
		r.Findings = append(r.Findings, f)
	}
	return nil
}

// newLintError returns exit code 2, because nothing was checked. Exit code 1 is for findings.
func newLintError(err error) error {
	hint := ""
	if fault, ok := errors.AsType[*ops.Error](err); ok {
		hint = fault.Hint
	}
	return terminal.NewUsageError(ops.ErrorMessage(err, "The migrations could not be checked."), hint)
}

// levelRank returns 0 for the worst severity, higher numbers for less severe ones, and -1 for an unknown one.
func levelRank(s lint.Level) int {
	return slices.Index([]lint.Level{lint.Severe, lint.Warning, lint.Note}, s)
}

// baseCommitCandidates returns the branches and commits that the current branch may have begun from, the most likely first.
func (l lintNewMigrationsCommand) baseCommitCandidates(p *terminal.Process) []string {
	if l.Base != "" {
		return []string{l.Base}
	}
	var candidates []string
	if sha, _ := p.Env("CI_MERGE_REQUEST_DIFF_BASE_SHA"); sha != "" { // set by GitLab
		candidates = append(candidates, sha)
	}
	if target, _ := p.Env("GITHUB_BASE_REF"); target != "" {
		candidates = append(candidates, "origin/"+target)
	}
	return append(candidates, "origin/HEAD", "origin/main", "origin/master", "main", "master")
}

// targetBranch returns the target branch of a merge request at GitLab, which otherwise gives only the commit where the branch began.
func (l lintNewMigrationsCommand) targetBranch(p *terminal.Process) string {
	if name, _ := p.Env("CI_MERGE_REQUEST_TARGET_BRANCH_NAME"); name != "" && l.Base == "" {
		return "origin/" + name
	}
	return ""
}

// readTableFacts reads the size and use of tables from the server, if one was given.
func (l lintNewMigrationsCommand) readTableFacts(ctx context.Context, p *terminal.Process, tool planner.Tool, steps []lint.ParsedStep) (schema.Facts, error) {
	server, err := l.ServerURL(p)
	if err != nil || server == "" {
		return schema.Facts{}, err
	}
	options := apply.Options{Alias: "the database", URL: server, Setting: "--server", Tool: tool}
	conn, err := apply.Open(ctx, options)
	if err != nil {
		return schema.Facts{}, err
	}
	defer conn.Close()
	reader := livefacts.NewReader(conn)
	facts, err := reader.ReadFacts(ctx, lint.MentionedRelations(steps))
	if err == nil {
		facts.EstimatedRows = reader.EstimateChangedRows(ctx, lint.RowEstimateQueries(steps, facts))
	}
	return facts, err
}
