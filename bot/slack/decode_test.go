package slack

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/ops"
)

var (
	testIdentity = ownIdentity{team: "T0DEMO", appID: "A0DBBOT", botUser: "U0DBBOT"}
	testTime     = time.Date(2026, 11, 22, 3, 0, 0, 0, time.UTC)
	ana          = ops.PersonID{Team: "T0DEMO", User: "U0ANA"}
)

const (
	goodCommand = `{"team_id":"T0DEMO","api_app_id":"A0DBBOT","user_id":"U0ANA","channel_id":"C0ORDERS","command":"/db","text":"status “orders”","trigger_id":"13345.67","response_url":"https://hooks.slack.com/commands/1/2","is_enterprise_install":"false"}`
	goodClick   = `{"type":"block_actions","team":{"id":"T0DEMO","domain":"shop"},"api_app_id":"A0DBBOT","user":{"id":"U0ANA","team_id":"T0DEMO"},"channel":{"id":"C0ORDERS"},"container":{"type":"message","message_ts":"1.5","channel_id":"C0ORDERS","is_ephemeral":true,"thread_ts":"1.1"},"trigger_id":"9.9","response_url":"https://hooks.slack.com/actions/1/2","actions":[{"type":"button","action_id":"refresh","block_id":"b1","value":"token","action_ts":"2.5"}]}`
	goodForm    = `{"type":"view_submission","team":{"id":"T0DEMO","domain":"shop"},"api_app_id":"A0DBBOT","user":{"id":"U0ANA","team_id":"T0DEMO"},"trigger_id":"9.9","view":{"id":"V7","type":"modal","hash":"1.h","callback_id":"reject","private_metadata":"{\"token\":\"t\"}","state":{"values":{"answer":{"answer":{"type":"plain_text_input","value":"too late in the day"}}}},"blocks":[{"type":"new"}]},"response_urls":[]}`
	goodMention = `{"type":"event_callback","team_id":"T0DEMO","api_app_id":"A0DBBOT","event_id":"Ev1","authorizations":[{"team_id":"T0DEMO","user_id":"U0DBBOT","is_bot":true}],"event":{"type":"app_mention","user":"U0ANA","team":"T0DEMO","text":"<@U0DBBOT> status orders","channel":"C0ORDERS","ts":"1.5","thread_ts":"1.1"}}`
	goodHome    = `{"type":"event_callback","team_id":"T0DEMO","api_app_id":"A0DBBOT","event_id":"Ev2","event":{"type":"app_home_opened","user":"U0ANA","channel":"D0ANA","tab":"home"}}`
)

// gridIdentity is this bot on Enterprise Grid. There, each person has one identity, whichever team Slack names for them.
var gridIdentity = ownIdentity{team: "T0DEMO", appID: "A0DBBOT", botUser: "U0DBBOT", grid: "E0SHOP"}

func isAna(a bot.UserAction) bool { return a.Click.Who == ana }

