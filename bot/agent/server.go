// Package agent lets coding agents use dbbot over the Model Context Protocol (MCP). Begin with server.go, which declares
// the tools for reading. changes.go has those that request changes, and content.go converts dbbot's answers to results of
// tools. The package does not know where the agent connects from: cmd/dbbot chooses the transport.
package agent

import (
	"context"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// Desk does the work of the tools, with the rights of one person. Errors are *ops.Error.
type Desk interface {
	AnswerQuestion(ctx context.Context, in parse.ExactCommand) (answer.View, error)
}

type Options struct {
	Version  string
	Commands []command.CommandInfo // the whole catalogue
}

// schemas spares the reflection over the tools' arguments, because a server is created for each request over HTTP.
var schemas = mcp.NewSchemaCache()

const instructions = `dbbot operates the PostgreSQL databases of this team. Begin with the command "status". ` +
	`Texts of dbbot name commands as people type them in Slack: "/db locks shop" is the command "locks shop".`

// NewServer offers few tools that take a command as argument. One tool for each command would fill an agent's context.
func NewServer(o Options, desk Desk) *mcp.Server {
	implementation := &mcp.Implementation{Name: "dbbot", Title: "dbbot", Version: o.Version}
	server := mcp.NewServer(implementation, &mcp.ServerOptions{
		Instructions: instructions, SchemaCache: schemas, Capabilities: &mcp.ServerCapabilities{Tools: &mcp.ToolCapabilities{}},
	})
	mcp.AddTool(server, &mcp.Tool{
		Name: "read", Title: "Read databases",
		Description: "Answers a question about the team's databases, and changes nothing. The commands, with their arguments:\n" +
			listUsages(o.Commands, false) + "\nDetails of a command: help <command>",
		Annotations: &mcp.ToolAnnotations{ReadOnlyHint: true, OpenWorldHint: new(false)},
	}, func(ctx context.Context, _ *mcp.CallToolRequest, in readArguments) (*mcp.CallToolResult, any, error) {
		return newAnswerResult(desk.AnswerQuestion(ctx, parse.ExactCommand{Line: in.Command, SQL: in.SQL, Database: in.Database}))
	})

	mcp.AddTool(server, &mcp.Tool{
		Name: "query", Title: "Read rows",
		Description: "Runs one SELECT, if the team allows it. Time and rows are limited, and some columns may be hidden. " +
			"answer.tables[0].values has the exact values as text, with null for NULL.",
		Annotations: &mcp.ToolAnnotations{ReadOnlyHint: true, OpenWorldHint: new(false)},
	}, func(ctx context.Context, _ *mcp.CallToolRequest, in queryArguments) (*mcp.CallToolResult, any, error) {
		return newAnswerResult(desk.AnswerQuestion(ctx, parse.ExactCommand{Line: command.QueryInfo.Path, SQL: in.SQL, Database: in.Database}))
	})

	if changes, canRequest := desk.(ChangeDesk); canRequest {
		addChangeTools(server, o.Commands, changes)
	}
	return server
}

type readArguments struct {
	Command  string `json:"command" jsonschema:"for example: locks shop"`
	SQL      string `json:"sql,omitempty" jsonschema:"the statement for the command explain"`
	Database string `json:"database,omitempty"`
}

type queryArguments struct {
	SQL      string `json:"sql" jsonschema:"one SELECT"`
	Database string `json:"database,omitempty" jsonschema:"required if there are several"`
}

// listUsages returns one line for each command that changes something, or for each that does not.
func listUsages(commands []command.CommandInfo, isChange bool) string {
	var lines []string
	for _, info := range commands {
		if (info.Risk != ops.RiskRead) == isChange && !info.OnlyInSlack {
			lines = append(lines, strings.TrimSuffix(info.Usage(), " [-- reason]"))
		}
	}
	return strings.Join(lines, "\n")
}
