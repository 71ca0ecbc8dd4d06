package workspace

import "testing"

// On Enterprise Grid, a click names the organisation as its person's team. Commands and users.info name the workspace.
func TestEnterpriseGridPayloadsNameOrganisation(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, func(cfg *Config) { cfg.Team.Enterprise = "E0SHOP" })
	if got := w.callAPI("auth.test"); got["enterprise_id"] != "E0SHOP" || got["team_id"] != "T0SHOP" {
		t.Errorf("auth.test: %v, want E0SHOP and T0SHOP", got)
	}
	ana, eve := w.people.byID["U0ANA"], w.people.byID["U0EVE"]
	if w.interactionTeamID(ana) != "E0SHOP" || w.interactionTeamID(eve) != "T0OTHER" {
		t.Errorf("teams in clicks = %s for Ana and %s for Eve, want E0SHOP and T0OTHER",
			w.interactionTeamID(ana), w.interactionTeamID(eve))
	}
	if got := valueAt(w.callAPI("users.info", "user", "U0ANA"), "user", "enterprise_user", "teams", 0); got != "T0SHOP" {
		t.Errorf("Ana's team = %v, want T0SHOP", got)
	}
	if got := valueAt(w.callAPI("users.info", "user", "U0EVE"), "user", "enterprise_user"); got != nil {
		t.Errorf("Eve's enterprise_user = %v, want none", got)
	}
	b := w.connect()
	e, answer := b.startCommand("U0ANA", "C0GENERAL", "/db ping")
	if valueAt(e, "payload", "enterprise_id") != "E0SHOP" || valueAt(e, "payload", "team_id") != "T0SHOP" {
		t.Errorf("a command: %v, want E0SHOP and T0SHOP", e["payload"])
	}
	b.ack(e, nil)
	<-answer
}

// One setting of Slack closes an app's direct messages for both messages and slash commands.
func TestReadOnlyMessagesTabRefusesSlashCommands(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, func(cfg *Config) { cfg.Apps[0].MessagesTabReadOnly = true })
	if _, err := w.Slash(t.Context(), "U0ANA", "D0ANA", "/db ping"); errorCode(err) != "messages_tab_read_only" {
		t.Errorf("a command: %v, want messages_tab_read_only", err)
	}
}

func TestRichTextMessageCanOnlyBeUpdatedWithRichText(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	rich := `[{"type":"rich_text","elements":[{"type":"rich_text_section","elements":[{"type":"text","text":"hi"}]}]}]`
	plain := `[{"type":"section","text":{"type":"plain_text","text":"hi"}}]`
	ts, _ := w.callAPI("chat.postMessage", "channel", "C0GENERAL", "text", "hi", "blocks", rich)["ts"].(string)
	if got := w.callAPI("chat.update", "channel", "C0GENERAL", "ts", ts, "text", "ho", "blocks", plain); got["error"] != "block_mismatch" {
		t.Errorf("by plain blocks: %v, want block_mismatch", got)
	}
	if got := w.callAPI("chat.update", "channel", "C0GENERAL", "ts", ts, "text", "ho", "blocks", rich); got["ok"] != true {
		t.Errorf("by rich text: %v, want ok", got)
	}
}
