package demo

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// restrictStatesSQL fails at first, because some orders have other states. In the branch gift-cards, fixStatesSQL corrects
// those orders first.
const (
	restrictStatesSQL     = "ALTER TABLE orders ADD CONSTRAINT orders_state_known CHECK (status IN ('placed', 'paid', 'packed', 'sent'));\n"
	fixStatesSQL          = "UPDATE orders SET status = 'sent' WHERE status NOT IN ('placed', 'paid', 'packed');\n"
	undoRestrictStatesSQL = "ALTER TABLE orders DROP CONSTRAINT orders_state_known;\n"
)

// createGiftCardsSQL is in the branch gift-cards only.
const createGiftCardsSQL = "CREATE TABLE gift_cards (code text PRIMARY KEY, cents bigint NOT NULL CHECK (cents >= 0));\n"

// createRepository creates the shop's git repository, with a branch that is ready to be merged. Without git, the migrations
// are a plain folder.
func (d *Demo) createRepository(ctx context.Context, s *demoShop) error {
	if _, err := exec.LookPath("git"); err != nil {
		d.printProgress("git is not installed, so you cannot merge migrations")
		return nil
	}
	s.repositoryDir = filepath.Join(s.cluster.Dir, "web")
	if err := s.copyEmbeddedMigrations(s.repositoryDir, "*"); err != nil {
		return err
	}
	writeMigration := func(name, sql string) func() error {
		return func() error { return s.writeMigration(s.repositoryDir, name, []byte(sql)) }
	}
	addMigrations := func(numbers ...int) func() error {
		args := []string{"add"}
		for _, n := range numbers {
			args = append(args, "migrations/"+s.migrationPrefix(n)+"*")
		}
		return s.newGitCommand(ctx, 0, args...)
	}
	recordRelease := func() error {
		s.releasedCommits = append(s.releasedCommits, s.lastMainCommit(ctx))
		return nil
	}
	oldCommitAge := 2 * lastMigrationAge // so old that dbbot no longer suggests to run the migrations of these commits
	for _, step := range []func() error{
		s.newGitCommand(ctx, 0, "init", "--quiet", "--initial-branch=main"),
		addMigrations(1, 2, 3),
		s.newGitCommand(ctx, oldCommitAge, "commit", "--quiet", "-m", "Carts in a table of their own"),
		recordRelease,
		s.newGitCommand(ctx, oldCommitAge, "commit", "--quiet", "--allow-empty", "-m", "Checkout: one request less"),
		recordRelease,
		addMigrations(4),
		s.newGitCommand(ctx, oldCommitAge, "commit", "--quiet", "-m", "Gift notes"),

		s.newGitCommand(ctx, 0, "switch", "--quiet", "--create", laterMigrations[0].branch),
		addMigrations(5),
		s.newGitCommand(ctx, 0, "commit", "--quiet", "-m", "Orders by day"),

		s.newGitCommand(ctx, 0, "switch", "--quiet", "--create", laterMigrations[1].branch),
		writeMigration("000006_fewer_states.up.sql", restrictStatesSQL),
		writeMigration("000006_fewer_states.down.sql", undoRestrictStatesSQL),
		s.newGitCommand(ctx, 0, "add", "--all"),
		s.newGitCommand(ctx, 0, "commit", "--quiet", "-m", "Fewer states of an order"),

		s.newGitCommand(ctx, 0, "switch", "--quiet", "--create", "gift-cards"),
		writeMigration("000006_fewer_states.up.sql", fixStatesSQL+restrictStatesSQL),
		writeMigration("000007_gift_cards.up.sql", createGiftCardsSQL),
		s.newGitCommand(ctx, 0, "add", "--all"),
		s.newGitCommand(ctx, 0, "commit", "--quiet", "-m", "Gift cards"),
		s.newGitCommand(ctx, 0, "switch", "--quiet", "main"),
	} {
		if err := step(); err != nil {
			return err
		}
	}
	d.printProgress("the shop's repository. Merge a branch to get a card in #orders within a minute: git -C %s merge gift-cards", s.repositoryDir)
	return nil
}

