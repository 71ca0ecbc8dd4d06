package config

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres"

	"pgregory.net/rapid"
)

var update = flag.Bool("update", false, "write the golden files anew")

func checkGolden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s is different (-update writes it anew)\n--- got\n%s\n--- want\n%s", path, got, want)
	}
}

func TestExampleConfigLoadsWithReferencesResolved(t *testing.T) {
	c, err := Load(configtest.WriteFile(t, Example), configtest.NewEnvironment(configtest.ExampleVariables), Need{Slack: true})
	if err != nil {
		t.Fatal(err)
	}
	shop := c.Databases[0]
	if shop.Name != "shop" || shop.URL.Reveal() != configtest.ExampleVariables["DATABASE_URL"] ||
		c.Redis.URL.Reveal() != configtest.ExampleVariables["REDIS_URL"] {
		t.Errorf("database = %+v, want its references replaced", shop)
	}
	if shop.BackupURL != "" {
		t.Error("backup_url is set, want it empty for an empty variable")
	}
	if got := c.ResolvePath(shop.Migrations.Dir); got != filepath.Join(filepath.Dir(c.Path), "migrations") {
		t.Errorf("migrations folder = %s, want it beside the file", got)
	}
}

func TestDatabaseThresholdsOverrideGlobalOnes(t *testing.T) {
	c, err := Load(configtest.WriteFile(t, configtest.SmallFile+"    status: {query_bad: 4m}\nstatus: {query_watch: 2s, query_bad: 3m}\n"), configtest.NewEnvironment(configtest.ExampleVariables), Need{})
	if err != nil {
		t.Fatal(err)
	}
	want := postgres.DefaultThresholds()
	want.QueryWarning, want.QueryCritical = 2*time.Second, 4*time.Minute
	if got := c.Databases[0].Thresholds; got != want {
		t.Errorf("thresholds = %+v, want %+v", got, want)
	}
}

func TestExampleConfigShowsTheDefaultThresholds(t *testing.T) {
	c, err := Load(configtest.WriteFile(t, Example), configtest.NewEnvironment(configtest.ExampleVariables), Need{})
	if err != nil || c.Databases[0].Thresholds != postgres.DefaultThresholds() {
		t.Errorf("error = %v, want none, and the default thresholds in the example", err)
	}
}

func TestConfigLoadReportsAllFaultsAtOnce(t *testing.T) {
	_, err := Load("testdata/five_mistakes.yml", configtest.NewEnvironment(configtest.WithVariables(configtest.ExampleVariables, "SLACK_BOT_TOKEN", "xoxp-1-of-a-person")), Need{Slack: true})
	if err == nil {
		t.Fatal("Load succeeded, want faults")
	}
	if strings.Contains(err.Error(), "swordfish") {
		t.Error("the error has a password, want none")
	}
	checkGolden(t, "five_mistakes.golden", err.Error())
}

