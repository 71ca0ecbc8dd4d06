package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"

	"filippo.io/age"
	"golang.org/x/sync/errgroup"
)

type demoCommand struct {
	Port     uint16 `placeholder:"PORT" help:"The port of the page on this machine. Default: 8484, or a free port if 8484 is in use."`
	Provider string `default:"none" enum:"none,neon,supabase,aurora" help:"The emulated provider of the databases, where you can restore yesterday's data."`
	Tool     string `default:"golang-migrate" enum:"golang-migrate,prisma,drizzle" help:"The tool of the shop's migrations."`
	NoOpen   bool   `help:"Do not open a browser."`
	Install  bool   `help:"Install PostgreSQL's server programs if they are missing (Debian and Ubuntu)."`
}

func (demoCommand) Help() string {
	return "Everything stays on this machine, in a temporary directory. Ctrl-C stops the demo and removes everything. " +
		"To try /db redis, set REDIS_URL to a Redis server. The demo does not read DATABASE_URL or dbbot.yml."
}

// demo holds what has been started so far. The goroutines in the group end first; then runCleanups stops the rest, in the
// opposite order.
type demo struct {
	process   *process
	startedAt time.Time
	group     *errgroup.Group
	cleanups  []func() error
	shop      *demoShop
	slack     localSlack
}

// Run starts everything on this machine, only on loopback, and stops everything when ctx ends.
func (dc demoCommand) Run(ctx context.Context, p *process) error {
	groupCtx, stop := context.WithCancel(ctx)
	group, running := errgroup.WithContext(groupCtx)
	d := &demo{process: p, startedAt: time.Now(), group: group}
	err := dc.start(running, d)
	if err == nil {
		<-running.Done()
	}
	stop()
	if len(d.cleanups) > 0 {
		d.printProgress("stopping")
	}
	err = errors.Join(err, group.Wait())
	cleanupError := d.runCleanups()
	endedByItself := ctx.Err() == nil
	if endedByItself {
		return errors.Join(err, cleanupError)
	}
	if cleanupError == nil {
		d.printProgress("stopped, and removed all files")
	}
	return cleanupError
}

func (dc demoCommand) start(ctx context.Context, d *demo) error {
	if err := checkTempDir(); err != nil {
		return err
	}
	page, err := listenForPage(dc.Port)
	if err != nil {
		return err
	}
	d.addCleanupFunc(func() error { _ = page.Close(); return nil }) // it is already closed if the page was served
	d.removeOrphanedServers()
	if err := dc.ensurePostgresInstalled(ctx, d); err != nil {
		return err
	}
	if err := d.startShop(ctx, dc.Provider, migrate.Tool(dc.Tool)); err != nil {
		return err
	}
	if err := d.startLocalSlack(page); err != nil {
		return err
	}
	a, listener, err := d.newApp()
	if err != nil {
		return err
	}
	d.group.Go(func() error { return a.serve(ctx, listener) })
	backupError := d.backUpThenLoseData(ctx, a.backups)
	if !a.health.WaitUntilReady(ctx) {
		return nil // the group returns the error
	}
	if backupError != nil && ctx.Err() == nil {
		d.printProgress("could not take last night's backup: %s", ops.Redact(backupError.Error()))
	}
	if err := insertSampleTrendHistory(ctx, a.state); err != nil && ctx.Err() == nil {
		d.printProgress("/db trend has no history: %s", ops.Redact(err.Error()))
	}
	d.printProgress("dbbot, with %d connections to the practice Slack, and with http://%s/readyz and /metrics",
		a.slack.ConnectionState().OpenSockets, listener.Addr())
	fmt.Fprintf(d.process.stdout, "\nOpen %s and type /db status. Ctrl-C stops the demo.\n\n", d.slack.pageURL)
	if !dc.NoOpen {
		_ = workspace.Browse(d.slack.pageURL) // a machine without a screen is no fault, and the address was printed
	}
	return nil
}

