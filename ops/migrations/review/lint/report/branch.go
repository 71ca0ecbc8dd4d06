package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// BranchChanges are the changed files of a checkout, compared with the commit where its branch began.
type BranchChanges struct {
	AllAreNew       bool   // true if nothing was compared, so that every migration counts as new
	FolderPrefix    string // the path of the migrations from the root of the repository, with a slash at the end
	BaseDescription string // the branch or commit for the comparison, as the end of a sentence
	Files           map[string]gitChange
	// TargetBranch is the branch into which this one will be merged, and TargetFiles are the files that it has added since.
	TargetBranch      string
	TargetFiles       []string
	TargetNewest      planner.Migration // the newest one in Drizzle's journal of the target branch; zero if there is none
	TargetUnknownHint string            // why TargetFiles is unknown, and how to solve that; empty if it is known
}

// gitChange is the change of one file. The zero value means no change.
type gitChange struct {
	status  byte
	oldPath string // of a renamed file
	oldSQL  string // of a modified migration
}

// The letters for changes in the output of git.
const (
	gitAdded    = 'A'
	gitModified = 'M'
	gitDeleted  = 'D'
	gitRenamed  = 'R'
)

// runGit runs a git command that only reads.
func runGit(ctx context.Context, dir string, args ...string) (string, error) {
	args = append([]string{"-C", dir, "-c", "core.fsmonitor=false", "--no-optional-locks"}, args...)
	out, err := exec.CommandContext(ctx, "git", args...).Output()
	return strings.TrimSuffix(string(out), "\n"), err
}

// WithoutComparison returns the changes if every migration counts as new. Without git, it assumes that dbbot runs at the root of the repository,
// as CI systems do.
func WithoutComparison(ctx context.Context, dir string) BranchChanges {
	prefix, err := runGit(ctx, dir, "rev-parse", "--show-prefix")
	if err != nil {
		prefix = ""
		if dir = filepath.Clean(dir); filepath.IsLocal(dir) && dir != "." {
			prefix = filepath.ToSlash(dir) + "/"
		}
	}
	return BranchChanges{AllAreNew: true, FolderPrefix: prefix}
}

// CompareBranch compares the folder with the commit where the current branch began: the first of the candidates that git knows.
// targetBranch is the branch into which the current one will be merged; empty means that candidate.
func CompareBranch(ctx context.Context, dir string, baseCandidates []string, targetBranch string) (b BranchChanges, err error) {
	b.FolderPrefix, err = runGit(ctx, dir, "rev-parse", "--show-prefix")
	if err != nil {
		reason := "git does not answer"
		if exitError, ok := errors.AsType[*exec.ExitError](err); ok {
			reason = ops.RedactedExcerpt(strings.TrimSpace(string(exitError.Stderr)))
		}
		return b, &ops.Error{
			Message: "git does not tell which migrations are new: " + strings.TrimSuffix(reason, ".") + ".",
			Hint:    "Start it in a checkout, or judge all of them with --all.",
		}
	}
	base, ref := "", ""
	for _, ref = range baseCandidates {
		base, err = runGit(ctx, dir, "merge-base", "HEAD", ref)
		if err == nil {
			break
		}
	}
	if err != nil {
		return b, &ops.Error{
			Message: "git does not know where this branch began.",
			Hint: "Fetch the whole history: fetch-depth: 0 for GitHub's checkout, GIT_DEPTH: 0 at GitLab. " +
				"Or name a commit with --base, or judge all with --all.",
		}
	}
	b.BaseDescription = " that " + ops.PrintableName(ref) + " lacks"
	b.TargetBranch = cmp.Or(targetBranch, ref)
	b.listFilesAddedByTarget(ctx, dir, base)
	changed, err := runGit(ctx, dir, "diff", "--name-status", "--no-ext-diff", "-M100%", "-z", base)
	if err != nil {
		return b, err
	}
	newFiles, err := runGit(ctx, dir, "ls-files", "--others", "--exclude-standard", "--full-name", "-z")
	b.Files = parseNameStatus(changed)
	for _, file := range strings.FieldsFunc(newFiles, func(r rune) bool { return r == 0 }) {
		b.Files[file] = gitChange{status: gitAdded}
	}
	for file, change := range b.Files {
		if err == nil && change.status == gitModified && strings.HasPrefix(file, b.FolderPrefix) && strings.HasSuffix(file, ".sql") {
			change.oldSQL, err = runGit(ctx, dir, "show", base+":"+file)
			b.Files[file] = change
		}
	}
	return b, err
}

