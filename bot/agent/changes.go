package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// ChangeDesk is a Desk that can also request changes. Errors are *ops.Error.
type ChangeDesk interface {
	Desk
	RequestChange(ctx context.Context, line, reason string, series approval.RequestID) (approval.Request, error)
	WaitForRequest(ctx context.Context, id approval.RequestID, timeout time.Duration) (approval.Request, error)
}

// MaxWait is below the time after which clients give up a call: a minute.
const MaxWait = 50 * time.Second

type askArguments struct {
	Command string `json:"command" jsonschema:"for example: terminate 4242 orders"`
	Reason  string `json:"reason" jsonschema:"why this is needed, in a sentence for the person who approves"`
	Series  int64  `json:"series,omitempty" jsonschema:"only for run: the number of your approved series. Then the statement needs no other approval"`
}

type waitArguments struct {
	Request int64 `json:"request" jsonschema:"the number that ask returned"`
	Seconds int   `json:"seconds,omitempty" jsonschema:"how long to wait at most: 1 to 50. Default: 50"`
}

func addChangeTools(server *mcp.Server, commands []command.CommandInfo, desk ChangeDesk) {
	mcp.AddTool(server, &mcp.Tool{
		Name: "ask", Title: "Request a change",
		Description: "Requests a change and returns its number at once. Another person than your user must approve it in Slack. " +
			"Then dbbot runs it. Use wait to read the outcome. If many statements must change rows, request a series first: " +
			"one approval covers all. The commands:\n" + listUsages(commands, true),
		Annotations: &mcp.ToolAnnotations{DestructiveHint: new(false), IdempotentHint: true, OpenWorldHint: new(false)}, // the request itself changes nothing
	}, func(ctx context.Context, _ *mcp.CallToolRequest, in askArguments) (*mcp.CallToolResult, any, error) {
		if strings.TrimSpace(in.Reason) == "" {
			return newErrorResult(&ops.Error{
				Message: "The reason is empty.",
				Hint:    "Write in a sentence why this is needed. A person reads it before the approval.",
			}), nil, nil
		}
		return newRequestResult(desk.RequestChange(ctx, answer.EscapeForSlack(in.Command), in.Reason, approval.RequestID(in.Series)))
	})
	mcp.AddTool(server, &mcp.Tool{
		Name: "wait", Title: "Wait for a requested change",
		Description: "Waits until a request of ask has ended, and returns its state: who decided, why, and the outcome.",
		Annotations: &mcp.ToolAnnotations{ReadOnlyHint: true, OpenWorldHint: new(false)},
	}, func(ctx context.Context, _ *mcp.CallToolRequest, in waitArguments) (*mcp.CallToolResult, any, error) {
		timeout := MaxWait
		if in.Seconds > 0 {
			timeout = min(MaxWait, time.Duration(in.Seconds)*time.Second)
		}
		return newRequestResult(desk.WaitForRequest(ctx, approval.RequestID(in.Request), timeout))
	})
}

// structuredRequest is the structured content of ask and wait. Programs rely on its fields, so they may be added but never renamed.
type structuredRequest struct {
	Notice  string          `json:"notice"`
	Request int64           `json:"request"`
	State   approval.State  `json:"state"`
	Status  string          `json:"status"`
	Advice  string          `json:"advice"`
	Outcome json.RawMessage `json:"outcome,omitempty"` // as in the answers of read
}

// stateAdvice says what an agent should do in each state.
var stateAdvice = map[approval.State]string{
	approval.Pending:     "Nothing has run. Call wait, or do other work first.",
	approval.Approved:    "It starts soon. Call wait.",
	approval.Running:     "Call wait.",
	approval.Succeeded:   "It is done.",
	approval.Failed:      "Solve the cause before you request it again.",
	approval.Cancelled:   "A person stopped it. Ask your user before you request it again.",
	approval.Interrupted: "Read the database to find out whether it ran, before you request anything.",
	approval.Rejected:    "Nothing ran. Do not request the same again. Follow the reason, or ask your user.",
	approval.Expired:     "Nothing ran, because nobody decided in time. Ask your user whether to request it again.",
	approval.Withdrawn:   "Nothing ran, because your user took it back. Do not request it again.",
	approval.Invalidated: "Nothing ran, because something changed after the approval. Read the current state, then request it again.",
}

func newRequestResult(q approval.Request, err error) (*mcp.CallToolResult, any, error) {
	if err != nil {
		return newErrorResult(err), nil, nil
	}
	status := requests.RequestUpdateView(q)
	result := structuredRequest{Notice: dataNotice, Request: int64(q.ID), State: q.State, Status: status.Lead.String(), Advice: stateAdvice[q.State]}
	switch {
	case q.IsOpenSeries():
		result.Advice = fmt.Sprintf("Request each statement with the command run and series %d.", q.ID)
	case q.State == approval.Cancelled && q.Cancellation != nil && q.Cancellation.By.User == "":
		result.Advice = "dbbot stopped it. Follow the reason."
	}
	text := status.FormatText()
	if outcome, hasOutcome := answer.ParseView(q.OutcomeView); hasOutcome {
		var outcomeText string
		result.Outcome, outcomeText = encodeWithinLimit(outcome)
		text += "\n\n" + outcomeText
	}
	text = fmt.Sprintf("Request %d: %s. %s\n%s", q.ID, q.State, result.Advice, markAsData(text))
	return &mcp.CallToolResult{Content: []mcp.Content{&mcp.TextContent{Text: text}}, StructuredContent: result}, nil, nil
}
