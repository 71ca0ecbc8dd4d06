package script

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func TestRedactHidesSecretsAndKeepsOtherSQL(t *testing.T) {
	for _, sql := range []string{
		"CREATE ROLE a LOGIN PASSWORD 'hunter2'",
		"ALTER USER a WITH ENCRYPTED PASSWORD 'hunter2' VALID UNTIL '2030-01-01'",
		"CREATE ROLE a PASSWORD /* not 'this' */ 'hunter2'",
		"CREATE ROLE a PASSWORD -- or\n E'\\'hunter2'",
		"CREATE ROLE a PASSWORD $$hunter2$$",
		"CREATE ROLE a PASSWORD $x$it's hunter2$x$ CREATEDB",
		"CREATE ROLE a PASSWORD U&'hunter2'",
		"CREATE ROLE a PASSWORD 'it''s hunter2'",
		"CREATE ROLE a PASSWORD 'hun'\n'hunter2'",
		"CREATE USER MAPPING FOR a SERVER s OPTIONS (user 'b', password 'hunter2')",
		"CREATE SUBSCRIPTION s CONNECTION 'host=h user=u password=hunter2 dbname=d' PUBLICATION p",
		"SELECT dblink_connect('postgres://u:hunter2@h/d')",
		"SELECT jsonb_build_object('Content-Type', 'text/plain', 'x-cron-key', '7c1e94b0hunter25fa83d62e0')",
		"SELECT cron.schedule('a', '* * * * *', $$ SELECT f(json_build_object('apikey', '7c1e94b0hunter25fa83d62e0')) $$)",
		"SELECT jsonb_build_object('Authorization', 'Bearer ' || '7c1e94b0hunter25fa83d62e0')",
		"DO $$ BEGIN PERFORM post('bearer '::text\n||'7c1e94b0.hunter2-5fa83d62e0'); END $$",
		"SELECT set_config('app.webhook_secret', '7c1e94b0hunter25fa83d62e0', false)",
		"CREATE ROLE a PASSWORD 'hunter2", // no end
		"INSERT INTO users (name, password_hash) VALUES ('ana', 'hunter2'), ('ben', crypt('hunter2', gen_salt('bf'))), ('lee', 'hunter2'::text), ('mia', 'x' || E'hunter2')",
		"CREATE TABLE a (b text); INSERT INTO clients (api_key) VALUES ($$hunter2$$); SELECT 1",
		"ALTER SYSTEM SET primary_conninfo = 'user=a password=''hunter2'''",
		"DO $$ BEGIN CREATE ROLE a PASSWORD 'hunter2'; END $$",
		"DO $$ BEGIN EXECUTE 'CREATE ROLE a PASSWORD ''hunter2'''; END $$",
		"INSERT INTO users (token) SELECT 'hunter2' FROM " + strings.Repeat("(SELECT 1 FROM ", 3_000) + "a" + strings.Repeat(") b", 3_000), // too deep to be parsed
		"ALTER TABLE a ADD b int GENERATED ALWAYS AS (c) VIRTUAL; INSERT INTO users (token) VALUES ('hunter2')",                            // beside syntax of another version
		"INSERT INTO users (name, token) VALUES ('a', 'hunter2'), (",                                                                       // cut off
	} {
		if got := Redact(sql); strings.Contains(got, "hunter2") || !strings.Contains(got, "***") {
			t.Errorf("%s\ngot %s, want the secret hidden", sql, got)
		}
		if s := Parse([]byte(sql)); len(s.Statements) == 1 && strings.Contains(s.Statements[0].DisplayText(), "hunter2") {
			t.Errorf("%s\ngot %s, want the secret hidden", sql, s.Statements[0].DisplayText())
		}
	}
	if got, want := Redact("INSERT INTO users (name, password) VALUES ('ana', 'hunter2')"), "INSERT INTO users (name, password) VALUES ('ana', '***')"; got != want {
		t.Errorf("got %s, want %v", got, want)
	}
	if got := Redact("UPDATE logs SET url = regexp_replace(url, 'token=[^&]+', 'token=');\nDROP TABLE orders;"); !strings.HasSuffix(got, ", 'token=');\nDROP TABLE orders;") {
		t.Errorf("got %s, want the following SQL unchanged", got)
	}
	long := Statement{Text: "\nINSERT INTO users (name, token) VALUES ('é', 'hunter2')" + strings.Repeat(", ('é', 'hunter2')", 100_000)}
	if got := long.DisplayText(); len(got) > maxShownBytes+100 || strings.Contains(got, "hunter") || !strings.HasSuffix(got, " …") || !utf8.ValidString(got) {
		t.Errorf("got %d bytes: %.200s, want short valid text without the secret", len(got), got)
	}
	for _, sql := range []string{
		"INSERT INTO users (token) VALUES (1), (NULL)",
		"ALTER TABLE users ADD COLUMN password text",
		"COMMENT ON COLUMN users.password IS 'a hash'",
		"CREATE ROLE a PASSWORD NULL",
		"SELECT 'x', 1",
		"CREATE TYPE kind AS ENUM ('access_token', 'refresh_token_of_the_provider', 'password', 'oauth2_code')",
		"SELECT jsonb_build_object('token', id, '7c1e94b05fa83d62e0b7419ac', 1)",
		"UPDATE invites SET link = link || '?token=' || code WHERE id > 0;\nUPDATE orders SET total = 0 WHERE id < 1000;",
		"UPDATE files SET url = url || '&signature=' || sign(url);\nDROP TABLE orders;",
		"CREATE FUNCTION f() RETURNS text LANGUAGE sql AS $$ SELECT password $$;\nDROP TABLE orders;",
	} {
		if got := Redact(sql); got != sql {
			t.Errorf("want %s unchanged, got %s", sql, got)
		}
	}
}

