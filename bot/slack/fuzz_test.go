package slack

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/ops"
)

// FuzzDecodeReturnsValidActionOrKnownRefusal checks that decode never panics. It must return either an action with a person, a team and a key, or a refusal with a known
// reason. A refusal must not contain a response URL or a trigger.
func FuzzDecodeReturnsValidActionOrKnownRefusal(f *testing.F) {
	for _, frame := range []string{
		envelopeOf(typeCommand, goodCommand), envelopeOf(typeInteraction, goodClick), envelopeOf(typeInteraction,
			goodForm), envelopeOf(typeEvent, goodMention), envelopeOf(typeEvent, goodHome),
		envelopeOf(typeCommand, `null`), envelopeOf(typeInteraction, `[]`), envelopeOf("telepathy",
			`{}`), `{"type":"hello"}`, `{`, ``, `null`,
		envelopeOf(typeInteraction, `{"type":"block_actions","actions":[null],"user":null,"team":null,"container":null}`),
		envelopeOf(typeEvent, `{"type":"event_callback","event":{"type":"app_mention","user":{}}}`),
	} {
		f.Add([]byte(frame), false)
		f.Add([]byte(frame), true)
	}
	f.Fuzz(func(t *testing.T, data []byte, huge bool) {
		e, err := frame{data: data, isOversized: huge}.decode()
		if err != nil {
			return
		}
		a, err := decode(e, testIdentity, testTime)
		if err != nil {
			checkRefusal(t, err)
			return
		}
		who, key := actorOf(a), keyOf(a)
		if who.Team == "" || who.User == "" || !strings.Contains(key, ":") || strings.HasSuffix(key, ":") {
			t.Fatalf("decoded %+v with the key %q, want a team, a user and a complete key", who, key)
		}
	})
}

// FuzzDecodedInteractionIsStorableAndAckable does the same for forged clicks and forms, which everybody with the app-level token can send. PostgreSQL must accept the
// resulting texts, and an ack must be able to show the error.
func FuzzDecodedInteractionIsStorableAndAckable(f *testing.F) {
	for _, payload := range []string{
		goodClick, goodForm, `null`, `[]`, `{"type":"view_submission"}`, `{"type":"block_actions","actions":[null]}`,
		strings.NewReplacer(`"channel":{"id":"C0ORDERS"},`, ``, `"channel_id":"C0ORDERS",`, ``, `"message_ts":"1.5"`,
			`"view_id":"V1"`).Replace(goodClick),
		strings.Replace(goodClick, `"token"`, `"\u0000"`, 1), strings.Replace(goodClick, `"refresh"`, `":::"`, 1),
		strings.Replace(goodForm, `"too late in the day"`, `"\u0000\ud800"`, 1), strings.Replace(goodForm, `"values"`,
			`"values":null,"x"`, 1),
	} {
		f.Add([]byte(payload))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		e := envelope{ID: "e", Type: typeInteraction, Payload: payload, AcceptsReply: true}
		a, err := decode(e, testIdentity, testTime)
		reply := newAckReply(e, a, string(payload))
		if err != nil {
			reply = checkRefusal(t, err).ackReply(e)
		} else if (a.Click == nil) == (a.Submission == nil) || !areValidIDs(keyOf(a), actorOf(a).User, actorOf(a).Team) {
			t.Fatalf("decoded %+v, want one click or form with valid ids", a)
		}
		if a.Click != nil && (len(a.Click.Token) > 2000 || !areStorable(a.Click.Button, a.Click.Token)) {
			t.Fatalf("click on %q with token %q, want short storable texts", a.Click.Button, a.Click.Token)
		}
		if a.Submission != nil && (a.Submission.Form == "" || !areStorable(a.Submission.Form, a.Submission.Metadata, a.Submission.Text)) {
			t.Fatalf("form = %+v, want a name and storable texts", a.Submission)
		}
		if body, err := json.Marshal(ack{ID: e.ID, Answer: reply}); err != nil || len(body) >= 20<<10 {
			t.Fatalf("an ack of %d bytes, %v; want under 20 kB", len(body), err)
		}
	})
}

// areStorable checks that PostgreSQL can store the texts.
func areStorable(texts ...string) bool {
	all := strings.Join(texts, "")
	return utf8.ValidString(all) && !strings.Contains(all, "\x00")
}

// checkRefusal checks that a refusal has a known reason and contains no response URL.
func checkRefusal(t *testing.T, err error) *envelopeRefusal {
	reasons := []string{reasonMalformed, reasonWrongTeam, reasonWrongApp, reasonUnauthorized, reasonIgnored, reasonNoPerson, reasonChannelMoved, reasonUnknownType, reasonOversized}
	r, ok := errors.AsType[*envelopeRefusal](err)
	if !ok || !slices.Contains(reasons, r.reason) {
		t.Fatalf("error = %v (%T), want a refusal with a known reason", err, err)
	}
	if strings.Contains(r.detail, "hooks.slack.com/commands/1") || strings.Contains(r.detail, "hooks.slack.com/actions/1") {
		t.Fatalf("refusal = %s, want no response URL", r.detail)
	}
	return r
}

func envelopeOf(kind, payload string) string {
	return `{"envelope_id":"e1","type":"` + kind + `","payload":` + payload + `}`
}

func actorOf(a bot.UserAction) ops.PersonID {
	switch {
	case a.Invocation != nil:
		return a.Invocation.Who
	case a.Click != nil:
		return a.Click.Who
	case a.Submission != nil:
		return a.Submission.Who
	}
	return a.HomeVisit.Who
}
