package postgres_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
)

// judgeRefusals takes a letter for each minute, and returns one for each check: A for the alarm, W for the warning, or
// else a dot. A regular statement succeeds in the minutes . and + and e. The minutes + and x have one refused text, and
// e and E have another.
func judgeRefusals(minutes string, callsPerMinute int64) string {
	textHashes := map[rune]int64{'+': 1, 'x': 1, 'e': 2, 'E': 2}
	fillChanges := postgres.NewStatusHistory()
	var calls int64
	var refusals []postgres.Refusal
	var verdicts strings.Builder

	for i, letter := range minutes {
		now := time.Unix(int64(60*i), 0)
		if strings.ContainsRune(".+e", letter) {
			calls += callsPerMinute
		}
		if hash, isRefused := textHashes[letter]; isRefused { // its session stays, so later reads see it too
			refusals = []postgres.Refusal{{TextHash: hash, StartedAt: now}}
		}

		var status postgres.Status
		status.Statements.Value = postgres.Statements{Calls: map[int64]int64{1: calls}, Refusals: refusals, ReadAt: now}
		fillChanges(&status, now)

		switch {
		case len(status.Failures.ListSuspects(postgres.DefaultThresholds())) > 0:
			verdicts.WriteByte('A')
		case status.Failures.Refusals.AreFrequent():
			verdicts.WriteByte('W')
		default:
			verdicts.WriteByte('.')
		}
	}
	return verdicts.String()
}

func TestRefusalsRaiseAlarmOnlyIfTheyBeginWhenStatementStops(t *testing.T) {
	for _, tt := range []struct{ name, minutes, want string }{
		{"a forgotten migration", "....xxxxxxxx...", "......AAAAAAWW."},
		{"it begins within a minute", "....+xxx", "......AA"},
		{"other statements hide some refusals", "....x-x-x", "........A"},
		{"a second try of the release", "....xxx....xxx", "......AWW....A"},
		{"a quiet night", "....------", ".........."},
		{"a typing error", "....x-----", ".........."},
		{"old code fails during a release", "....xx----", ".........."},
		{"a new route fails", "....++++", "......WW"},
		{"a broken exporter in a quiet night", "eeeeeEEEEE", "..WWWWWWWW"},
		{"an outage beside a broken exporter", "eeeeexxx", "..WWWWWA"},
		{"refusals long after a release", "....-----xxx", "...........W"},
		{"dbbot starts during the outage", "xxxx", "..WW"},
	} {
		if got := judgeRefusals(tt.minutes, 100); got != tt.want {
			t.Errorf("%s: checks = %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestRefusalsRaiseAlarmOnlyAfterTenMissingCalls(t *testing.T) {
	const want = "......WA"
	if got := judgeRefusals("....xxxx", 3); got != want {
		t.Errorf("checks = %s, want %s", got, want)
	}
}

func TestLastingRefusalsKeepTheirBeginning(t *testing.T) {
	fillChanges := postgres.NewStatusHistory()
	var status postgres.Status
	for minute := range int64(20) {
		now := time.Unix(60*minute, 0)
		refusals := []postgres.Refusal{{TextHash: 1, StartedAt: now}}
		status.Statements.Value = postgres.Statements{Refusals: refusals, ReadAt: now}
		fillChanges(&status, now)
	}

	if got := status.Failures.FindBeginning(); got.Unix() != 0 {
		t.Errorf("beginning = %s, want the first read, so that no later migration gets the blame", got)
	}
}

func decodeRefusal(t *testing.T, sql string) (refusal postgres.Refusal) {
	t.Helper()
	sent, err := json.Marshal(map[string]string{"query": sql})
	testkit.FailOnError(t, err)
	testkit.FailOnError(t, json.Unmarshal(sent, &refusal))
	return refusal
}

func TestNameOfRefusedStatementHasNoValues(t *testing.T) {
	for sql, want := range map[string]string{
		`SELECT avatar FROM users WHERE email = 'ana@example.com'`: "SELECT … FROM users",
		`/* ana */ select "avatar" from "public"."users"`:          "SELECT … FROM users",
		`SELECT id FROM users WHERE name = 'O'Brien'`:              "SELECT … FROM users",
		`UPDATE users SET name = "Ana" WHERE token = secret`:       "UPDATE users",
		`INSERT INTO users(name) VALUES ('a value that is cut o`:   "INSERT INTO users",
		`SELECT 'it's from Ana' FROM users`:                        "SELECT …",
		`select greet(Ana)`:                                        "SELECT …",
		`WITH named AS (SELECT Ana) SELECT * FROM named`:           "WITH …",
	} {
		if got := decodeRefusal(t, sql).Name; got != want {
			t.Errorf("%s: name = %q, want %q", sql, got, want)
		}
	}
}

func TestRefusedTextIsTheSameWithOtherValues(t *testing.T) {
	first := decodeRefusal(t, "SELECT avatar FROM users WHERE id = 1")
	second := decodeRefusal(t, "SELECT avatar FROM users WHERE id = 27 /* request 5 */")
	other := decodeRefusal(t, "SELECT photo FROM users WHERE id = 1")

	if first.TextHash != second.TextHash || first.TextHash == other.TextHash {
		t.Errorf("got %+v, %+v and %+v, want the same hash only for the first two", first, second, other)
	}
}