func TestRedactHidesStringConstantsOfSecretNames(t *testing.T) {
	for _, sql := range []string{
		`UPDATE "User" SET "resetToken" = 'hunter2' WHERE id = 1`,
		"UPDATE users SET password = crypt('hunter2', gen_salt('bf'))",
		"UPDATE users SET (name, api_key) = ('ana', 'hunter2')",
		"DELETE FROM sessions WHERE token = 'hunter2'",
		"ALTER DATABASE shop SET app.jwt_secret TO 'hunter2'",
		`UPDATE hooks SET headers = '{"api_key": "hunter2"}'`,
		"UPDATE hooks SET note = 'sk_live_hunter2hunter2'",
		"UPDATE hooks SET url = 'https://discord.com/api/webhooks/1234567890/hunter2hunter2'",
		`UPDATE teams SET settings = '{"url": "https://api.telegram.org/bot123456:hunter2hunter2/send"}'`,
		"SELECT 1 -- postgres://app:hunter2@db/shop",
		"DO $$ DECLARE v_secret text := 'hunter2'; BEGIN NULL; END $$",
		"DO $$ DECLARE n int; BEGIN INSERT INTO users (token) VALUES ('hunter2') RETURNING id INTO n; END $$",
		"CREATE FUNCTION f() RETURNS bool LANGUAGE sql AS 'SELECT token = ''hunter2'' FROM users'",
	} {
		if got := Redact(sql); strings.Contains(got, "hunter2") {
			t.Errorf("got %s, want the secret hidden", got)
		}
	}
}

func TestStatementsWithoutSecretConstantsStayUnchanged(t *testing.T) {
	for _, sql := range []string{
		"ALTER TABLE events ADD CHECK (value !~* '(bearer|token=|authorization)' AND url !~ '(a|secret=)')",
		"DELETE FROM comments WHERE ticket_id = 42 OR ticket_id = 'ckx1'",
		`UPDATE users SET reset_token = NULL, tokens_used = 0, "inputTokens" = 0, api_key = ''`,
		"UPDATE users SET token_type = 'bearer', password_changed_at = '2026-01-01', has_password = 'true'",
		"UPDATE users SET token = encode(gen_random_bytes(32), 'hex'), secret = 'key_' || id, api_key = data ->> 'key'",
		"UPDATE notes SET body = 'Your token: see the e-mail' -- token = p_token, as it's used below",
		"CREATE FUNCTION f(p uuid) RETURNS int LANGUAGE sql AS $$ SELECT id FROM invites i WHERE i.token = p $$",
		"DO $$ DECLARE v_token uuid; n int; BEGIN v_token := gen_random_uuid(); IF true THEN " +
			"INSERT INTO invites (token, state) VALUES (v_token, 'open') RETURNING id INTO n; END IF; " +
			"RAISE NOTICE 'Invalid token: %', v_token; EXECUTE format('UPDATE t SET token = %L', v_token); END $$",
		"SELECT secret = 'null' -- Authorization: only administrators. SET app.secret = '...'",
		"SELECT jsonb_build_object('Authorization', 'Bearer ' || current_setting('app.token'))",
	} {
		if got := Redact(sql); got != sql {
			t.Errorf("got %s, want %s", got, sql)
		}
	}
}

func FuzzRedactEndsForAnyText(f *testing.F) {
	for _, sql := range []string{"'", "$a$", "$$'", "E'\\", "DO $$ INSERT INTO t (token) VALUES ('a", "/* token='"} {
		f.Add(sql)
	}
	f.Fuzz(func(t *testing.T, sql string) {
		if got := Redact(sql); got != sql && !strings.Contains(got, "***") {
			t.Errorf("got %q for %q, want the same text or a mask", got, sql)
		}
		if s := (Statement{Text: sql}); !s.HasSecret() && !s.HidesOnly(func(string) bool { return false }) {
			t.Errorf("%q has no secret, and HidesOnly found one", sql)
		}
	})
}

func TestRedactHidesSecretThatBeginsLikeRestOfPattern(t *testing.T) {
	for sql, want := range map[string]string{
		"SELECT 'host=db password=|x9k user=app'": "SELECT 'host=db password=*** user=app'",
		"SELECT 'host=db password=)x9k'":          "SELECT 'host=db password=***'",
	} {
		if got := Redact(sql); got != want {
			t.Errorf("Redact(%q) = %q, want %q", sql, got, want)
		}
	}
}

func TestValueOfSecretSettingIsHiddenIfItLooksSecret(t *testing.T) {
	for row, isHidden := range map[string]bool{
		"'smtp_password', 'Tz7!Kq94vLm'": true,
		"'adminPassword', 'Lisbon!84'":   true,
		"'db.password', 'P@ssw0rd'":      true,

		"'reset_password', 'user1@example.com'":                false,
		"'password', '^.{8,}$'":                                false,
		"'primary-token', '#3b82f6'":                           false,
		"'wrong_password', 'Wrong password! 2 tries left'":     false,
		"'enter_passphrase', 'Enter your passphrase to go on'": false,
		"'reset_password', 'https://example.com/v2#reset'":     false,
		"'password_hash', 'argon2id'":                          false,
		"'password', $1":                                       false,
	} {
		if s := (Statement{Text: "INSERT INTO settings (key, value) VALUES (" + row + ")"}); s.HasSecret() != isHidden {
			t.Errorf("%s: got %s, want the value hidden: %t", row, Redact(s.Text), isHidden)
		}
	}
}