func (d *demo) printProgress(format string, values ...any) {
	fmt.Fprintf(d.process.stdout, "%5.1f s  %s\n", time.Since(d.startedAt).Seconds(), fmt.Sprintf(format, values...))
}

func (d *demo) addCleanupFunc(end func() error) { d.cleanups = append(d.cleanups, end) }

func (d *demo) runCleanups() (err error) {
	for _, end := range slices.Backward(d.cleanups) {
		err = errors.Join(err, end())
	}
	return err
}

// checkTempDir finds an unusable directory for temporary files before anything is started.
func checkTempDir() error {
	probe, err := os.MkdirTemp("", "dbbot-probe-")
	if err == nil {
		return os.Remove(probe)
	}
	return &ops.Error{
		Message: "dbbot cannot write to the directory for temporary files, " + os.TempDir() + ": " + innermostErrorMessage(err) + ".",
		Hint:    "Set TMPDIR to an existing directory with write permission, or unset it.", Cause: err,
	}
}

func (d *demo) removeOrphanedServers() {
	removed, err := privateserver.RemoveOrphanedServers()
	if err != nil {
		d.printProgress("could not remove all files of an earlier run: %s", ops.Redact(err.Error()))
	} else if removed > 0 {
		d.printProgress("removed the files of an earlier run")
	}
}

func (dc demoCommand) ensurePostgresInstalled(ctx context.Context, d *demo) error {
	_, err := privateserver.FindNewestBinaries(ctx)
	if errors.Is(err, exec.ErrNotFound) && dc.Install {
		d.printProgress("installing PostgreSQL: %s", privateserver.InstallCommand())
		if err := installPostgres(ctx, privateserver.SystemInstaller(), d.process.stderr); err != nil {
			return err
		}
		_, err = privateserver.FindNewestBinaries(ctx)
	}
	return addInstallHint(err, privateserver.SystemInstaller())
}

// addInstallHint adds to the error of a missing PostgreSQL that dbbot can install it, on systems where this was tested.
func addInstallHint(err error, installer privateserver.Installer) error {
	marked, ok := errors.AsType[*ops.Error](err)
	if !ok || !installer.Tested || !errors.Is(err, exec.ErrNotFound) {
		return err
	}
	return &ops.Error{Message: marked.Message, Hint: marked.Hint + ", or use: dbbot demo --install", Cause: err}
}

// installPostgres runs the system's own commands, with sudo unless the user is root.
func installPostgres(ctx context.Context, installer privateserver.Installer, errs io.Writer) error {
	if !installer.Tested {
		return &ops.Error{
			Message: "dbbot can install PostgreSQL only on Debian and Ubuntu.",
			Hint:    "On this system, run: " + privateserver.InstallCommand(),
		}
	}
	for _, words := range installer.Commands {
		if os.Geteuid() != 0 {
			words = append([]string{"sudo"}, words...)
		}
		command := exec.CommandContext(ctx, words[0], words[1:]...)
		command.Stdin, command.Stdout, command.Stderr = os.Stdin, errs, errs
		if err := command.Run(); err != nil {
			return &ops.Error{
				Message: "The installation failed: " + err.Error() + ".",
				Hint:    "Run it yourself: " + privateserver.InstallCommand(), Cause: err,
			}
		}
	}
	return nil
}

func (d *demo) startShop(ctx context.Context, provider string, tool migrate.Tool) error {
	s, err := startEmptyShopServer(ctx)
	if err != nil {
		return err
	}
	d.shop, s.provider, s.tool = s, provider, tool
	d.addCleanupFunc(s.log.Close)
	d.addCleanupFunc(s.cluster.StopAndRemoveIfTemporary)
	d.printProgress("%s, only for the demo, in %s", s.cluster, s.cluster.Dir)
	orders, reporting, err := s.createSampleData(ctx)
	if err != nil {
		return err
	}
	extension := "pg_stat_statements"
	if !s.hasStatStatements {
		extension = "without pg_stat_statements, which is not installed"
	}
	d.printProgress("databases orders (production, %d rows, 1 migration pending, %s) and reporting (staging, %d rows)", orders, extension, reporting)
	if err := d.copyDatabasesAndStartStateServer(ctx); err != nil {
		return err
	}
	d.group.Go(func() error { s.keepClientSessionsRunning(ctx); return nil })
	d.printProgress("%d sessions: one forgot its transaction, one waits for it, one runs a slow report", len(s.clientSessions()))
	if err := d.createRepository(ctx, s); err != nil {
		return err
	}
	return d.startEmulatedServicesAndEvents(ctx)
}