func TestSlackDecoderReadsCommandsClicksMentionsAndHomeVisits(t *testing.T) {
	t.Parallel()
	want := bot.Invocation{
		IdempotencyKey: "command:13345.67",
		Who:            ana,
		Text:           "status “orders”",
		ReceivedAt:     testTime,
		Location: chat.Location{
			Team:        "T0DEMO",
			Channel:     "C0ORDERS",
			ResponseURL: "https://hooks.slack.com/commands/1/2",
			TriggerID:   "13345.67",
		},
	}
	if a := mustDecode(t, typeCommand, goodCommand); !reflect.DeepEqual(*a.Invocation, want) {
		t.Errorf("command: %#v, want %#v", *a.Invocation, want)
	}
	click := bot.Click{
		IdempotencyKey: "click:C0ORDERS:1.5:2.5:U0ANA",
		Who:            ana,
		Button:         "refresh",
		Token:          "token",
		ReceivedAt:     testTime,
		Location: chat.Location{
			Team:             "T0DEMO",
			Channel:          "C0ORDERS",
			Thread:           "1.1",
			MessageTimestamp: "1.5",
			IsEphemeral:      true,
			ResponseURL:      "https://hooks.slack.com/actions/1/2",
			TriggerID:        "9.9",
		},
	}
	if a := mustDecode(t, typeInteraction, goodClick); *a.Click != click {
		t.Errorf("click: %#v, want %#v", *a.Click, click)
	}
	want = bot.Invocation{
		IdempotencyKey: "event:C0ORDERS:1.5",
		Who:            ana,
		Text:           "status orders",
		ReceivedAt:     testTime,
		TypedAt:        time.Unix(1, 0),
		Location:       chat.Location{Team: "T0DEMO", Channel: "C0ORDERS", Thread: "1.1"},
	}
	if a := mustDecode(t, typeEvent, goodMention); !reflect.DeepEqual(*a.Invocation, want) {
		t.Errorf("mention: %#v, want %#v", *a.Invocation, want)
	}
	written := strings.NewReplacer("app_mention", "message", "C0ORDERS", "D0ANA", "<@U0DBBOT> ", "", `"ts"`,
		`"channel_type":"im","ts"`, `,"thread_ts":"1.1"`, "").Replace(goodMention)
	want.IdempotencyKey, want.Location = "event:D0ANA:1.5", chat.Location{
		Team:            "T0DEMO",
		Channel:         "D0ANA",
		IsDirectMessage: true,
	}
	if a := mustDecode(t, typeEvent, written); !reflect.DeepEqual(*a.Invocation, want) {
		t.Errorf("direct message: %#v, want %#v", *a.Invocation, want)
	}
	for _, kind := range []string{"file_share", "thread_broadcast", "me_message"} {
		if a := mustDecode(t, typeEvent, strings.Replace(written, `"channel_type"`, `"subtype":"`+kind+`","channel_type"`, 1)); !reflect.DeepEqual(*a.Invocation, want) {
			t.Errorf("%s: %#v, want %#v", kind, *a.Invocation, want)
		}
	}
	if a := mustDecode(t, typeEvent, goodHome); *a.HomeVisit != (bot.HomeVisit{IdempotencyKey: "event:Ev2", Who: ana, ReceivedAt: testTime}) {
		t.Errorf("home: %#v, want Ana's visit with the key event:Ev2", *a.HomeVisit)
	}
}

// decodeCase changes one valid payload. The expected result is the reason of the refusal, or the part of the action that must stay correct.
type decodeCase struct {
	payload, old, new string
	identity          ownIdentity // empty for the default identity
	reason            string
	check             func(bot.UserAction) bool
}

func runDecodeCases(t *testing.T, kind string, all map[string]decodeCase) {
	for name, v := range all {
		t.Run(name, func(t *testing.T) {
			if v.old != "" && !strings.Contains(v.payload, v.old) {
				t.Fatalf("the payload has no %s", v.old)
			}
			if v.identity.team == "" {
				v.identity = testIdentity
			}
			a, err := decode(envelope{Type: kind, Payload: json.RawMessage(strings.ReplaceAll(v.payload, v.old, v.new))}, v.identity, testTime)
			refused, _ := errors.AsType[*envelopeRefusal](err)
			switch {
			case v.reason == "" && err != nil:
				t.Fatalf("error = %v, want none", err)
			case v.reason != "" && (refused == nil || refused.reason != v.reason):
				t.Fatalf("error = %v, want %s", err, v.reason)
			case v.check != nil && !v.check(a):
				t.Errorf("decoded %+v %+v %+v, want it to pass the case's check", a.Invocation, a.Click, a.HomeVisit)
			}
		})
	}
}