// invalidSections are texts after the small file, with the field that the fault must name and a word of its message.
var invalidSections = map[string]struct{ text, field, wantText string }{
	"team":             {"slack: {team: general}", "slack.team", "begins with T"},
	"channel":          {"slack: {channel: general}", "slack.channel", "begins with C"},
	"no sockets":       {"slack: {sockets: 0}", "slack.sockets", "from 1 to 5"},
	"sockets in words": {"slack: {sockets: two}", "slack.sockets", "is not a whole number"},
	"token in file":    {"slack: {bot_token: xoxb-swordfish}", "slack.bot_token", "Secrets must not be in the file"},
	"typing error":     {"slak: {team: T0}", "slak", "Did you mean slack"},
	"unknown":          {"colour: red", "colour", "Possible settings: slack, groups, policy"},
	"risk": {
		"policy: [{environments: ['*'], destory: {allow: [everyone]}}]",
		"policy[0].destory", "read, query, export, operate, change and destroy",
	},
	"environments":     {"policy: [{environment: production, read: {allow: everyone}}]", "policy[0].environment", "Did you mean environments"},
	"rule":             {"policy: [{environments: ['*'], read: {alow: [everyone]}}]", "policy[0].read.alow", "Did you mean allow"},
	"group":            {"policy: [{environments: ['*'], read: {allow: [leads]}}]", "policy[0].read.allow[0]", "is not defined under groups"},
	"duration":         {"policy: [{environments: ['*'], change: {allow: [everyone], approve: {by: [everyone], count: 1, within: 30q}}}]", "policy[0].change.approve.within", "is not a duration"},
	"environment":      {"policy: [{environments: [staging], read: {allow: [everyone]}}]", "databases[0].environment", "is not in the policy"},
	"member":           {"groups: {leads: {users: [lee]}}", "groups.leads.users[0]", "is not a Slack member id"},
	"redis, no TLS":    {"redis: {url: 'rediss://cache?skip_verify=true'}", "redis.url", "disables the certificate check"},
	"redis":            {"redis: {url: 'redis://u:swordfish@cache:63a79/0'}", "redis.url", "address of a Redis server"},
	"state":            {"state: {url: 'host=x password = swordfish port=x'}", "state.url", "port"},
	"unset":            {"state: {url: '${NOT_SET}'}", "state.url", "Set NOT_SET (or NOT_SET_FILE). state.url is optional. If you do not need it, remove the line."},
	"agents, no TLS":   {"http: {agents: 'http://dbbot.example.com/mcp'}", "http.agents", "a proxy with TLS"},
	"agents, anybody":  {"http: {listen: ':9180', agents: 'http://localhost:9180/mcp'}", "http.agents", "Set http.listen to 127.0.0.1"},
	"agents, no host":  {"http: {agents: dbbot.example.com}", "http.agents", "https://dbbot.example.com/mcp"},
	"listen":           {"http: {listen: 9180}", "http.listen", "host:port"},
	"format":           {"log: {format: xml}", "log.format", "text or json"},
	"level":            {"log: {level: loud}", "log.level", "debug, info, warn or error"},
	"threshold":        {"status: {query_watch: 10m}", "status.query_watch", "must not be above query_bad"},
	"threshold's name": {"status: {query_wach: 10m}", "status.query_wach", "Did you mean query_watch"},
	"threshold's unit": {"status: {query_watch: 10}", "status.query_watch", "is not a duration"},
	"list":             {"databases: orders", "databases", "is in this section twice"},
}

func TestInvalidSettingIsReportedWithFieldAndLine(t *testing.T) {
	for name, tt := range invalidSections {
		t.Run(name, func(t *testing.T) { expectFileFault(t, configtest.SmallFile+tt.text+"\n", tt.field, tt.wantText) })
	}
}

