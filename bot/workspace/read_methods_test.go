package workspace

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestUsersInfoReportsAccountKindsAndScopedEmail(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	for user, want := range map[string]map[string]any{
		"U0ANA":    {"deleted": false, "is_bot": false, "is_restricted": false, "is_ultra_restricted": false, "team_id": "T0SHOP", "is_stranger": nil},
		"U0GUS":    {"is_restricted": true, "is_ultra_restricted": false},
		"U0SIA":    {"is_restricted": true, "is_ultra_restricted": true},
		"U0DAN":    {"deleted": true, "is_restricted": nil},
		"U0BOT":    {"is_bot": true},
		"U0EVE":    {"team_id": "T0OTHER", "is_stranger": false}, // she shares #partner with the bot
		slackbotID: {"is_bot": false},
	} {
		got := valueAt(w.callAPI("users.info", "user", user), "user")
		for name, value := range want {
			if valueAt(got, name) != value {
				t.Errorf("%s of %s is %v, want %v", name, user, valueAt(got, name), value)
			}
		}
		if valueAt(got, "profile", "email") != nil {
			t.Errorf("%s has an email without the scope, want none", user)
		}
	}
	w.SetScope("", "users:read.email", true)
	if got := w.callAPI("users.lookupByEmail", "email", "ana@shop.example"); valueAt(got, "user", "id") != "U0ANA" ||
		valueAt(got, "user", "profile", "email") != "ana@shop.example" {
		t.Errorf("by e-mail: %v, want Ana with her address", got)
	}
	w.SetMember("C0PARTNER", "U0BOT", false)
	if got := w.callAPI("users.info", "user", "U0EVE"); valueAt(got, "user", "is_stranger") != true {
		t.Errorf("somebody the bot shares no channel with: %v, want is_stranger", got)
	}
}

func idsIn(list any) (out []string) {
	items, _ := list.([]any)
	for _, item := range items {
		if id, ok := item.(string); ok {
			out = append(out, id)
		} else {
			out = append(out, fmt.Sprint(valueAt(item, "id")))
		}
	}
	return out
}

func TestWorkspaceAPIListMethodsFilterAndPaginate(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	for name, c := range map[string]struct {
		got  any
		want []string
	}{
		"public channels":  {w.callAPI("conversations.list")["channels"], []string{"C0GENERAL", "C0QUIET", "C0OLD", "C0PARTNER"}},
		"without archived": {w.callAPI("conversations.list", "exclude_archived", "true")["channels"], []string{"C0GENERAL", "C0QUIET", "C0PARTNER"}},
		"private channels": {w.callAPI("conversations.list", "types", "private_channel")["channels"], []string{"G0LEADS"}},
		"the bot's own":    {w.callAPI("users.conversations")["channels"], []string{"C0GENERAL", "C0OLD", "C0PARTNER"}},
		"Ana's":            {w.callAPI("users.conversations", "user", "U0ANA")["channels"], []string{"C0GENERAL", "C0QUIET", "C0OLD", "C0PARTNER"}},
		"user groups":      {w.callAPI("usergroups.list")["usergroups"], []string{"S0LEADS"}},
		"active members":   {w.callAPI("usergroups.users.list", "usergroup", "S0LEADS")["users"], []string{"U0LEE"}},
		"members":          {w.callAPI("conversations.members", "channel", "C0PARTNER")["members"], []string{"U0EVE", "U0ANA", "U0BEN", "U0LEE", "U0BOT"}},
		"an IM":            {[]any{w.callAPI("conversations.open", "users", "U0ANA")["channel"]}, []string{"D0ANA"}},
		"an IM by its id":  {[]any{w.callAPI("conversations.open", "channel", "D0ANA")["channel"]}, []string{"D0ANA"}},
		"a joined channel": {[]any{w.callAPI("conversations.join", "channel", "C0QUIET")["channel"]}, []string{"C0QUIET"}},
	} {
		if got := idsIn(c.got); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
	var all []string
	for cursor := ""; ; {
		page := w.callAPI("users.list", "limit", "3", "cursor", cursor)
		if got := idsIn(page["members"]); len(got) > 3 || len(got) == 0 {
			t.Fatalf("page = %v, want 1 to 3 members", got)
		} else {
			all = append(all, got...)
		}
		if cursor, _ = valueAt(page, "response_metadata", "next_cursor").(string); cursor == "" {
			break
		}
	}
	if want := []string{slackbotID, "U0ANA", "U0BEN", "U0LEE", "U0GUS", "U0SIA", "U0DAN", "U0BOT"}; !slices.Equal(all, want) {
		t.Errorf("all people, by pages: %v, want %v", all, want)
	}
}

func TestFreePlanRefusesUserGroupMethods(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, func(cfg *Config) { cfg.FreePlan = true })
	for _, method := range []string{"usergroups.list", "usergroups.users.list"} {
		if got := w.callAPI(method, "usergroup", "S0LEADS"); got["error"] != "plan_upgrade_required" {
			t.Errorf("%s: %v, want plan_upgrade_required", method, got)
		}
	}
}

