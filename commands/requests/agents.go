package requests

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

var errAgentsDisabled = &ops.Error{
	Message: "dbbot does not answer coding agents yet.", Hint: "Ask dbbot's operator to set http.agents. See the page “Coding agents” of the manual.",
}

// agentCommand declares a command about tokens. These commands change no database and need no approval.
func agentCommand(
	t Tools, info command.CommandInfo, respond func(ctx context.Context, asker command.Asker, id string) (answer.View, error),
) command.Command {
	return command.QuestionCommand(command.Question[string]{
		CommandInfo: info,
		Parse: func(v command.Values) (string, []ops.Target, error) {
			return strings.ToLower(v.Word("id")), nil, nil
		},
		Answer: func(ctx context.Context, asker command.Asker, id string, _ []ops.Target) (answer.View, error) {
			if t.AgentURL == "" {
				return answer.View{}, errAgentsDisabled
			}
			return respond(ctx, asker, id)
		},
	})
}

func CreateAgentTokenCommand(t Tools) command.Command {
	return agentCommand(t, command.AgentInfo, func(ctx context.Context, asker command.Asker, _ string) (answer.View, error) {
		token, err := t.AgentTokens.CreateAgentToken(ctx, asker.Person)
		if err != nil {
			return answer.View{}, err
		}
		return agentSetupView(token, t.AgentURL), nil
	})
}

// agentSetupView has the lines to paste for each client. They write to the user's own settings, which nobody commits by mistake.
func agentSetupView(token ops.AgentToken, url string) answer.View {
	view := answer.View{
		Title: "Token for your coding agent", HasSecret: true,
		Lead: answer.Textf("Your agent can read what you can read, until %v. dbbot shows this token only once.", answer.MomentSpan(token.ExpiresAt)),
	}
	header := "Bearer " + token.Secret.Reveal()
	server := map[string]any{"url": url, "headers": map[string]string{"Authorization": header}}
	view.AddCode("Claude Code", fmt.Sprintf(`claude mcp add --scope user --transport http dbbot %s --header "Authorization: %s"`, url, header))
	const codexSetup = "export DBBOT_AGENT_TOKEN=%s\ncodex mcp add dbbot --url %s --bearer-token-env-var DBBOT_AGENT_TOKEN"
	view.AddCode("Codex", fmt.Sprintf(codexSetup, token.Secret.Reveal(), url))
	view.AddCode("Cursor: ~/.cursor/mcp.json", encodeSettings(map[string]any{"mcpServers": map[string]any{"dbbot": server}}))
	view.AddCode("VS Code", "code --add-mcp '"+encodeSettings(map[string]any{"name": "dbbot", "type": "http", "url": url, "headers": server["headers"]})+"'")
	view.Notes = []answer.Text{
		answer.PlainText("For Codex, add the export line to the profile of your shell. Otherwise it lasts for one shell."),
		answer.Textf("To revoke it: %v", answer.LiteralSpan("/db agent revoke "+token.ID)),
	}
	return view
}

func encodeSettings(settings map[string]any) string {
	text, _ := json.Marshal(settings) // plain data: cannot fail
	return string(text)
}

func ListAgentTokensCommand(t Tools) command.Command {
	return agentCommand(t, command.AgentListInfo, func(ctx context.Context, asker command.Asker, _ string) (answer.View, error) {
		tokens, err := t.AgentTokens.ListAgentTokens(ctx, asker.Person.ID)
		view := answer.View{Title: "Your agent tokens", Lead: answer.PlainText("You have " + ops.FormatCount(len(tokens), "valid token") + ".")}
		view.Short = answer.NewShort(ops.NoSeverity, "You have "+ops.FormatCount(len(tokens), "agent token"))
		if len(tokens) == 0 {
			view.Short.Lead = answer.Textf("%v creates one.", answer.LiteralSpan("/db agent"))
		}

		for _, token := range tokens {
			used, revoke := describeTokenUse(token), revokeButtons(token)
			line := answer.Textf("%v: %v, valid until %v", answer.LiteralSpan(token.ID), used, answer.MomentSpan(token.ExpiresAt))
			view.Short.AddParagraph(ops.NoSeverity, line).Buttons = revoke
			view.AddSection(answer.Section{
				ID: "agent_token", Title: token.ID,
				Summary: answer.Textf("%v · created %v · valid until %v", used, answer.MomentSpan(token.CreatedAt), answer.MomentSpan(token.ExpiresAt)),
				Buttons: revoke,
			})
		}

		if err == nil && t.mayRevokeAnyToken(asker) {
			tokens, err = t.AgentTokens.ListAllAgentTokens(ctx)
			addTokensOfOthers(&view, ops.Filter(tokens, func(token ops.AgentToken) bool { return token.Owner != asker.Person.ID }))
		}
		return view, err
	})
}

func describeTokenUse(token ops.AgentToken) answer.Text {
	if token.UsedAt.IsZero() {
		return answer.PlainText("never used")
	}
	return answer.Textf("last used %v", answer.MomentSpan(token.UsedAt))
}

func revokeButtons(token ops.AgentToken) []answer.Button {
	return []answer.Button{{Name: "Revoke " + token.ID, Style: answer.Danger, Call: command.AgentRevokeInfo.Call(token.ID)}}
}

// addTokensOfOthers lists the tokens only in the details, because a team may have many.
func addTokensOfOthers(view *answer.View, tokens []ops.AgentToken) {
	if len(tokens) == 0 {
		return
	}

	count := ops.FormatCount(len(tokens), "token")
	view.Short.AddParagraph(ops.NoSeverity, answer.Textf("Other people have %s, which you can revoke in the details.", count))
	for _, token := range tokens {
		view.AddSection(answer.Section{
			ID: "agent_token", Title: token.ID, Buttons: revokeButtons(token),
			Summary: answer.Textf("%v · %v · valid until %v", answer.MentionSpan(token.Owner), describeTokenUse(token), answer.MomentSpan(token.ExpiresAt)),
		})
	}
}

// mayRevokeAnyToken reports whether a person approves changes in production. Without a database in production, each database counts.
func (t Tools) mayRevokeAnyToken(asker command.Asker) bool {
	targets := ops.Filter(t.Targets, ops.Target.IsProduction)
	if len(targets) == 0 {
		targets = t.Targets
	}

	isMember := func(group string) bool { return slices.Contains(asker.Groups, group) }
	for _, target := range targets {
		for _, risk := range []ops.Risk{ops.RiskChange, ops.RiskDestroy} {
			if required := t.Policy.Rule(risk, target).Approve; required != nil && slices.ContainsFunc(required.By, isMember) {
				return true
			}
		}
	}
	return false
}

func RevokeAgentTokenCommand(t Tools) command.Command {
	return agentCommand(t, command.AgentRevokeInfo, func(ctx context.Context, asker command.Asker, id string) (answer.View, error) {
		revoke, notFound := t.AgentTokens.RevokeAgentToken, "You have no valid token %s."
		if t.mayRevokeAnyToken(asker) {
			revoke, notFound = t.AgentTokens.RevokeAnyAgentToken, "There is no valid token %s."
		}

		err := revoke(ctx, asker.Person, id)
		if errors.Is(err, approval.ErrNotFound) {
			return answer.View{}, &ops.Error{Message: fmt.Sprintf(notFound, ops.Printable(id, answer.MaxCommandRunes)), Hint: "See /db agent list."}
		}
		const format = "Token %s is revoked. An agent that uses it is refused now. Its waiting requests and its series have ended."
		return answer.View{Lead: answer.Textf(format, id)}, err
	})
}
