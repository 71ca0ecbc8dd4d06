package rows_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestCheckOfConditionCallsNoFunctionOfApplication(t *testing.T) {
	t.Parallel()
	const failingBody = " LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RAISE 'it was called'; END $$"
	d := newOwnedDatabase(t, "CREATE TABLE notes AS SELECT 1 AS id, 'a' AS body", "ALTER TABLE notes ADD PRIMARY KEY (id)",
		"CREATE FUNCTION array_position(name[], name) RETURNS int"+failingBody,
		"CREATE FUNCTION is_old(int) RETURNS boolean"+failingBody)

	_, err := d.preview("DELETE FROM notes WHERE is_old(id)")
	if want := "Its condition calls is_old()"; !strings.Contains(ops.ErrorMessage(err, ""), want) {
		t.Errorf("got %v, want %q", err, want)
	}
	if _, done := d.run("DELETE FROM notes WHERE length(body) = 1"); done.Rows != 1 {
		t.Errorf("deleted %d rows, want 1", done.Rows)
	}
}

func TestConditionIsJudgedByTypesOfArguments(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, "CREATE TABLE notes (id int PRIMARY KEY, price numeric)", "INSERT INTO notes VALUES (1, 1.25)",
		"CREATE FUNCTION round(float8, int) RETURNS numeric LANGUAGE sql AS 'SELECT round($1::numeric, $2)'")

	_, err := d.preview("DELETE FROM notes WHERE round(price::float8, 1) = 1.3")
	if want := "Its condition calls round()"; !strings.Contains(ops.ErrorMessage(err, ""), want) {
		t.Errorf("got %v, want %q", err, want)
	}
	if _, done := d.run("DELETE FROM notes WHERE round(price, 1) = 1.3"); done.Rows != 1 {
		t.Errorf("deleted %d rows, want 1", done.Rows)
	}
}
