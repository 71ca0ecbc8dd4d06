package requests

import "github.com/dbbot/dbbot/commands/command"

// Commands returns the commands of this subject. Add a new one here.
func Commands(t Tools) []command.Command {
	return []command.Command{
		AuditTrailCommand(t),
		CreateAgentTokenCommand(t),
		ListAgentTokensCommand(t),
		RevokeAgentTokenCommand(t),
		ApprovalsCommand(t),
		RequestCommand(t),
		RequestsCommand(t),
	}
}
