package demo

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// shopCommit is a commit in the shop's repository.
type shopCommit struct {
	name            string // of its build, and of its branch if it is not merged
	author, subject string
	migrations      string // a pattern for the embedded migrations that it adds; empty if it changes only code
	age             time.Duration
}

// The branch main has these commits when the demo begins, and Vercel has built each of them.
var (
	outdatedRelease = shopCommit{"basket", "Ana", "Baskets remember the colour", "00000[12]*", 70 * time.Hour}
	goodRelease     = shopCommit{"carts", "Ana", "Carts in a table of their own", "000003*", 43 * time.Hour}
	failedBuild     = shopCommit{"typo", "Ben", "Fix the spelling of teapots", "", 12 * time.Minute}
)

// Each of these branches contains the ones before it, so they can be merged in any order without a conflict.
var (
	giftNotes   = shopCommit{"gift-notes", "Ana", "Gift notes", "000004*", 0}
	ordersByDay = shopCommit{"orders-by-day", "Ana", "Orders by day", "000005*", 0}           // it finds its table in use
	fewerStates = shopCommit{"fewer-states", "Ana", "Fewer states of an order", "000006*", 0} // it finds conflicting rows
)

// The migration of renameStock drops and adds the column, as Prisma's does after a field was renamed.
var renameStock = shopCommit{"rename-stock", "Ana", "Rename stock to in_stock", "000007*", 0}

const renameStockMigration = 7

// The migration of teapotSale passes its checks, but its integer division makes the teapots free.
var teapotSale = shopCommit{"teapot-sale", "Ana", "Take 20% off teapots", "000008*", 0}

const teapotSaleMigration = 8

// The checkout of badRelease uses a column that goodRelease has dropped. checkoutFix follows it.
var (
	badRelease  = shopCommit{"checkout", "Ben", "Checkout: one request less", "", 0}
	checkoutFix = shopCommit{"fix-checkout", "Ben", "Checkout: baskets are carts now", "", 0}
)

// createRepository creates the shop's git repository, with branches that are ready to be merged. Without git, the
// migrations are a plain folder.
func (d *Demo) createRepository(ctx context.Context, s *demoShop) error {
	if _, err := exec.LookPath("git"); err != nil {
		d.printProgress("git is not installed, so you cannot merge. To try a migration, type /db migrate up shop")
		return nil
	}

	s.repositoryDir, s.commitIDs = filepath.Join(s.cluster.Dir, "web"), map[string]string{}
	if err := os.Mkdir(s.repositoryDir, 0o700); err != nil {
		return err
	}
	if _, err := s.runGit(ctx, "init", "--quiet", "--initial-branch=main"); err != nil {
		return err
	}
	for setting, value := range map[string]string{ // for merge commits
		"user.name": "Ana", "user.email": "ana@example.com", "branch.main.mergeOptions": "--no-edit",
	} {
		if _, err := s.runGit(ctx, "config", setting, value); err != nil {
			return err
		}
	}

	for _, c := range []shopCommit{outdatedRelease, goodRelease, failedBuild} {
		if err := s.addCommit(ctx, c); err != nil {
			return err
		}
	}
	for _, commits := range [][]shopCommit{
		{giftNotes, ordersByDay, fewerStates}, {renameStock}, {teapotSale}, {badRelease, checkoutFix},
	} {
		if err := s.addBranches(ctx, commits); err != nil {
			return err
		}
	}

	d.printProgress("the shop's repository, with the branches %s, %s (its table is in use) and %s (rows conflict)",
		giftNotes.name, ordersByDay.name, fewerStates.name)
	_, err := s.runGit(ctx, "switch", "--quiet", "main")
	return err
}

// addBranches creates a branch for each commit. The first begins at main, and each other one at the one before it.
func (d *demoShop) addBranches(ctx context.Context, commits []shopCommit) error {
	parent := "main"
	for _, c := range commits {
		if _, err := d.runGit(ctx, "switch", "--quiet", "--create", c.name, parent); err != nil {
			return err
		}
		if err := d.addCommit(ctx, c); err != nil {
			return err
		}
		parent = c.name
	}
	return nil
}