// laterMigrations reach the main branch one by one, each when the one before has run. So the first migration that somebody
// requests is done in a moment, the second one finds its table in use, and the third one finds conflicting rows.
var laterMigrations = []struct{ files, branch string }{{"000005*", "orders-by-day"}, {"000006*", "fewer-states"}}

// mergeNextMigration merges the next of the later migrations if all migrations before it have run. It returns false if
// nothing was merged.
func (d *demoShop) mergeNextMigration(ctx context.Context) (hasMerged bool) {
	if d.mergedCount == len(laterMigrations) {
		return false
	}
	c, status, err := d.readMigrationStatus(ctx, cmp.Or(d.repositoryDir, d.cluster.Dir), 0)
	if err != nil {
		return false // the demo is ending, or somebody is restoring the database
	}
	c.Close()
	if len(status.Pending)+len(status.Failed) > 0 {
		return false
	}
	before := d.lastMainCommit(ctx)
	if d.repositoryDir == "" {
		err = d.copyEmbeddedMigrations(d.cluster.Dir, laterMigrations[d.mergedCount].files)
	} else {
		err = d.newGitCommand(ctx, 0, "merge", "--quiet", laterMigrations[d.mergedCount].branch)()
	}
	if err != nil {
		return false // the next call tries again
	}
	d.mergedCount++
	// If the branch main did not change, somebody has merged gift-cards, whose version of the migration runs without a conflict.
	d.hasSecondMigration.Store(before == "" || before != d.lastMainCommit(ctx))
	return true
}

// copyEmbeddedMigrations writes the embedded migrations whose names match a pattern into dir/migrations.
func (d *demoShop) copyEmbeddedMigrations(dir, pattern string) error {
	files, err := fs.Glob(demoFiles, "shop/migrations/"+pattern)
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

// migrationPrefix returns the beginning of a migration's name. Prisma and Drizzle 1.0 begin with a time.
func (d *demoShop) migrationPrefix(number int) string {
	if d.tool == migrate.GolangMigrate {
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
	if d.tool != migrate.GolangMigrate {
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

// newGitCommand returns a function that runs git in the repository. The date of its commits is commitAge ago.
func (d *demoShop) newGitCommand(ctx context.Context, commitAge time.Duration, args ...string) func() error {
	return func() error {
		options := []string{"-C", d.repositoryDir, "-c", "user.name=Ana", "-c", "user.email=ana@example.com"}
		cmd := exec.CommandContext(ctx, "git", append(options, args...)...)
		commitDate := time.Now().Add(-commitAge).Format(time.RFC3339)
		cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_COMMITTER_DATE="+commitDate)
		return cmd.Run()
	}
}

// lastMainCommit returns the last commit of the branch main, or "" if there is no repository.
func (d *demoShop) lastMainCommit(ctx context.Context) string {
	if d.repositoryDir == "" {
		return ""
	}
	out, _ := exec.CommandContext(ctx, "git", "-C", d.repositoryDir, "rev-parse", "main").Output() // it fails if the demo is just ending
	return strings.TrimSpace(string(out))
}

// deployNewMainCommit deploys the last commit of the branch main to the emulated Vercel if it is newer than lastDeployedCommit. It
// returns the last commit.
func (d *demoShop) deployNewMainCommit(ctx context.Context, lastDeployedCommit string) (newestCommit string) {
	head := d.lastMainCommit(ctx)
	if head != "" && head != lastDeployedCommit && lastDeployedCommit != "" {
		b := newShopBuild(head[:12], "ana", "Gift cards", time.Now(), 0)
		b.SHA, b.Created = head, b.ReadyAt // an earlier start would be before the merge, or even before a promotion
		d.Vercel.Deploy(b)
	}
	return head
}

// holdBuildsForMigrations configures Vercel like `/db deploy wait web`.
func (d *demoShop) holdBuildsForMigrations(ctx context.Context, cfg config.Config) error {
	if d.repositoryDir == "" {
		return nil
	}
	return vercel.New(cfg.VercelConfig(cfg.Apps[0])).SetWaitForMigrations(ctx, true)
}