func (d *demo) startEmulatedServicesAndEvents(ctx context.Context) (err error) {
	s := d.shop
	s.emulatedServices, err = startEmulators(s.releasedCommits, s.providerDatabases(), d.serveOnFreePort)
	if err != nil {
		return err
	}
	s.rds.Aurora = true
	s.neon.OnRestored = func(at time.Time) { s.swapPastAndPresentDatabases(ctx, at) }
	s.rds.OnRestored, s.supabase.OnRestored = s.neon.OnRestored, s.neon.OnRestored
	s.neon.StartCompute = func() (host string, stop func(), err error) { return d.startCopyOfShopServer(ctx) }
	d.addCleanupFunc(s.neon.Close)
	healthAddress, err := d.serveOnFreePort(shopHealthEndpoint{s.databaseURL(s.ownerRole, "orders"), s.canCustomersPay})
	if err != nil {
		return err
	}
	s.healthURL = healthAddress + "/health"
	d.group.Go(func() error { s.simulateEvents(ctx); return nil })
	d.printProgress("the application web, with 4 deployments. In the live one, the checkout fails, as %s shows", s.healthURL)
	return nil
}

// writeAndLoadConfig writes the demo's configuration into the cluster's directory, and loads it like any other.
func (d *demo) writeAndLoadConfig() (config.Config, error) {
	s, slack := d.shop, d.slack
	text, err := demoFiles.ReadFile("demo/" + config.DefaultFile)
	if err != nil {
		return config.Config{}, err
	}
	if s.repositoryDir == "" {
		text = []byte(strings.NewReplacer(`, git: {url: "${REPOSITORY}"}`, "", "release: after migrations, ", "").Replace(string(text)))
	}
	text = bytes.Replace(text, []byte("tool: golang-migrate"), []byte("tool: "+s.tool), 1)
	path := filepath.Join(s.cluster.Dir, config.DefaultFile)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		return config.Config{}, err
	}
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return config.Config{}, err
	}
	provider := providerAddresses[s.provider]
	redis, _ := d.process.env("REDIS_URL") // one replica needs no Redis
	minTimeout, _ := d.process.env("DBBOT_MIN_TIMEOUT")
	values := map[string]ops.Secret{
		"ORDERS_URL":          s.databaseURL(s.readerRole, "orders"),
		"ORDERS_OWNER_URL":    s.databaseURL(s.ownerRole, "orders"),
		"ORDERS_KEEPER_URL":   s.databaseURL(s.backupRole, "orders"),
		"ORDERS_PROVIDER":     ops.Secret(provider),
		"REPORTING_URL":       s.databaseURL(s.readerRole, "reporting"),
		"REPORTING_OWNER_URL": s.databaseURL(s.ownerRole, "reporting"),
		"REPORTING_PROVIDER":  ops.Secret(cmp.Or(provider, providerAddresses["neon"])),
		"DBBOT_STATE_URL":     s.stateURL,
		"REHEARSAL_URL":       s.rehearsalURL,
		"DBBOT_AUDIT_KEY":     ops.Secret(rand.Text() + rand.Text()),
		"BACKUPS":             ops.Secret(filepath.Join(s.cluster.Dir, "backups")),
		"AGE_RECIPIENT":       ops.Secret(key.Recipient().String()),
		"DBBOT_AGE_IDENTITY":  ops.Secret(key.String()),
		"SLACK_BOT_TOKEN":     slack.botToken,
		"SLACK_APP_TOKEN":     slack.appToken,
		"SLACK_API_URL":       ops.Secret(slack.pageURL + "api/"),
		"SHOP_HEALTH":         ops.Secret(s.healthURL),
		"SHOP_SESSION_SECRET": "keyboard cat",
		"REPOSITORY":          ops.Secret(s.repositoryDir),
		"REDIS_URL":           ops.Secret(redis),
		"DBBOT_MIN_TIMEOUT":   ops.Secret(minTimeout),
	}
	lookup := func(name string) (string, bool) {
		if value, set := values[name]; set {
			return value.Reveal(), set
		}
		value, set := s.env[name]
		return value, set
	}
	return config.Load(path, lookup, config.Need{Slack: true})
}