// invalidDatabases are lines for the only database of the small file.
var invalidDatabases = map[string]struct{ line, field, wantText string }{
	"unset":     {"name: b\n    migrate_url: ${NOT_SET}", "databases[1].migrate_url", "migrate_url is optional"},
	"name":      {"name: \"or ders\"", "databases[1].name", "characters that people cannot type"},
	"same name": {"name: orders", "databases[1].name", "is already the name of databases[0]"},
	"none":      {"name: b\n    environment:", "databases[1].environment", "is missing"},
	"tool": {
		"name: b\n    migrations: {tool: flyway, dir: x}", "databases[1].migrations.tool",
		"golang-migrate, prisma, supabase, drizzle, goose or dbmate",
	},
	"folder":    {"name: b\n    migrations: {tool: prisma}", "databases[1].migrations.dir", "is missing"},
	"backup":    {"name: b\n    backup: {store: 'ftp://x/y'}", "databases[1].backup.store", "file://, s3://, gs:// or azblob://"},
	"schedule":  {"name: b\n    backup: {store: 'file:///x', schedule: nightly}", "databases[1].backup.schedule", "five fields"},
	"keep":      {"name: b\n    backup: {store: 'file:///x', keep: {last: -1}}", "databases[1].backup.keep.last", "must not be negative"},
	"key":       {"name: b\n    backup: {store: 'file:///x', encrypt_to: [AGE-SECRET-KEY-1QQ]}", "databases[1].backup.encrypt_to[0]", "age1"},
	"years":     {"name: b\n    backup: {store: 'file:///x', keep: {yearly: -1}}", "databases[1].backup.keep.yearly", "must not be negative"},
	"star":      {"name: b\n    backup:\n      schedule: */30 * * * *", "", "in quotation marks"},
	"page":      {"name: b\n    provider: supabase://https://ref.supabase.co", "databases[1].provider", "Write supabase://ref"},
	"zone":      {"name: b\n    backup: {store: 'file:///x', zone: Europe/Atlantis}", "databases[1].backup.zone", "is not a time zone"},
	"notify":    {"name: b\n    backup: {store: 'file:///x', notify: never}", "databases[1].backup.notify", "all or failures"},
	"limit":     {"name: b\n    backup: {store: 'file:///x', limit: -1h}", "databases[1].backup.limit", "must not be negative"},
	"digest":    {"name: b\n    backup: {store: 'file:///x', digest: weekly}", "databases[1].backup.digest", "five fields"},
	"stanza":    {"name: b\n    backup: {store: 'file:///x', pgbackrest: {}}", "databases[1].backup.pgbackrest.stanza", "is missing"},
	"identity":  {"name: b\n    backup: {store: 'file:///x', identity: swordfish}", "databases[1].backup.identity", "is not an age identity"},
	"key in it": {"name: b\n    backup: {store: 's3://id:swordfish@bucket/x'}", "databases[1].backup.store", "contains a user or a password"},
	"no backup": {"name: b\n    environment: staging\n    migrations: {tool: prisma, dir: x}\npolicy: [{environments: ['*'], change: {allow: [everyone], require_backup: 24h}}]", "databases[1].backup", "requires a backup before a migration"},
	"rehearsal": {"name: b\n    migrations: {tool: prisma, dir: x, rehearsal_url: '${DATABASE_URL}'}", "databases[1].migrations.rehearsal_url", "is the same database"},
	"rehearse":  {"name: b\n    migrations: {tool: prisma, dir: x, rehearse: row}", "databases[1].migrations.rehearse", "Write true, false or rows"},
	"verify":    {"name: b\n    backup: {store: 'file:///x', verify: hourly}", "databases[1].backup.verify", "each, daily, weekly or never"},
	"health":    {"name: b\n    health: [shop.example.com]", "databases[1].health[0]", "https:// or http://"},
	"threshold": {"name: b\n    status: {connections_bad: 20}", "databases[1].status.connections_watch", "must not be above connections_bad"},
	"status":    {"name: b\n    status: {conections_bad: 20}", "databases[1].status.conections_bad", "Did you mean connections_bad"},
	"scalar":    {"name: b\n    backup: nightly", "databases[1].backup", "must be a section with settings"},
	"secret":    {"name: b\n    secrets: [{name: JWT_SECRET, value: swordfish}]", "databases[1].secrets[0].value", "must not be in the file itself"},
	"half":      {"name: b\n    secrets: [{name: JWT_SECRET, value: 'swordfish${REDIS_URL}'}]", "databases[1].secrets[0].value", "must not be in the file itself"},
	"no secret": {"name: b\n    secrets: [{name: JWT_SECRET}]", "databases[1].secrets[0].value", "is missing"},
	"twice":     {"name: b\n    secrets: [{name: A, value: '${A}'}, {name: A, value: '${B}'}]", "databases[1].secrets[1].name", "is already the name of secrets[0]"},
	"nameless":  {"name: b\n    secrets: [{value: '${A}'}]", "databases[1].secrets[0].name", "is missing"},
	"bad name":  {"name: b\n    secrets: [{name: 'JWT SECRET', value: '${A}'}]", "databases[1].secrets[0].name", "is not the name of a secret"},
	"least":     {"name: b\n    secrets: [{name: A, value: '${A}', least: -1}]", "databases[1].secrets[0].least", "is not a number of characters"},
	"bare":      {"name: b\n    secrets: swordfish", "databases[1].secrets", "is not a list"},
	"bare list": {"name: b\n    secrets: [swordfish]", "databases[1].secrets[0]", "must be a section with settings"},
	"text":      {"name: b\n    health: x", "databases[1].health[0]", "https:// or http://"},

	"no table": {
		"name: b\n    backup: {store: 'file:///x', without_rows: [' ']}",
		"databases[1].backup.without_rows[0]",
		"is missing",
	},
}

