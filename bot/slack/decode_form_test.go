package slack

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/ops"
)

func TestSlackDecoderReadsFormSubmissions(t *testing.T) {
	t.Parallel()
	want := bot.FormSubmission{IdempotencyKey: "form:V7:9.9:U0ANA", Who: ana, Form: "reject", Metadata: `{"token":"t"}`, Text: "too late in the day", ReceivedAt: testTime}
	if a := mustDecode(t, typeInteraction, goodForm); *a.Submission != want {
		t.Errorf("form = %#v, want %#v", *a.Submission, want)
	}
	read := strings.Replace(goodForm, `{"answer":{"answer":{"type":"plain_text_input","value":"too late in the day"}}}`, "{}", 1)
	if a := mustDecode(t, typeInteraction, read); !a.Submission.HasNoField || a.Submission.Text != "" ||
		newAckReply(envelope{AcceptsReply: true}, a, "Too late.") != nil {
		t.Errorf("a form without a field: %#v, want HasNoField, no text and no ack reply", *a.Submission)
	}
	outsider := strings.Replace(goodForm, `"U0ANA","team_id":"T0DEMO"`, `"U0EVE","team_id":"T0OTHER"`, 1)
	if a := mustDecode(t, typeInteraction, outsider); a.Submission.Who != (ops.PersonID{Team: "T0OTHER", User: "U0EVE"}) {
		t.Errorf("outsider's form: sender = %v, want Eve of T0OTHER", a.Submission.Who)
	}
}

// dbbot shows each error of a form below the field, because a form that closes looks accepted.
func TestSlackDecoderRefusesMalformedAndForeignForms(t *testing.T) {
	t.Parallel()
	for name, change := range map[string][2]string{
		"no view":                {`"view":{`, `"sight":{`},
		"view of the wrong type": {`"view":{"id":"V7",`, `"view":[1],"was":{`},
		"no id":                  {`"V7"`, `""`},
		"a number":               {`"V7"`, `7`},
		"no name":                {`"reject"`, `""`},
		"another field":          {`"answer":{"answer"`, `"question":{"answer"`},
		"nothing written":        {`"too late in the day"`, `null`},
		"a list":                 {`"too late in the day"`, `["a"]`},
		"too much":               {`"too late in the day"`, `"` + strings.Repeat("x", maxInputBytes+1) + `"`},
		"an id with blanks":      {`"V7"`, `"V 7"`},
	} {
		t.Run(name, func(t *testing.T) {
			payload := strings.Replace(goodForm, change[0], change[1], 1)
			if payload == goodForm {
				t.Fatal("the payload is unchanged, want a replacement")
			}
			_, err := decode(envelope{Type: typeInteraction, Payload: json.RawMessage(payload)}, testIdentity, testTime)
			refused, ok := errors.AsType[*envelopeRefusal](err)
			if !ok || refused.reason != reasonMalformed || !refused.isForm {
				t.Errorf("error = %v, want a refusal of a malformed form", err)
			}
			if reply := refused.ackReply(envelope{AcceptsReply: true}); reply == nil || reply.Errors[formFieldID] == "" {
				t.Errorf("ack = %+v, want an error below the field", reply)
			}
		})
	}
	for what, change := range map[string][2]string{reasonWrongTeam: {`{"id":"T0DEMO"`, `{"id":"T0OTHER"`}, reasonWrongApp: {"A0DBBOT", "A0OTHER"}} {
		_, err := decode(envelope{Type: typeInteraction, Payload: json.RawMessage(strings.Replace(goodForm, change[0], change[1], 1))}, testIdentity, testTime)
		if refused, ok := errors.AsType[*envelopeRefusal](err); !ok || refused.reason != what || refused.isForm {
			t.Errorf("want the refusal %s, got %v", what, err)
		}
	}
}

// A form that is delivered twice has the same key. If the person sends it again after an error, it has another key.
func TestFormIdempotencyKeyIsSameOnRedeliveryButNotOnResubmission(t *testing.T) {
	t.Parallel()
	keyWith := func(old, new string) string {
		return keyOf(mustDecode(t, typeInteraction, strings.Replace(goodForm, old, new, 1)))
	}
	first := keyWith("", "")
	if again := keyWith("", ""); again != first {
		t.Errorf("keys of a redelivery = %s and %s, want the same", first, again)
	}
	if again := keyWith(`"trigger_id":"9.9"`, `"trigger_id":"9.10"`); again == first {
		t.Errorf("key of a resubmission = %s, want another one", again)
	}
	if other := keyWith(`"U0ANA"`, `"U0BEN"`); other == first {
		t.Errorf("key of another person = %s, want another one", other)
	}
	bare := keyWith(`"trigger_id":"9.9",`, "")
	if again := keyWith(`"trigger_id":"9.9",`, ""); again != bare {
		t.Errorf("keys of a redelivery without a trigger = %s and %s, want the same", bare, again)
	}
	without := strings.Replace(goodForm, `"trigger_id":"9.9",`, "", 1)
	if other := keyOf(mustDecode(t, typeInteraction, strings.Replace(without, "too late", "much too late", 1))); other == bare {
		t.Errorf("key of another text without a trigger = %s, want another one", other)
	}
}

// If somebody mentions dbbot at the end of a sentence, the command is the text before.
func TestCommandTextIsTakenFromAfterOrBeforeMention(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"<@U0DBBOT> status orders":        "status orders",
		"hey <@U0DBBOT|dbbot>, status":    ", status",
		"status orders <@U0DBBOT>":        "status orders",
		"is orders down, <@U0DBBOT>?!":    "is orders down,",
		"<@U0DBBOT>":                      "",
		"<@U0DBBOT> ?":                    "?",
		"status orders":                   "status orders",
		"<@U0DBBOT> ask <@U0DBBOT> again": "ask <@U0DBBOT> again",
	} {
		if got := textAfterOrBeforeMention(text, testIdentity.botUser); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