// listFilesAddedByTarget finds the files that the target branch has added to the folder since this branch began. The target branch may be
// missing in the checkout.
func (b *BranchChanges) listFilesAddedByTarget(ctx context.Context, dir, base string) {
	output, err := runGit(ctx, dir, "diff", "--name-only", "--no-renames", "--diff-filter=A", "-z", base, b.TargetBranch, "--", ".")
	if err != nil {
		b.TargetUnknownHint = fmt.Sprintf("%s is not in this checkout, so its latest migrations are unknown. "+
			"Fetch it with: git fetch origin %[2]s:refs/remotes/origin/%[2]s",
			ops.PrintableName(b.TargetBranch), strings.TrimPrefix(b.TargetBranch, "origin/"))
	}
	b.TargetFiles = strings.FieldsFunc(output, func(r rune) bool { return r == 0 })
	journal, err := runGit(ctx, dir, "show", b.TargetBranch+":./meta/_journal.json")
	if err == nil {
		b.TargetNewest = planner.FindNewestInDrizzleJournal(journal)
	}
}

// isOvertaken reports whether a migration has a lower version than the newest one, which may be zero.
func isOvertaken(tool planner.Tool, m, newest planner.Migration) bool {
	if newest.Up == nil {
		return false
	}

	version, _ := tool.ParseFileVersion(m.Up.Path)
	newestVersion, _ := tool.ParseFileVersion(newest.Up.Path)
	return version < newestVersion
}

// judgeOlderFile returns the level and the consequence of a new file with an older version, if the tool minds one.
func judgeOlderFile(tool planner.Tool) (effect Finding, needsOrder bool) {
	definition := tool.Definition()
	effect = Finding{Level: lint.Severe, Why: definition.Advice.NewOlderFile}
	if definition.RunsOlderFiles {
		effect.Level = lint.Warning
	}
	return effect, effect.Why != ""
}

// targetConflictFindings finds new migrations that cannot run after the merge, because the target branch has added others since.
func (b BranchChanges) targetConflictFindings(set planner.MigrationSet) (findings []Finding) {
	outOfOrder, needsOrder := judgeOlderFile(set.Tool)
	for _, m := range set.Migrations {
		if m.Up == nil || b.Files[b.FolderPrefix+m.Up.Path].status != gitAdded {
			continue
		}
		version, _ := set.Tool.ParseFileVersion(m.Up.Path)
		for _, file := range b.TargetFiles {
			other, hasVersion := set.Tool.ParseFileVersion(strings.TrimPrefix(file, b.FolderPrefix))
			if !hasVersion || file == b.FolderPrefix+m.Up.Path {
				continue
			}
			f := Finding{Level: lint.Severe, File: b.FolderPrefix + m.Up.Path}
			otherName := ops.PrintableName(path.Base(file)) + ", which " + ops.PrintableName(b.TargetBranch) + " has now"
			switch {
			case other == version:
				f.Rule, f.What = "duplicate-version", ops.PrintableName(m.Name)+" has the version of "+otherName+"."
				f.Why = "After the merge, no migration can run. Give it a higher number."
			case other > version && needsOrder:
				f.Rule, f.What = "out-of-order", ops.PrintableName(m.Name)+" is older than "+otherName+"."
				f.Level, f.Why = outOfOrder.Level, outOfOrder.Why
			default:
				continue
			}
			findings = append(findings, f)
			break
		}
	}
	return findings
}