func TestInvalidDatabaseSettingIsReportedWithFieldAndLine(t *testing.T) {
	for name, tt := range invalidDatabases {
		t.Run(name, func(t *testing.T) {
			text := configtest.SmallFile + "  - url: ${DATABASE_URL}\n    " + tt.line + "\n"
			if !strings.Contains(tt.line, "environment") {
				text += "    environment: staging\n"
			}
			expectFileFault(t, text, tt.field, tt.wantText)
		})
	}
}

// expectFileFault loads a file and expects exactly one fault, with the given field, a line number and the given words.
func expectFileFault(t *testing.T, text, field, wantText string) {
	t.Helper()
	_, err := Load(configtest.WriteFile(t, text), configtest.NewEnvironment(configtest.ExampleVariables), Need{Slack: true})
	if f := expectOneFault(t, err, field, wantText); f.Line < 2 || f.Line > strings.Count(text, "\n") {
		t.Errorf("line = %d, want one of the file", f.Line)
	}
}

// expectOneFault expects exactly one fault without a secret in it.
func expectOneFault(t *testing.T, err error, field, wantText string) Fault {
	t.Helper()
	faults, ok := errors.AsType[Faults](err)
	if !ok || len(faults) != 1 {
		t.Fatalf("got %v; want one fault", err)
	}
	f := faults[0]
	if f.Field != field || !strings.Contains(f.Problem+" "+f.Fix, wantText) {
		t.Errorf("fault = %q: %s. %s, want %q with %q", f.Field, f.Problem, f.Fix, field, wantText)
	}
	if strings.Contains(err.Error(), "swordfish") {
		t.Errorf("error = %s, want no secret in it", err)
	}
	return f
}

func TestConfigWithoutFileUsesEnvironmentAndAllowsOnlyReading(t *testing.T) {
	t.Chdir(t.TempDir())
	c, err := Load("", configtest.NewEnvironment(configtest.ExampleVariables), Need{Slack: true})
	if err != nil {
		t.Fatal(err)
	}
	if d := c.Databases[0]; d.Name != "orders" || d.Environment != "production" {
		t.Errorf("database = %+v, want orders in production", d)
	}
	if rules := c.EffectivePolicy().Entries[0].Rules; len(rules) != 1 || rules[ops.RiskRead].Allow[0] != "everyone" {
		t.Errorf("rules without a policy = %v, want only reading for everyone", rules)
	}
}

