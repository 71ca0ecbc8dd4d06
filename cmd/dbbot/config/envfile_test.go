package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
)

func writeFile(t *testing.T, path, content string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// dbbot reads the same value from a line as the application itself.
func TestEnvFileIsParsedLikeDotenv(t *testing.T) {
	t.Parallel()
	const address = "postgres://app:geheim@db/shop?sslmode=require&pgbouncer=true"
	for content, want := range map[string]string{
		"# Created by Vercel CLI\nVERCEL=\"1\"\nURL=\"" + address + "\"\n": address,
		"URL=" + address: address,
		"URL=" + address + " # pooled\r\nB=1\r\n":           address,
		"export URL='" + address + "'\n":                    address,
		"URL = `" + address + "`":                           address,
		"URL: " + address:                                   address,
		"\ufeffURL=" + address:                              address,
		"KEY=\"-----BEGIN\nURL=no\n-----END\"\nURL=a":       "a",
		"not a line\n1=2\nURL=a\n":                          "a",
		"URL=a\nURL=b\n":                                    "b",
		"URL=postgres://app:ge#heim@db/shop":                "postgres://app:ge#heim@db/shop",
		`URL="ge$heim$$9"`:                                  "ge$heim$$9",
		`URL="ge\$HEIM"`:                                    "ge$HEIM",
		`URL='ge\$HEIM'`:                                    `ge\$HEIM`,
		`URL="a\nb"`:                                        "a\nb",
		"URL=postgres://${NAME}:${OF_MACHINE}@db\nNAME=app": "postgres://app:x@db",
		"URL='${NAME}'\nNAME=app":                           "${NAME}",
		"URL=${URL}":                                        "${URL}",
		"URL=":                                              "",
		"URL= # later":                                      "",
	} {
		path := writeFile(t, filepath.Join(t.TempDir(), ".env"), content)
		env, err := Environment(configtest.NewEnvironment(map[string]string{"OF_MACHINE": "x", "PATH": "/bin"})).WithEnvFile(path)
		if err != nil {
			t.Errorf("%q: error = %v, want none", content, err)
			continue
		}
		if value, set := env("URL"); value != want || !set {
			t.Errorf("%q gives %q, %v, want %q", content, value, set, want)
		}
		if path, _ := env("PATH"); path != "/bin" {
			t.Errorf("%q: PATH = %q, want /bin from the environment", content, path)
		}
	}
}

func TestEnvFileInUTF16IsDecoded(t *testing.T) {
	t.Parallel()
	content := []byte{0xFF, 0xFE}
	for _, unit := range utf16.Encode([]rune("URL=\"größer\"\r\n")) {
		content = append(content, byte(unit), byte(unit>>8))
	}
	env, err := Environment(emptyEnvironment).WithEnvFile(writeFile(t, filepath.Join(t.TempDir(), ".env"), string(content)))
	if err != nil {
		t.Fatal(err)
	}
	if value, _ := env("URL"); value != "größer" {
		t.Errorf("URL = %q, want größer", value)
	}
}

func TestUnreadableOrInvalidEnvFileIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for path, want := range map[string]string{
		filepath.Join(dir, "none"): "no such file",
		dir:                        "is a directory",
		writeFile(t, filepath.Join(dir, "words"), "postgres://app:geheim@db/shop\n"):            "contains no variables",
		writeFile(t, filepath.Join(dir, "large"), "A="+strings.Repeat("x", maxSecretFileBytes)): "larger than 64 KiB",
	} {
		if _, err := Environment(emptyEnvironment).WithEnvFile(path); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "geheim") {
			t.Errorf("%s: error = %v, want %q without the password", path, err, want)
		}
	}
}

// An application's file may name databases. dbbot's own settings take precedence, and do not come from that file.
func TestOwnSettingsTakePrecedenceOverApplicationEnvFile(t *testing.T) {
	t.Chdir(t.TempDir())
	const theirs, ours = "redis://:geheim@shop/0", "redis://own/0"
	writeFile(t, ".env", "DATABASE_URL=postgres://app:geheim@db/shop\nREDIS_URL="+theirs+"\nSLACK_BOT_TOKEN=xoxb-theirs\nSLACK_API_URL=https://theirs/api/\nDBBOT_STATE_URL=postgres://own@db/dbbot\n")
	load := func(path string, vars map[string]string) Config {
		t.Helper()
		env, err := Environment(configtest.NewEnvironment(vars)).WithEnvFile(".env")
		if err != nil {
			t.Fatal(err)
		}
		c, err := Load(path, env, Need{})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	if c := load("", nil); c.Redis.URL != "" || c.AppRedisURL != theirs || c.Databases[0].Name != "shop" || c.State.URL != "postgres://own@db/dbbot" || c.Slack.BotToken != "xoxb-theirs" || c.Slack.API != "https://theirs/api/" {
		t.Errorf("only .env: config = %+v, want its values, and its Redis as the application's", c)
	}
	own := map[string]string{"REDIS_URL": ours, "SLACK_BOT_TOKEN_FILE": writeFile(t, "token", "xoxb-ours")}
	if c := load("", own); c.Redis.URL != ours || c.AppRedisURL != "" || c.Slack.BotToken != "xoxb-ours" || c.Slack.API != "" {
		t.Errorf("with dbbot's environment: config = %+v, want dbbot's Redis and token", c)
	}
	file := configtest.WriteFile(t, configtest.SmallFile+"redis: {url: \"${REDIS_URL}\"}\n")
	credentials := filepath.Join(filepath.Dir(file), CredentialsDir)
	if err := os.Mkdir(credentials, 0o700); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(credentials, "SLACK_BOT_TOKEN"), "xoxb-ours")
	if c := load(file, nil); c.Redis.URL != theirs || c.AppRedisURL != "" || c.Slack.BotToken != "xoxb-ours" || c.Slack.API != "" {
		t.Errorf("with dbbot.yml: config = %+v, want the named Redis and dbbot's token", c)
	}
}

func TestInvalidRedisURLInEnvFileIsFaultOnlyForServer(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFile(t, ".env", "DATABASE_URL=postgres://app@db/shop\nREDIS_URL=http://cache\nSLACK_BOT_TOKEN=xoxb-1\nSLACK_APP_TOKEN=xapp-1\n")
	env, err := Environment(emptyEnvironment).WithEnvFile(".env")
	if err != nil {
		t.Fatal(err)
	}

	if _, err := Load("", env, Need{Slack: true}); err == nil || !strings.Contains(err.Error(), "REDIS_URL") {
		t.Errorf("for the server: error = %v, want a fault of REDIS_URL", err)
	}
	if _, err := Load("", env, Need{}); err != nil {
		t.Errorf("for other commands: error = %v, want none", err)
	}
}

// If a variable is missing and an application's file in the current folder has it, the fault says so.
func TestMissingVariableFaultSuggestsEnvFile(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFile(t, ".env", "DATABASE_URL=postgres://app:geheim@db/shop\n")
	writeFile(t, ".env.local", "SLACK_APP_TOKEN=xapp-geheim\n")
	const file = "To use that file, add --env-file=.env"
	for _, path := range []string{"", configtest.WriteFile(t, configtest.SmallFile)} {
		_, err := Load(path, emptyEnvironment, Need{Slack: true})
		if err == nil || !strings.Contains(err.Error(), file) || !strings.Contains(err.Error(), "add --env-file=.env.local") || strings.Contains(err.Error(), "geheim") {
			t.Errorf("%q: error = %v, want both --env-file hints and no secret", path, err)
		}
	}
}
