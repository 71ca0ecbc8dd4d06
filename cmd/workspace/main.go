// Command workspace runs only the local Slack workspace, for apps in any language: the Web API, Socket Mode and a web page
// on loopback. Package bot/workspace does all the work. Start with main.go.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/dbbot/dbbot/bot/workspace"

	"github.com/spf13/pflag"
)

type commandLine struct {
	Port           int
	Manifest, Seed string
	Coverage       bool
	NoOpen         bool
}

func (c *commandLine) newFlagSet() *pflag.FlagSet {
	f := pflag.NewFlagSet("workspace", pflag.ContinueOnError)
	f.IntVar(&c.Port, "port", 9190, "Port on 127.0.0.1; 0 takes a free one.")
	f.StringVar(&c.Manifest, "manifest", "manifest.yml", "Slack app manifest: commands, scopes, events.")
	f.StringVar(&c.Seed, "seed", "", "A file with people, channels and tokens. Default: a small shop.")
	f.BoolVar(&c.Coverage, "coverage", false, "Print which methods and features of Slack are there, and which are not.")
	f.BoolVar(&c.NoOpen, "no-open", false, "Do not open a browser.")
	return f
}

// shutdownTimeout limits how long running requests may take after ctx has ended.
const shutdownTimeout = 2 * time.Second

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second Ctrl-C ends the program at once
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// run returns the exit code: 0 for success, 1 for a problem with a file or the port, 2 for wrong usage.
func run(ctx context.Context, args []string, out, errs io.Writer) int {
	var line commandLine
	flags := line.newFlagSet()
	flags.Usage = func() {} // the usage is printed below, to standard output
	switch err := flags.Parse(args); {
	case errors.Is(err, pflag.ErrHelp):
		fmt.Fprint(out, "Usage: workspace [flags]\n\nA Slack workspace on this machine, to develop and test apps against.\n\nFlags:\n"+flags.FlagUsages())
		return 0
	case err == nil && flags.NArg() > 0:
		err = errors.New("unexpected argument " + flags.Arg(0))
		fallthrough
	case err != nil:
		fmt.Fprintln(errs, "workspace:", strings.Replace(err.Error(), "flag: ", "flag ", 1))
		return 2
	case line.Coverage:
		fmt.Fprint(out, workspace.Coverage())
		return 0
	}
	if err := line.serve(ctx, out); err != nil {
		fmt.Fprintln(errs, err)
		return 1
	}
	return 0
}

func (c *commandLine) serve(ctx context.Context, out io.Writer) error {
	cfg, err := c.loadConfig()
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(c.Port)))
	if err != nil {
		return fmt.Errorf("port %d cannot be used (%w); --port 0 takes a free one", c.Port, err)
	}
	slack := workspace.New(cfg)
	server := &http.Server{Handler: slack.Handler(), ReadHeaderTimeout: 10 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()

	page := "http://" + listener.Addr().String()
	printInstructions(out, cfg, page)
	if !c.NoOpen {
		if err := workspace.Browse(page); err != nil {
			fmt.Fprintf(out, "Could not open a browser (%v). The page is at %s\n", err, page)
		}
	}
	select {
	case err = <-failed:
		slack.Close()
		return err
	case <-ctx.Done():
	}
	slack.Close() // sockets and streams first: Shutdown would wait for them
	shutdownCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if err := server.Shutdown(shutdownCtx); err != nil {
		server.Close()
	}
	if err := <-failed; !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func (c *commandLine) loadConfig() (workspace.Config, error) {
	manifest, err := os.ReadFile(c.Manifest)
	if err != nil {
		return workspace.Config{}, fmt.Errorf("%w; --manifest names your app's Slack manifest as YAML", err)
	}
	seed := workspace.DefaultSeed()
	if c.Seed != "" {
		text, err := os.ReadFile(c.Seed)
		if err != nil {
			return workspace.Config{}, err
		}
		seed = workspace.Source{Name: c.Seed, Text: text}
	}
	return workspace.Load(workspace.Source{Name: c.Manifest, Text: manifest}, seed)
}

// printInstructions prints the variables that an app needs to use the workspace, ready to paste into a shell.
func printInstructions(out io.Writer, cfg workspace.Config, page string) {
	app := cfg.Apps[0]
	fmt.Fprintf(out, "%s is open at %s\n\nGive your app\n", cfg.Team.Name, page)
	fmt.Fprintf(out, "  export SLACK_API_URL=%s/api/\n", page)
	fmt.Fprintf(out, "  export SLACK_BOT_TOKEN=%s\n  export SLACK_APP_TOKEN=%s\n\nCtrl-C ends it.\n", app.BotToken, app.AppToken)
}