func TestInvalidEnvironmentVariablesAreReported(t *testing.T) {
	t.Chdir(t.TempDir())
	secret := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(secret, []byte("xoxb-from-a-file\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		vars     []string
		wantText []string // empty if there is no fault
	}{
		"all is well":         {nil, nil},
		"swapped":             {[]string{"SLACK_BOT_TOKEN", "xapp-1", "SLACK_APP_TOKEN", "xoxb-1"}, []string{"are swapped"}},
		"a person's token":    {[]string{"SLACK_BOT_TOKEN", "xoxp-1"}, []string{"SLACK_BOT_TOKEN: must begin with xoxb-, but this is a user's token"}},
		"both missing":        {[]string{"SLACK_BOT_TOKEN", "", "SLACK_APP_TOKEN", ""}, []string{"SLACK_BOT_TOKEN: is not set", "SLACK_APP_TOKEN: is not set"}},
		"from a file":         {[]string{"SLACK_BOT_TOKEN", "", "SLACK_BOT_TOKEN_FILE", secret}, nil},
		"twice":               {[]string{"SLACK_BOT_TOKEN_FILE", secret}, []string{"SLACK_BOT_TOKEN_FILE is also set"}},
		"no such file":        {[]string{"SLACK_BOT_TOKEN", "", "SLACK_BOT_TOKEN_FILE", secret + "x"}, []string{"SLACK_BOT_TOKEN_FILE names a file that cannot be read: no such file"}},
		"a secret for a path": {[]string{"DBBOT_AUDIT_KEY", "", "DBBOT_AUDIT_KEY_FILE", "swordfish9d2c41e07b8f3a65"}, []string{"DBBOT_AUDIT_KEY_FILE names a file that cannot be read", "not to the value itself"}},
		"no database":         {[]string{"DATABASE_URL", ""}, []string{"DATABASE_URL: is not set, and there is no dbbot.yml"}},
		"unreadable address":  {[]string{"DATABASE_URL", "postgres://u:swordfish@h:port/d"}, []string{"DATABASE_URL: has no valid port number"}},
		"another API":         {[]string{"SLACK_API_URL", "http://127.0.0.1:8080/api/"}, nil},
		"API without a slash": {[]string{"SLACK_API_URL", "https://slack.example.com/api"}, []string{"does not end in /api/"}},
		"API in the clear":    {[]string{"SLACK_API_URL", "http://slack.example.com/api/"}, []string{"would send the tokens unencrypted"}},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Load("", configtest.NewEnvironment(configtest.WithVariables(configtest.ExampleVariables, tt.vars...)), Need{Slack: true})
			if len(tt.wantText) == 0 && err != nil || len(tt.wantText) > 0 && err == nil {
				t.Fatalf("error = %v, want %q", err, tt.wantText)
			}
			for _, words := range tt.wantText {
				if !strings.Contains(err.Error(), words) {
					t.Errorf("error = %s, want %q in it", err, words)
				}
			}
			if err != nil && strings.Contains(err.Error(), "swordfish") {
				t.Error("the error has a password, want none")
			}
		})
	}
}

func TestYAMLSyntaxErrorHasLineButNoSourceText(t *testing.T) {
	for name, text := range map[string]string{
		"bracket": "slack:\n  team: [swordfish\n", "tab": "slack:\n\tteam: swordfish\n", "quote": "slack:\n  team: \"swordfish\n",
		"two documents": "slack: {}\n---\nslack: {}\n", "a list": "- swordfish\n", "a word": "swordfish\n", "binary": "\x00\x01swordfish",
		"nothing": "", "alias": "slack: *swordfish\n",
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Load(configtest.WriteFile(t, text), configtest.NewEnvironment(configtest.ExampleVariables), Need{Slack: true})
			faults, ok := errors.AsType[Faults](err)
			if !ok || faults[0].Line < 1 {
				t.Fatalf("error = %v, want a fault with a line number", err)
			}
			if strings.Contains(err.Error(), "swordfish") {
				t.Errorf("error = %s, want no text of the file in it", err)
			}
		})
	}
}

// TestCorruptedConfigFileNeverLeaksSecretInError puts passwords into the example, damages it in random places, and loads it.
func TestCorruptedConfigFileNeverLeaksSecretInError(t *testing.T) {
	whole := strings.NewReplacer("${DATABASE_URL}", "postgres://reader:swordfish@db.example.com/orders",
		"${DBBOT_STATE_URL}", `'host=db user=x password=swordfish'`, "${JWT_SECRET}", "swordfish-a-secret").Replace(Example)
	path := configtest.WriteFile(t, whole)
	rapid.Check(t, func(t *rapid.T) {
		text := []byte(whole)
		for range rapid.IntRange(1, 8).Draw(t, "wounds") {
			at := rapid.IntRange(0, len(text)-1).Draw(t, "at")
			with := rapid.SampledFrom([]string{"", "", " ", "\n", ":", "-", "{", "}", "[", "'", `"`, "#", "&", "*", "!", "\t", "x", "@"}).Draw(t, "with")
			text = slices.Concat(text[:at], []byte(with), text[at+1:])
		}
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(path, configtest.NewEnvironment(configtest.ExampleVariables), Need{Slack: true}); err != nil && strings.Contains(err.Error(), "swordfish") {
			t.Fatalf("error = %s, want no password in it", err)
		}
	})
}

