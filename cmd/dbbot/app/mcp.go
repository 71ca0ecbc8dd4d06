package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/agent"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/cmd/dbbot/version"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"

	"github.com/modelcontextprotocol/go-sdk/mcp"
	"golang.org/x/term"
)

type MCPCommand struct {
	terminal.ConfigFlag
	URL string `name:"url" placeholder:"URL"`
}

func (MCPCommand) FieldHelp() map[string]string {
	return map[string]string{
		"URL": "Use the dbbot at this address instead of a configuration. DBBOT_AGENT_TOKEN has the token that /db " +
			"agent gives in Slack.",
	}
}

func (MCPCommand) Help() string {
	return "A coding agent starts this program and talks to it over standard input and output. With a configuration, the agent can read " +
		"everything that `dbbot ask` answers, and change nothing. For Claude Code: claude mcp add dbbot -- dbbot mcp --config /path/to/dbbot.yml"
}

// Run answers until the agent closes the standard input. Only protocol messages go to the standard output.
func (m MCPCommand) Run(ctx context.Context, p *terminal.Process) error {
	token, err := terminal.ReadSecretVariable(p, agentTokenVariable)
	if err != nil {
		return err
	}
	if m.URL != "" || token != "" {
		return m.forwardToServer(ctx, p, token)
	}
	a, err := m.newApp(p)
	if err != nil {
		return err
	}
	defer a.Close()
	if file, isFile := p.Stdin.(*os.File); isFile && term.IsTerminal(int(file.Fd())) {
		fmt.Fprintln(p.Stderr, "This waits for a coding agent. To ask something yourself, type: dbbot ask status")
	}
	server := agent.NewServer(newAgentOptions(), terminalDesk{a.Bot, a.commands})
	return runOverStandardInput(ctx, p, server)
}

// newApp allows no rehearsals, because they run SQL that nobody has approved.
func (m MCPCommand) newApp(p *terminal.Process) (*App, error) {
	cfg, err := config.Load(m.Config, p.Env, config.Need{})
	if err != nil {
		return nil, err
	}

	for _, d := range cfg.Databases {
		if d.Migrations != nil {
			d.Migrations.Rehearse = config.RehearseNever
			d.Migrations.IsOfLocalMCP = true
		}
	}
	return newQuietTerminalApp(cfg, p)
}

func newAgentOptions() agent.Options {
	return agent.Options{Version: version.String(), Commands: command.Catalog()}
}

func runOverStandardInput(ctx context.Context, p *terminal.Process, server *mcp.Server) error {
	err := server.Run(ctx, &mcp.IOTransport{Reader: io.NopCloser(p.Stdin), Writer: writeNopCloser{p.Stdout}})
	if ctx.Err() != nil || errors.Is(err, io.EOF) { // the agent or the user has ended the program
		return nil
	}
	return err
}

type writeNopCloser struct{ io.Writer }

func (writeNopCloser) Close() error { return nil }

// terminalDesk answers questions as the operator. It requests no changes, because a terminal has no approvers.
type terminalDesk struct {
	bot      *bot.Bot
	commands parse.CommandSet
}

func (t terminalDesk) AnswerQuestion(ctx context.Context, in parse.ExactCommand) (answer.View, error) {
	return t.bot.AnswerTerminalCall(ctx, terminal.User(), func() (command.BoundCall, error) { return t.commands.BindExact(in) })
}

const agentTokenVariable = "DBBOT_AGENT_TOKEN"

// forwardToServer offers the tools of a dbbot that runs elsewhere, for clients that only know programs.
func (m MCPCommand) forwardToServer(ctx context.Context, p *terminal.Process, token ops.Secret) error {
	switch {
	case m.URL == "":
		return terminal.NewUsageError(agentTokenVariable+" is set, but not the address of dbbot.", "Add --url with the address that /db agent shows in Slack.")
	case token == "":
		return terminal.NewUsageError(agentTokenVariable+" is not set.", "Type /db agent in Slack for a token.")
	case !config.IsSafeForToken(m.URL):
		return terminal.NewUsageError("--url is no address to which the token can be sent safely.", "Begin it with https://, as /db agent shows it in Slack.")
	}
	client := mcp.NewClient(&mcp.Implementation{Name: "dbbot mcp", Version: version.String()}, nil)
	remote, err := client.Connect(ctx, &mcp.StreamableClientTransport{Endpoint: m.URL, HTTPClient: &http.Client{Transport: bearerTransport{token}}}, nil)
	if err != nil {
		return &ops.Error{
			Message: "dbbot at " + m.URL + " did not accept the connection: " + terminal.InnermostErrorMessage(err) + ".",
			Hint:    "If the token has expired, type /db agent in Slack for a new one.", Cause: err,
		}
	}
	defer func() { _ = remote.Close() }()

	options := &mcp.ServerOptions{Instructions: remote.InitializeResult().Instructions}
	server := mcp.NewServer(&mcp.Implementation{Name: "dbbot", Version: version.String()}, options)
	for tool, err := range remote.Tools(ctx, nil) {
		if err != nil {
			return err
		}
		server.AddTool(tool, func(ctx context.Context, call *mcp.CallToolRequest) (*mcp.CallToolResult, error) {
			return remote.CallTool(ctx, &mcp.CallToolParams{Name: call.Params.Name, Arguments: call.Params.Arguments})
		})
	}
	return runOverStandardInput(ctx, p, server)
}

type bearerTransport struct{ token ops.Secret }

func (b bearerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+b.token.Reveal())
	return http.DefaultTransport.RoundTrip(r)
}