func TestConversationsInfoMarksSharedChannels(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	for channel, want := range map[string]bool{"C0PARTNER": true, "C0GENERAL": false} {
		if got := w.callAPI("conversations.info", "channel", channel, "include_num_members", "true"); valueAt(got, "channel", "is_ext_shared") != want ||
			valueAt(got, "channel", "num_members") == nil {
			t.Errorf("%s: %v, want is_ext_shared = %v and num_members", channel, got, want)
		}
	}
}

func TestThreadListsFiveRepliersAndCountsAll(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	parent := w.postAsBot("C0GENERAL", "text", "question")
	w.postAsBot("C0GENERAL", "text", "one", "thread_ts", parent)
	people := []string{"U0ANA", "U0BEN", "U0LEE", "U0GUS", "U0SIA"}
	for _, user := range slices.Concat(people, people) {
		if _, err := w.Say(user, "C0GENERAL", parent, "me too"); err != nil {
			t.Fatal(err)
		}
	}
	m := w.Messages("C0GENERAL", "")[0]
	if m.ReplyCount != 11 || m.ReplyUserNo != 6 || !slices.Equal(m.ReplyUsers, append([]string{"U0BOT"}, people[:4]...)) {
		t.Errorf("the channel shows %+v, want 11 replies of 6 users, 5 of them listed", m)
	}
}