// parseNameStatus parses the output of git diff --name-status -z.
func parseNameStatus(output string) map[string]gitChange {
	changes := map[string]gitChange{}
	fields := strings.Split(output, "\x00")
	for len(fields) > 1 {
		change, path := gitChange{status: fields[0][0]}, fields[1]
		fields = fields[2:]
		if change.status == gitRenamed { // the new path follows the old one
			change.oldPath, path = path, fields[0]
			fields = fields[1:]
		}
		changes[path] = change
	}
	return changes
}

// SplitSteps returns the new migrations, and the earlier ones.
func (b BranchChanges) SplitSteps(set planner.MigrationSet) (steps, earlier []lint.ParsedStep) {
	for _, m := range set.Migrations {
		if m.Up == nil {
			continue
		}
		parsed := lint.ParsedStep{Step: planner.Step{Migration: m, To: m.Name}, Script: m.Up.Parse()}
		if b.AllAreNew || b.Files[b.FolderPrefix+m.Up.Path].status == gitAdded {
			steps = append(steps, parsed)
		} else {
			earlier = append(earlier, parsed)
		}
	}
	return steps, earlier
}

// FileChangeFindings finds changes to migrations that may have run already, since the base of the branch may be deployed. It
// also finds files that the migration tool refuses or ignores.
func (b BranchChanges) FileChangeFindings(set planner.MigrationSet) (findings []Finding) {
	add := func(rule string, level lint.Level, file, what, why string) {
		findings = append(findings, Finding{Rule: rule, Level: level, File: file, What: what, Why: why})
	}
	for _, fault := range set.Faults {
		add("folder", lint.Severe, "", fault, "Nothing runs until that is mended.")
	}
	for _, name := range set.IgnoredFiles {
		if b.Files[b.FolderPrefix+name].status == gitAdded {
			add("ignored-file", lint.Warning, b.FolderPrefix+name, string(set.Tool)+" ignores "+ops.PrintableName(name)+".",
				"It never runs. "+set.Tool.ExplainIgnoredFiles())
		}
	}
	findings = append(findings, b.drizzleSkipFindings(set)...)
	findings = append(findings, b.conflictFindings(set)...)

	outOfOrder, needsOrder := judgeOlderFile(set.Tool)
	var newest planner.Migration // of those that the base has
	for _, m := range slices.Backward(set.Migrations) {
		if m.Up == nil || b.AllAreNew {
			continue
		}
		file, name := b.FolderPrefix+m.Up.Path, ops.PrintableName(m.Name)
		change := b.Files[file]
		switch {
		case change.status == 0 && newest.Name == "":
			newest = m
		case change.status == gitAdded && needsOrder && isOvertaken(set.Tool, m, newest):
			what := name + " is older than " + ops.PrintableName(newest.Name) + "."
			add("out-of-order", outOfOrder.Level, file, what, outOfOrder.Why)
		case change.status == gitModified && path.Ext(file) == ".go": // code changes with its imports
		case change.status == gitModified && !isRuleAllowed(m, "edited-migration"):
			if f := describeEdit(set.Tool, set.Tool.ExtractUpSQL(change.oldSQL), string(m.Up.SQL)); f.What != "" {
				add("edited-migration", f.Level, file, name+f.What, f.Why)
			}
		case change.status == gitRenamed && isRenameRecognized(set.Tool, change.oldPath, m):
		case change.status == gitRenamed && b.migrationName(set.Tool, change.oldPath) != b.migrationName(set.Tool, file):
			oldName := ops.PrintableName(b.migrationName(set.Tool, change.oldPath))
			add("renamed-migration", lint.Severe, file, name+" was "+oldName+" when it was merged.",
				"Databases that have it under the old name would run it again. Give it its name back.")
		}
	}
	findings = append(findings, b.targetConflictFindings(set)...)
	for _, file := range slices.Sorted(maps.Keys(b.Files)) {
		isUp := strings.HasSuffix(file, ".sql") && !strings.HasSuffix(file, "down.sql") || path.Base(file) == "ops.json"
		if b.Files[file].status == gitDeleted && isUp && strings.HasPrefix(file, b.FolderPrefix) {
			add("deleted-migration", lint.Warning, file, ops.PrintableName(b.migrationName(set.Tool, file))+" was deleted after it had been merged.",
				"Databases that have it then know a migration that the folder does not.")
		}
	}
	return findings
}