// An empty variable counts as missing. dbbot does not use another database instead.
func TestEmptyRequiredVariableIsAnError(t *testing.T) {
	_, err := Load(configtest.WriteFile(t, configtest.SmallFile), configtest.NewEnvironment(configtest.WithVariables(configtest.ExampleVariables, "DATABASE_URL", "")), Need{})
	if err == nil || !strings.Contains(err.Error(), "${DATABASE_URL}\" is empty") {
		t.Errorf("error = %v, want that the variable is empty", err)
	}
}

// A file with a similar name may contain a policy. If dbbot ignored the file, everybody could ask questions.
func TestMisnamedConfigFileIsReportedNotIgnored(t *testing.T) {
	for _, name := range []string{"dbbot.yaml", "dbbot.yml.txt"} {
		t.Chdir(t.TempDir())
		if err := os.WriteFile(name, []byte(configtest.SmallFile), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := Load("", configtest.NewEnvironment(configtest.ExampleVariables), Need{})
		if marked, ok := errors.AsType[*ops.Error](err); !ok || !strings.Contains(marked.Hint, "--config="+name) {
			t.Errorf("%s: error = %v, want a hint with --config", name, err)
		}
		if c, err := Load(name, configtest.NewEnvironment(configtest.ExampleVariables), Need{}); err != nil || c.Path != name {
			t.Errorf("Load(%s) error = %v, want the file loaded", name, err)
		}
	}
}

// Files for early versions still work and have the same meaning. testdata/af5ca2d.json says how it was recorded.
func TestConfigsOfEarlierVersionsKeepTheirMeaning(t *testing.T) {
	content, err := os.ReadFile("testdata/af5ca2d.json")
	if err != nil {
		t.Fatal(err)
	}
	var recorded struct {
		Addresses        map[string]string
		RefusedAddresses []string `json:"refused_addresses"`
		Files            []string
		RefusedFiles     []string `json:"refused_files"`
	}
	if err := json.Unmarshal(content, &recorded); err != nil || len(recorded.Addresses) < 300 || len(recorded.Files) < 200 {
		t.Fatalf("got %v, %d addresses and %d files, want at least 300 and 200",
			err, len(recorded.Addresses), len(recorded.Files))
	}
	t.Setenv("PGUSER", "me")
	vars := map[string]string{"EMPTY": "", "NAMED": "named", "PART": "p:a#r t", "HOME": "/root"}
	load := func(file, address string) (Config, error) {
		if begin := strings.TrimLeft(file, "\ufeff%-"); !strings.Contains(begin, "databases") {
			file = configtest.SmallFile + file
		}
		return Load(configtest.WriteFile(t, file), configtest.NewEnvironment(configtest.WithVariables(vars, "DATABASE_URL", address)), Need{})
	}
	for address, want := range recorded.Addresses {
		literal, err := json.Marshal(address)
		if err != nil {
			t.Fatal(err)
		}
		c, err := load("databases:\n  - {name: orders, environment: production, url: "+string(literal)+", migrate_url: \"${DATABASE_URL}\"}\n", address)
		if err != nil {
			t.Errorf("%s: error = %v, want it accepted", address, err)
			continue
		}
		for _, url := range []ops.Secret{c.Databases[0].URL, c.Databases[0].MigrateURL} {
			a, fault := connect.ParseAddress(url)
			if fault != nil || fmt.Sprintf("%s|%s|%s|%d|%s", a.User, a.Password(), a.Host, a.Port, a.Database) != want {
				t.Errorf("%s is read as %+v, %+v; want %s", address, a, fault, want)
			}
		}
	}
	const usual = "postgres://u:pw@host/team"
	for _, file := range recorded.Files {
		if _, err := load(file, usual); err != nil {
			t.Errorf("%s: error = %v, want it accepted", file, err)
		}
	}
	for _, address := range recorded.RefusedAddresses {
		if _, err := load(configtest.SmallFile, address); err == nil {
			t.Errorf("%s is accepted, want it refused or moved to the accepted addresses", address)
		}
	}
	for _, file := range recorded.RefusedFiles {
		if _, err := load(file, usual); err == nil {
			t.Errorf("%s is accepted, want it refused or moved to the accepted files", file)
		}
	}
}