// appManifest is the manifest of dbbot's Slack app. A test keeps it equal to manifest.yml at the top of the module.
//
//go:embed manifest.yml
var appManifest []byte

// defaultPagePort is fixed, so that a bookmark of the page works again.
const defaultPagePort = 8484

// localSlack is the local workspace, with the tokens of dbbot's app.
type localSlack struct {
	pageURL            string // with a slash at the end
	botToken, appToken ops.Secret
}

func (d *demo) startLocalSlack(listener net.Listener) error {
	cfg, err := workspace.Load(workspace.Source{Name: "manifest.yml", Text: appManifest}, workspace.DefaultSeed())
	if err != nil {
		return err
	}
	space := workspace.New(cfg)
	d.serveUntilCleanup(listener, space.Handler())
	d.addCleanupFunc(func() error { space.Close(); return nil }) // runs before the cleanup of the server
	d.slack = localSlack{
		pageURL:  "http://" + listener.Addr().String() + "/",
		botToken: ops.Secret(cfg.Apps[0].BotToken), appToken: ops.Secret(cfg.Apps[0].AppToken),
	}
	d.printProgress("a practice Slack, %s, with several people: %s", cfg.Team.Name, d.slack.pageURL)
	return nil
}

// serveUntilCleanup answers requests on a listener until the cleanups run. The bot needs the workspace until it has ended.
func (d *demo) serveUntilCleanup(listener net.Listener, handler http.Handler) {
	server := &http.Server{Handler: handler, ReadHeaderTimeout: headerTimeout}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(listener) }()
	d.addCleanupFunc(func() error {
		err := server.Close()
		<-ended
		return err
	})
}

func (d *demo) serveOnFreePort(handler http.Handler) (address string, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	d.serveUntilCleanup(listener, handler)
	return "http://" + listener.Addr().String(), nil
}

// listenForPage listens on the requested port. If port is 0, it takes the default port, or any free port if the default is
// in use.
func listenForPage(port uint16) (net.Listener, error) {
	number := strconv.Itoa(int(cmp.Or(port, defaultPagePort)))
	listener, err := net.Listen("tcp", "127.0.0.1:"+number)
	switch {
	case err != nil && port == 0:
		return net.Listen("tcp", "127.0.0.1:0")
	case err != nil:
		err = &ops.Error{
			Message: "Port " + number + " cannot be used: " + innermostErrorMessage(err) + ".",
			Hint:    "Choose another port with --port, or remove --port.", Cause: err,
		}
	}
	return listener, err
}

// newApp creates the bot for the demo's configuration, with the same code as `dbbot serve`.
func (d *demo) newApp() (*app, net.Listener, error) {
	cfg, err := d.writeAndLoadConfig()
	if err != nil {
		return nil, nil, err
	}
	if err := d.shop.holdBuildsForMigrations(context.Background(), cfg); err != nil {
		return nil, nil, err
	}
	listener, err := listen(cfg.HTTP.Listen)
	if err != nil {
		return nil, nil, err
	}
	cfg.HTTP.Agents = "http://" + listener.Addr().String() // so that people can try their own coding agent
	a, err := newSlackApp(cfg, newLog(d.process.stderr, cfg.Log))
	if err != nil {
		_ = listener.Close()
		return nil, nil, err
	}
	return a, listener, nil
}
