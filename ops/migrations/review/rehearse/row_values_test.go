package rehearse

import (
	"cmp"
	"testing"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"
)

func TestRowErrorKeepsSignatureOnlyIfAllItsNamesAreKnown(t *testing.T) {
	const knownSQL = `CREATE TYPE public."Mood" AS ENUM ('swordfish');
		SELECT plain(u."createdAt"), "util"."Clean"(depth => 1), f() FROM users u WHERE id = 'swordfish';`

	for message, want := range map[string]string{ // empty for the whole message
		"function plain(text) does not exist":                                      "",
		"function plain(unknown, character varying[]) is not unique":               "",
		`function plain(timestamp without time zone, public."Mood") is not unique`: "",
		"function util.Clean(depth => integer) does not exist":                     "",
		"procedure f() does not exist":                                             "",
		"operator does not exist: uuid = text":                                     "",
		"column u.createdAt does not exist":                                        "",

		"function swordfish(text) does not exist":            "function ***",
		"function swordfish.plain(text) does not exist":      "function ***",
		"function plain(swordfish) does not exist":           "function plain ***",
		"function plain(swordfish => text) does not exist":   "function plain ***",
		"function plain(text) swordfish() does not exist":    "function plain ***",
		"function plain(,.) does not exist":                  "function plain ***",
		"function text() does not exist":                     "function ***",
		"operator does not exist: uuid <@ text":              "operator does not exist ***",
		"column u.swordfish does not exist":                  "column ***",
		"function plain(text) does not exist\nand swordfish": "function plain ***",
	} {
		got, _ := redactRowError(&pgconn.PgError{Code: pgerrcode.UndefinedFunction, Message: message}, knownSQL)
		if want = cmp.Or(want, message); got != want {
			t.Errorf("%s: got %q, want %q", message, got, want)
		}
	}

	const rowValue = "function plain(text) does not exist"
	for _, e := range []*pgconn.PgError{
		{Code: pgerrcode.UndefinedFunction, Message: rowValue, Routine: "exec_stmt_raise"},
		{Code: pgerrcode.InvalidParameterValue, Message: rowValue},
	} {
		if got, _ := redactRowError(e, knownSQL); got == rowValue {
			t.Errorf("%+v: the message is shown, although it may be the value of a row", e)
		}
	}
}