func TestSlackDecoderRefusesForeignAndMalformedCommands(t *testing.T) {
	t.Parallel()
	grid := testIdentity
	grid.enterprise = "E0SHOP"
	runDecodeCases(t, typeCommand, map[string]decodeCase{
		"command of another team":     {payload: goodCommand, old: `"T0DEMO"`, new: `"T0OTHER"`, reason: reasonWrongTeam},
		"command of another app":      {payload: goodCommand, old: `"A0DBBOT"`, new: `"A0OTHER"`, reason: reasonWrongApp},
		"command before the hello":    {payload: goodCommand, old: `"A0DBBOT"`, new: `"A0OTHER"`, identity: ownIdentity{team: "T0DEMO"}, check: func(a bot.UserAction) bool { return a.Invocation != nil }},
		"command without a person":    {payload: goodCommand, old: `"U0ANA"`, new: `""`, reason: reasonMalformed},
		"command with a real boolean": {payload: goodCommand, old: `"false"`, new: `true`, check: func(a bot.UserAction) bool { return a.Invocation != nil }},
		"command with a number":       {payload: goodCommand, old: `"U0ANA"`, new: `7`, reason: reasonMalformed},
		"command in a direct message": {payload: goodCommand, old: `"C0ORDERS"`, new: `"D0ANA"`, check: func(a bot.UserAction) bool { return a.Invocation.Location.IsDirectMessage }},
		"command of an organisation": {
			payload: goodCommand, old: `"T0DEMO"`, new: `"","enterprise_id":"E0SHOP"`, identity: grid,
			check: func(a bot.UserAction) bool { return a.Invocation.Who == ana },
		},
		"command of another organisation":                      {payload: goodCommand, old: `"T0DEMO"`, new: `"","enterprise_id":"E0OTHER"`, identity: grid, reason: reasonWrongTeam},
		"command of an organisation when installed for a team": {payload: goodCommand, old: `"T0DEMO"`, new: `"","enterprise_id":""`, reason: reasonWrongTeam},
	})
}

func TestSlackDecoderRefusesForeignAndMalformedClicks(t *testing.T) {
	t.Parallel()
	runDecodeCases(t, typeInteraction, map[string]decodeCase{
		"click without block_id":       {payload: goodClick, old: `"block_id":"b1",`, new: ``, check: func(a bot.UserAction) bool { return a.Click.Button == "refresh" && a.Click.Token == "token" }},
		"click with a number":          {payload: goodClick, old: `"refresh"`, new: `"refresh:2"`, check: func(a bot.UserAction) bool { return a.Click.Button == "refresh" }},
		"click by an outsider":         {payload: goodClick, old: `"U0ANA","team_id":"T0DEMO"`, new: `"U0EVE","team_id":"T0OTHER"`, check: func(a bot.UserAction) bool { return a.Click.Who == ops.PersonID{Team: "T0OTHER", User: "U0EVE"} }},
		"click of another team":        {payload: goodClick, old: `{"id":"T0DEMO","domain"`, new: `{"id":"T0OTHER","domain"`, reason: reasonWrongTeam},
		"click of another app":         {payload: goodClick, old: `"A0DBBOT"`, new: `"A0OTHER"`, reason: reasonWrongApp},
		"click on a card with replies": {payload: goodClick, old: `"thread_ts":"1.1"`, new: `"thread_ts":"1.5"`, check: func(a bot.UserAction) bool { return a.Click.Location.Thread == "" }},
		"click without actions":        {payload: goodClick, old: `"actions"`, new: `"reactions"`, reason: reasonMalformed},
		"approve and reject at once": {
			payload: goodClick, old: `"actions":[`, new: `"actions":[{"type":"button","action_id":"approve","value":"token","action_ts":"2.5"},`, reason: reasonMalformed,
		},
		"on Grid a click names the organisation":  {payload: goodClick, old: `"user":{"id":"U0ANA","team_id":"T0DEMO"}`, new: `"user":{"id":"U0ANA","team_id":"E0SHOP"}`, identity: gridIdentity, check: isAna},
		"on Grid a click names another workspace": {payload: goodClick, old: `"user":{"id":"U0ANA","team_id":"T0DEMO"}`, new: `"user":{"id":"U0ANA","team_id":"T0OTHER"}`, identity: gridIdentity, check: isAna},
		"click without a person":                  {payload: goodClick, old: `"U0ANA"`, new: `""`, reason: reasonMalformed},
		"click not authorised":                    {payload: goodClick, old: `"trigger_id"`, new: `"authorized_users":["U0BEN"],"trigger_id"`, reason: reasonUnauthorized},
		"click authorised for us":                 {payload: goodClick, old: `"trigger_id"`, new: `"authorized_users":["U0DBBOT"],"trigger_id"`, check: func(a bot.UserAction) bool { return a.Click != nil }},
		"click on a select":                       {payload: goodClick, old: `"button"`, new: `"static_select"`, reason: reasonIgnored},
		"click beside bad blocks":                 {payload: goodClick, old: `"trigger_id"`, new: `"message":{"thread_ts":"1.1","blocks":[{"type":7}]},"view":{"blocks":5},"state":3,"trigger_id"`, check: func(a bot.UserAction) bool { return a.Click != nil }},
		"click on the home tab": {
			payload: strings.NewReplacer(`"channel":{"id":"C0ORDERS"},`, ``, `"channel_id":"C0ORDERS",`, ``,
				`"message_ts":"1.5"`, `"view_id":"V1"`).Replace(goodClick),
			check: func(a bot.UserAction) bool {
				return a.Click.IdempotencyKey == "click:home:V1:2.5:U0ANA" && a.Click.Location.Channel == "" &&
					a.Click.Location.MessageTimestamp == ""
			},
		},
		"click with a token too long":  {payload: goodClick, old: `"token"`, new: `"` + strings.Repeat("x", 2001) + `"`, reason: reasonMalformed},
		"click with a null in a token": {payload: goodClick, old: `"token"`, new: `"a\u0000b"`, check: func(a bot.UserAction) bool { return a.Click.Token == "a\uFFFDb" }},
		"click in a place with blanks": {payload: goodClick, old: `"message_ts":"1.5"`, new: `"message_ts":"1.5 or so"`, reason: reasonMalformed},
		"modal closed":                 {payload: goodClick, old: `"block_actions"`, new: `"view_closed"`, reason: reasonIgnored},
	})
}