// listAuthorVariables returns the environment with which git commits as the author.
func (s shopCommit) listAuthorVariables() (variables []string) {
	email := strings.ToLower(s.author) + "@example.com"
	for _, role := range []string{"GIT_AUTHOR", "GIT_COMMITTER"} {
		variables = append(variables, role+"_NAME="+s.author, role+"_EMAIL="+email)
	}
	return variables
}

// addCommit commits to the current branch, and records the commit's id.
func (d *demoShop) addCommit(ctx context.Context, c shopCommit) (err error) {
	if c.migrations != "" {
		if err := d.copyEmbeddedMigrations(d.repositoryDir, c.migrations); err != nil {
			return err
		}
		if _, err := d.runGit(ctx, "add", "--all"); err != nil {
			return err
		}
	}

	date := time.Now().Add(-c.age - buildDuration).Format(time.RFC3339)
	commit := d.newGitCommand(ctx, "commit", "--quiet", "--allow-empty", "--message", c.subject)
	commit.Env = append(commit.Env, c.listAuthorVariables()...)
	commit.Env = append(commit.Env, "GIT_AUTHOR_DATE="+date, "GIT_COMMITTER_DATE="+date)
	if err := commit.Run(); err != nil {
		return fmt.Errorf("git commit: %w", err)
	}

	d.commitIDs[c.name], err = d.runGit(ctx, "rev-parse", "HEAD")
	return err
}

// copyEmbeddedMigrations writes the embedded migrations whose names match a pattern into dir/migrations.
func (d *demoShop) copyEmbeddedMigrations(dir, pattern string) error {
	files, err := fs.Glob(demoFiles, "shop/*/"+pattern)
	if err != nil {
		return err
	}
	for _, path := range files {
		sql, err := demoFiles.ReadFile(path)
		if err != nil {
			return err
		}
		if err := d.writeMigration(dir, filepath.Base(path), sql); err != nil {
			return err
		}
	}
	return nil
}

func (d *demoShop) isMigrationMerged(number int) bool {
	files, _ := filepath.Glob(filepath.Join(d.repositoryDir, "migrations", d.migrationPrefix(number)+"*"))
	return d.repositoryDir != "" && len(files) > 0
}

// migrationPrefix returns the beginning of a migration's name. Prisma and Drizzle 1.0 begin with a time.
func (d *demoShop) migrationPrefix(number int) string {
	if d.tool == planner.GolangMigrate {
		return fmt.Sprintf("%06d", number)
	}
	return fmt.Sprintf("202601%02d000000", number)
}

// writeMigration writes a file with a name of golang-migrate into dir/migrations, where the shop's tool looks for it. Prisma and Drizzle 1.0
// have a directory for each migration.
func (d *demoShop) writeMigration(dir, name string, sql []byte) error {
	digits, title, _ := strings.Cut(name, "_")
	number, err := strconv.Atoi(digits)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, "migrations", name)
	if d.tool != planner.GolangMigrate {
		title, isUp := strings.CutSuffix(title, ".up.sql")
		title = strings.TrimSuffix(title, ".down.sql")
		file := "down.sql"
		if isUp {
			file = "migration.sql"
		}
		path = filepath.Join(dir, "migrations", d.migrationPrefix(number)+"_"+title, file)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.WriteFile(path, sql, 0o600)
}

// newGitCommand returns a command in the repository that ignores the user's settings of git.
func (d *demoShop) newGitCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "git", append([]string{"-C", d.repositoryDir}, args...)...)
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull)
	return cmd
}

func (d *demoShop) runGit(ctx context.Context, args ...string) (output string, _ error) {
	out, err := d.newGitCommand(ctx, args...).Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w", args[0], err)
	}
	return strings.TrimSpace(string(out)), nil
}