func isRenameRecognized(tool planner.Tool, oldPath string, m planner.Migration) bool {
	definition := tool.Definition()
	if definition.ListsOnlyVersions {
		return definition.RecordedVersion(planner.Migration{Name: path.Base(oldPath)}) == definition.RecordedVersion(m)
	}
	return definition.RecognizesRenames
}

// describeEdit says what follows from the edit of a merged migration. What continues the sentence after its name, and is empty if only line ends
// have changed, which no tool notices.
func describeEdit(tool planner.Tool, oldSQL, newSQL string) Finding {
	const otherComments = " has other comments or spaces than when it was merged."
	normalize := func(sql string) string { return strings.TrimSuffix(strings.ReplaceAll(sql, "\r\n", "\n"), "\n") }
	switch {
	case normalize(oldSQL) == normalize(newSQL):
		return Finding{}
	case !ops.HasSameSQLTokens(oldSQL, newSQL):
		return Finding{
			Level: lint.Severe, What: " was edited after it had been merged.",
			Why: "Databases that have it do not run it again, and differ from new ones. Write a new migration instead.",
		}
	case tool.Definition().Advice.EditedComment != "":
		return Finding{Level: lint.Warning, What: otherComments, Why: tool.Definition().Advice.EditedComment}
	}
	why := tool.Definition().DisplayName + " does not notice that, and no database differs. " +
		"dbbot shows the file as edited."
	return Finding{Level: lint.Note, What: otherComments, Why: why}
}

// conflictFindings finds migrations of two branches that contradict each other. They are severe if this branch has added one of them.
func (b BranchChanges) conflictFindings(set planner.MigrationSet) (findings []Finding) {
	file := func(name string) string { return b.FolderPrefix + name + "/migration.sql" }
	isNew := func(name string) bool { return b.Files[file(name)].status == gitAdded }
	for _, c := range set.BranchConflicts {
		f := Finding{Rule: "contradicting-branches", Level: lint.Warning, File: file(c.Migrations[1]), What: c.String(), Why: c.Advice(isNew)}
		if slices.ContainsFunc(c.Migrations[:], isNew) {
			f.Level = lint.Severe
		}
		findings = append(findings, f)
	}
	return findings
}

// drizzleSkipFindings finds new migrations that Drizzle before 1.0 never runs in databases that have a newer one.
func (b BranchChanges) drizzleSkipFindings(set planner.MigrationSet) (findings []Finding) {
	if set.Tool != planner.Drizzle || b.AllAreNew {
		return nil
	}
	newest := b.TargetNewest // of those that databases may have
	for _, m := range set.Migrations {
		if b.Files[b.FolderPrefix+m.Up.Path].status != gitAdded && m.Version > newest.Version {
			newest = m
		}
	}
	for _, m := range set.Migrations {
		file := b.FolderPrefix + m.Up.Path
		if b.Files[file].status == gitAdded && m.Version <= newest.Version && !m.HasOwnDirectory() {
			findings = append(findings, Finding{
				Rule: "out-of-order", Level: lint.Severe, File: file,
				What: ops.PrintableName(m.Name) + " was generated before " + ops.PrintableName(newest.Name) + ".",
				Why:  "drizzle-kit silently skips it in databases that have the newer one. Generate it again, or raise its time in meta/_journal.json.",
			})
		}
	}
	return findings
}

// isRuleAllowed reports whether a comment in the migration allows the rule and gives a reason.
func isRuleAllowed(m planner.Migration, rule string) bool {
	return slices.ContainsFunc(m.Up.Parse().AllowComments, func(c script.AllowComment) bool {
		return c.Rule == rule && c.Reason != ""
	})
}

// migrationName returns the name by which the tool identifies a migration, which does not depend on the folder's place.
func (b BranchChanges) migrationName(tool planner.Tool, file string) string {
	if tool.Definition().UsesDirectories || path.Base(file) == "migration.sql" {
		return path.Base(path.Dir(file))
	}
	return path.Base(file)
}