func TestSlackDecoderAcceptsOnlyMentionsAndHomeEventsForOwnApp(t *testing.T) {
	t.Parallel()
	runDecodeCases(t, typeEvent, map[string]decodeCase{
		"mention in a shared channel": {payload: goodMention, old: `{"type":"event_callback","team_id":"T0DEMO"`, new: `{"type":"event_callback","team_id":"T0OTHER"`, check: func(a bot.UserAction) bool { return a.Invocation.Who == ana }},
		"mention by an outsider":      {payload: goodMention, old: `"user":"U0ANA"`, new: `"user_team":"T0OTHER","user":"U0EVE"`, check: func(a bot.UserAction) bool { return a.Invocation.Who.Team == "T0OTHER" }},
		"mention for others":          {payload: goodMention, old: `[{"team_id":"T0DEMO"`, new: `[{"team_id":"T0OTHER"`, reason: reasonUnauthorized},
		"mention of another team":     {payload: goodHome, old: `"T0DEMO"`, new: `"T0OTHER"`, reason: reasonWrongTeam},
		"mention of another app":      {payload: goodMention, old: `"A0DBBOT"`, new: `"A0OTHER"`, reason: reasonWrongApp},
		"mention by a bot":            {payload: goodMention, old: `"user":"U0ANA"`, new: `"user":"U0ANA","bot_id":"B1"`, reason: reasonNoPerson},
		"a channel that moved":        {payload: goodMention, old: `"app_mention"`, new: `"channel_id_changed","old_channel_id":"G1","new_channel_id":"C1"`, reason: reasonChannelMoved},
		"mention by ourselves":        {payload: goodMention, old: `"user":"U0ANA"`, new: `"user":"U0DBBOT"`, reason: reasonIgnored},
		"mention without a person":    {payload: goodMention, old: `"user":"U0ANA",`, new: ``, reason: reasonMalformed},
		"mention beside bad blocks":   {payload: goodMention, old: `"ts":"1.5"`, new: `"blocks":[{"type":{}}],"files":3,"ts":"1.5"`, check: func(a bot.UserAction) bool { return a.Invocation != nil }},
		"mention after the words":     {payload: goodMention, old: `<@U0DBBOT> status orders`, new: `status orders <@U0DBBOT|dbbot>`, check: func(a bot.UserAction) bool { return a.Invocation.Text == "status orders" }},
		"mention amid the words":      {payload: goodMention, old: `<@U0DBBOT> status`, new: `hey <@U0DBBOT> status`, check: func(a bot.UserAction) bool { return a.Invocation.Text == "status orders" }},
		"mention alone":               {payload: goodMention, old: `<@U0DBBOT> status orders`, new: `<@U0DBBOT>`, check: func(a bot.UserAction) bool { return a.Invocation.Text == "" }},
		"mention that an edit added": {payload: goodMention, old: `"ts":"1.5"`, new: `"edited":{"user":"U0ANA","ts":"1.9"},"ts":"1.5"`, check: func(a bot.UserAction) bool {
			return a.Invocation.IsEdit && a.Invocation.IdempotencyKey == "event:C0ORDERS:1.5"
		}},
		"an edit of an old message": {payload: goodMention, old: `"ts":"1.5"`, new: `"edited":{"user":"U0ANA","ts":"901.9"},"ts":"1.5"`, reason: reasonIgnored},
		"an edit without a time":    {payload: goodMention, old: `"ts":"1.5"`, new: `"edited":{"user":"U0ANA","ts":"later"},"ts":"1.5"`, reason: reasonIgnored},
		"mention without a time":    {payload: goodMention, old: `"ts":"1.5",`, new: ``, check: func(a bot.UserAction) bool { return len(a.Invocation.IdempotencyKey) > len("event:") }},
		"another event":             {payload: goodMention, old: `"app_mention"`, new: `"reaction_added"`, reason: reasonIgnored},
		"an event without inside":   {payload: goodMention, old: `"event":`, new: `"happening":`, reason: reasonMalformed},
		"an event that is null":     {payload: `{"type":"event_callback","team_id":"T0DEMO","event":null}`, reason: reasonMalformed},
		"a rate limit":              {payload: `{"type":"app_rate_limited","team_id":"T0DEMO"}`, reason: reasonIgnored},
		"the messages tab":          {payload: goodHome, old: `"home"`, new: `"messages"`, reason: reasonIgnored},
		"home beside a bad view":    {payload: goodHome, old: `"tab"`, new: `"view":[1],"tab"`, check: func(a bot.UserAction) bool { return a.HomeVisit != nil }},
	})
}