func TestThreadRepliesAreCountedAndListed(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	parent, err := w.Say("U0ANA", "C0GENERAL", "", "question")
	if err != nil {
		t.Fatal(err)
	}
	first := w.postAsBot("C0GENERAL", "text", "one", "thread_ts", parent)
	w.postAsBot("C0GENERAL", "text", "two", "thread_ts", first) // the timestamp of a reply means its thread
	if _, err := w.Say("U0BEN", "C0GENERAL", parent, "three"); err != nil {
		t.Fatal(err)
	}
	last := w.postAsBot("C0GENERAL", "text", "four", "thread_ts", parent, "reply_broadcast", "true")
	m := w.Messages("C0GENERAL", "")
	if len(m) != 2 || m[0].ReplyCount != 4 || m[0].LatestReply != last || !slices.Equal(m[0].ReplyUsers, []string{"U0BOT", "U0BEN"}) {
		t.Errorf("the channel shows %+v, want the parent with 4 replies, and the broadcast", m)
	}
	if m[1].Subtype != "thread_broadcast" {
		t.Errorf("the broadcast reply is %+v, want thread_broadcast", m[1])
	}
	texts := func(list any) (out []string) {
		items, _ := list.([]any)
		for _, item := range items {
			out = append(out, valueAt(item, "text").(string))
		}
		return out
	}
	for name, c := range map[string]struct {
		got  any
		want []string
	}{
		"history":            {w.callAPI("conversations.history", "channel", "C0GENERAL")["messages"], []string{"four", "question"}},
		"replies":            {w.callAPI("conversations.replies", "channel", "C0GENERAL", "ts", parent)["messages"], []string{"question", "one", "two", "three", "four"}},
		"replies of a reply": {w.callAPI("conversations.replies", "channel", "C0GENERAL", "ts", first)["messages"], []string{"question", "one", "two", "three", "four"}},
		"oldest":             {w.callAPI("conversations.history", "channel", "C0GENERAL", "oldest", parent)["messages"], []string{"four"}},
		"oldest inclusive":   {w.callAPI("conversations.history", "channel", "C0GENERAL", "oldest", parent, "inclusive", "true")["messages"], []string{"four", "question"}},
		"latest":             {w.callAPI("conversations.history", "channel", "C0GENERAL", "latest", last)["messages"], []string{"question"}},
		"one message":        {w.callAPI("conversations.history", "channel", "C0GENERAL", "limit", "1")["messages"], []string{"four"}},
	} {
		if got := texts(c.got); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
	page := w.callAPI("conversations.history", "channel", "C0GENERAL", "limit", "1")
	next, _ := valueAt(page, "response_metadata", "next_cursor").(string)
	if got := texts(w.callAPI("conversations.history", "channel", "C0GENERAL", "limit", "1", "cursor", next)["messages"]); page["has_more"] != true || !slices.Equal(got, []string{"question"}) {
		t.Errorf("the second page is %v, want \"question\" after has_more", got)
	}
	w.callAPI("chat.delete", "channel", "C0GENERAL", "ts", first)
	if got := w.Messages("C0GENERAL", "")[0].ReplyCount; got != 3 {
		t.Errorf("reply count after a deletion = %d, want 3", got)
	}
}

func TestChatUpdateReplacesContentAndKeepsMetadata(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	ts := w.postAsBot("C0GENERAL", "text", "one", "blocks", sectionsJSON(t, 1, 5), "metadata",
		`{"event_type":"x","event_payload":{"id":"7"}}`, "unfurl_links", "true", "unfurl_media", "false")
	before := w.Messages("C0GENERAL", "")[0]
	if !before.UnfurlLinks || before.UnfurlMedia {
		t.Errorf("message = %+v, want links unfurled and media not", before)
	}
	w.callAPI("chat.update", "channel", "C0GENERAL", "ts", ts, "text", "two", "blocks", sectionsJSON(t, 2, 5))
	if m := w.Messages("C0GENERAL", "")[0]; m.Edited != nil || m.Text != "two" || m.Metadata == nil {
		t.Errorf("with blocks it is %+v, want the new text and the metadata, not marked as edited", m)
	}
	w.callAPI("chat.update", "channel", "C0GENERAL", "ts", ts, "text", "three")
	if m := w.Messages("C0GENERAL", "")[0]; m.Edited == nil || m.Blocks != nil || m.Text != "three" {
		t.Errorf("text without blocks leaves %+v, want it marked as edited, without blocks", m)
	}
	if got := w.callAPI("conversations.history", "channel", "C0GENERAL"); valueAt(got, "messages", 0, "metadata") != nil {
		t.Errorf("history = %v, want no metadata unless requested", got)
	}
	if got := w.callAPI("conversations.history", "channel", "C0GENERAL", "include_all_metadata", "true"); valueAt(got, "messages", 0, "metadata", "event_payload", "id") != "7" {
		t.Errorf("history = %v, want the requested metadata", got)
	}
}

func TestMissingBlockAndActionIDsAreGenerated(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	got := w.callAPI("chat.postMessage", "channel", "C0GENERAL", "text", "x", "blocks",
		`[{"type":"actions","elements":[{"type":"button","text":{"type":"plain_text","text":"A"}},{"type":"button","text":{"type":"plain_text","text":"B"},"action_id":"mine"}]},{"type":"divider","block_id":"kept"}]`)
	block := valueAt(got, "message", "blocks", 0)
	if valueAt(block, "block_id") == nil || valueAt(block, "elements", 0, "action_id") == nil ||
		valueAt(block, "elements", 1, "action_id") != "mine" ||
		valueAt(got, "message", "blocks", 1, "block_id") != "kept" {
		t.Errorf("the blocks are %v, want missing ids added and given ones kept", valueAt(got, "message", "blocks"))
	}
}

func TestInvalidBlocksErrorNamesJSONPointer(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	got := w.callAPI("chat.postMessage", "channel", "C0GENERAL", "blocks",
		`[{"type":"divider"},{"type":"header","text":{"type":"plain_text","text":""}}]`)
	reasons, _ := valueAt(got, "response_metadata", "messages").([]any)
	if got["error"] != "invalid_blocks" || len(reasons) == 0 || !slices.ContainsFunc(reasons, func(r any) bool { return containsText(r, "/blocks/1/text") }) {
		t.Errorf("the refusal is %v, want invalid_blocks at /blocks/1/text", got)
	}
}

func TestWorkspaceDropsOldestMessagesBeyondLimit(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, func(cfg *Config) { withoutRateLimits(cfg); cfg.Limits.Messages = 10 })
	for i := range 25 {
		w.postAsBot("C0GENERAL", "text", fmt.Sprint(i))
	}
	if got := w.Messages("C0GENERAL", ""); len(got) > 11 || got[len(got)-1].Text != "24" {
		t.Errorf("%d messages are kept, want at most 11, ending with the newest", len(got))
	}
}

func containsText(text any, part string) bool { return strings.Contains(fmt.Sprint(text), part) }