// An action has the same key in every delivery, and no two actions have the same key.
func TestIdempotencyKeysOfSlackPayloadsAreStableAndUnique(t *testing.T) {
	t.Parallel()
	keys := map[string]string{}
	for name, payload := range map[string][2]string{
		"command":       {typeCommand, goodCommand},
		"later command": {typeCommand, strings.ReplaceAll(goodCommand, "13345.67", "13345.68")},
		"click":         {typeInteraction, goodClick},
		"later click":   {typeInteraction, strings.ReplaceAll(goodClick, `"2.5"`, `"2.6"`)},
		"other message": {typeInteraction, strings.ReplaceAll(goodClick, `"1.5"`, `"1.6"`)},
		"other person":  {typeInteraction, strings.ReplaceAll(goodClick, `U0ANA`, `U0BEN`)},
		"mention":       {typeEvent, goodMention},
		"home":          {typeEvent, goodHome},
	} {
		first, again := keyOf(mustDecode(t, payload[0], payload[1])), keyOf(mustDecode(t, payload[0], payload[1]))
		if first != again {
			t.Errorf("%s: %s, then %s; want the same key", name, first, again)
		}
		if other, taken := keys[first]; taken {
			t.Errorf("%s and %s share %s, want different keys", name, other, first)
		}
		keys[first] = name
	}
}

func mustDecode(t *testing.T, kind, payload string) bot.UserAction {
	t.Helper()
	a, err := decode(envelope{Type: kind, ID: "e", Payload: json.RawMessage(payload)}, testIdentity, testTime)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func keyOf(a bot.UserAction) string {
	switch {
	case a.Invocation != nil:
		return a.Invocation.IdempotencyKey
	case a.Click != nil:
		return a.Click.IdempotencyKey
	case a.Submission != nil:
		return a.Submission.IdempotencyKey
	}
	return a.HomeVisit.IdempotencyKey
}
