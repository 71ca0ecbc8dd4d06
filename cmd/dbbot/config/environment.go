package config

import (
	"cmp"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// Environment looks up variables. Each may also be in a file whose path is in NAME_FILE, which is how containers and service
// managers pass secrets.
type Environment func(name string) (value string, set bool)

// CredentialsDir is a folder next to the configuration file. Each file in it contains one secret, and has the name of the
// variable.
const CredentialsDir = "credentials"

// fileSuffix is the end of a variable that names a file with a value.
const fileSuffix = "_FILE"

// withCredentials adds variables from files. It looks in the folder that systemd names in CREDENTIALS_DIRECTORY, and then in
// the given one. Variables of the real environment take precedence over these files, and these files over an application's
// file.
func (e Environment) withCredentials(folder string) Environment {
	folders := []string{folder}
	systemdFolder, _ := e("CREDENTIALS_DIRECTORY")
	if systemdFolder != "" && !e.isFromEnvFile("CREDENTIALS_DIRECTORY") {
		folders = []string{systemdFolder, folder}
	}
	isInEnvironment := func(name string) bool {
		_, set := e(name)
		return set && !e.isFromEnvFile(name)
	}
	return func(name string) (string, bool) {
		withoutPrefix := strings.TrimPrefix(name, applicationPrefix)
		variable, wantsPath := strings.CutSuffix(withoutPrefix, fileSuffix)
		if isInEnvironment(variable) || isInEnvironment(variable+fileSuffix) {
			return e(name)
		}
		path := findCredentialFile(folders, variable)
		if path == "" {
			return e(name)
		}
		onlyInEnvFile := withoutPrefix != name
		if !wantsPath || onlyInEnvFile {
			return "", false // Get then reads the file that NAME_FILE names
		}
		return path, true
	}
}

func findCredentialFile(folders []string, variable string) string {
	for _, folder := range folders {
		for _, name := range []string{variable, "dbbot_" + variable} { // systemd adds dbbot_ if it loads a whole folder called dbbot
			path := filepath.Join(folder, name)
			if isFile(path) {
				return path
			}
		}
	}
	return ""
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}

// maxSecretFileBytes is far more than a token or a URL needs.
const maxSecretFileBytes = 64 << 10

// Get returns the value of NAME, or the content of the file that NAME_FILE names. The caller must add the place to the fault.
func (e Environment) Get(name string) (value string, set bool, fault *Fault) {
	value, set = e(name)
	value = trimValue(value)
	path, hasFile := e(name + fileSuffix)
	path = trimValue(path)
	switch {
	case unreplacedPattern.MatchString(value):
		return "", true, &Fault{
			Problem: "contains the name of another variable or secret, not its value",
			Fix: "Set " + name + " to the value itself, or start dbbot with the program that inserts the value, such as `op run`. " +
				"If an address contains a $, write %24 instead.",
		}
	case !hasFile || path == "":
		return value, set, nil
	case set && value != "":
		return "", true, &Fault{
			Problem: "is set, but " + name + "_FILE is also set",
			Fix:     "Remove one of them.",
		}
	}
	content, err := readFileUpTo(path, maxSecretFileBytes)
	switch {
	case err != nil:
		return "", true, &Fault{
			Problem: name + "_FILE names a file that cannot be read: " + fileErrorReason(err),
			Fix:     "Set it to a path, not to the value itself. The user who runs dbbot must be able to read the file.",
		}
	case len(content) > maxSecretFileBytes:
		return "", true, &Fault{
			Problem: name + "_FILE names a file that is larger than 64 KiB",
			Fix:     "Set it to a file that contains only the value.",
		}
	}
	return trimValue(ops.DecodeText(content)), true, nil
}

// trimValue removes white space, line ends and quotation marks around a value, which often get there when people copy or
// save it. No value of dbbot begins or ends with them.
func trimValue(value string) string {
	return strings.TrimSpace(removeQuotationMarks(strings.TrimSpace(value)))
}

// readSecret is Get for secrets. It adds the fault to faults.
func (e Environment) readSecret(name string, faults *Faults) ops.Secret {
	value, _, fault := e.Get(name)
	if fault != nil {
		faults.addVariableFault(name, fault.Problem, fault.Fix)
	}
	return ops.Secret(value)
}

// readFileUpTo reads at most one byte more than maxBytes, so that the caller notices a larger file, and an endless device
// does no harm.
func readFileUpTo(path string, maxBytes int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxBytes+1))
}

// readEnvironmentSecrets sets all settings that can come from the environment without a reference in the file.
func (c *Config) readEnvironmentSecrets(env Environment, needs Need, faults *Faults) {
	faultCount := len(*faults)
	for _, secret := range []struct {
		variable string
		setting  *ops.Secret
	}{
		{"SLACK_BOT_TOKEN", &c.Slack.BotToken},
		{"SLACK_APP_TOKEN", &c.Slack.AppToken},
		{"DBBOT_STATE_URL", &c.State.URL},
		{"DBBOT_AUDIT_KEY", &c.Audit.Key},
		{"VERCEL_TOKEN", &c.Platform.Vercel.Token},
		{"SENTRY_AUTH_TOKEN", &c.Platform.Sentry.Token},
		{"NEON_API_KEY", &c.Platform.Neon.Token},
		{"SUPABASE_ACCESS_TOKEN", &c.Platform.Supabase.Token},
	} {
		if *secret.setting == "" {
			*secret.setting = env.readSecret(secret.variable, faults)
			c.environmentSecrets = append(c.environmentSecrets, *secret.setting)
			c.IsStateURLFromEnvironment = c.IsStateURLFromEnvironment || secret.setting == &c.State.URL && c.State.URL != ""
		}
	}
	c.readMinServerTimeout(env, faults)
	// If the bot token is dbbot's own, ignore the API address of an application's file: the token must not go there.
	isTokenFromApplication := env.isFromEnvFile("SLACK_BOT_TOKEN")
	if isTokenFromApplication || !env.isFromEnvFile("SLACK_API_URL") {
		c.Slack.API = env.readSecret("SLACK_API_URL", faults).Reveal()
	}
	identity := backup.RepairIdentity(env.readSecret(hostvar.AgeIdentity, faults))
	token := env.readSecret("GIT_TOKEN", faults)
	key := env.readSecret("GIT_SSH_KEY", faults)

	c.Advisor.UsesVariables = env.HasLeads()

	c.environmentSecrets = append(c.environmentSecrets, identity, token, key, c.Redis.URL, c.AppRedisURL)
	for i, d := range c.Databases {
		c.Databases[i].defaultBackup.applyKey(identity)
		if d.Migrations != nil && d.Migrations.Git != nil {
			g := d.Migrations.Git
			g.Token, g.Key = cmp.Or(g.Token, token), cmp.Or(g.Key, key)
		}
		if d.Backup != nil {
			d.Backup.applyKey(identity)
		}
	}
	if needs.Slack && len(*faults) == faultCount {
		*faults = append(*faults, c.Slack.TokenFaults()...)
	}
	const fix = "Write https://…/api/, or remove the variable to use Slack itself."
	switch api := c.Slack.API; {
	case api == "":
	case !strings.HasSuffix(api, "/api/"):
		faults.addVariableFault("SLACK_API_URL", "does not end in /api/, with the slash", fix)
	case !IsSafeForToken(api):
		faults.addVariableFault("SLACK_API_URL", "would send the tokens unencrypted", fix)
	}
}

// ReadSlackVariables returns the tokens and the address of Slack, for a setup that has no configuration file yet.
func ReadSlackVariables(env Environment) (Slack, error) {
	c, faults := Defaults(), Faults{}
	c.readEnvironmentSecrets(env, Need{}, &faults)
	if len(faults) > 0 {
		return c.Slack, faults
	}
	return c.Slack, nil
}

// configureFromEnvironment configures one database without a file. Every full member may ask questions about it.
func (c *Config) configureFromEnvironment(env Environment, faults *Faults) {
	faultCount := len(*faults)
	database := env.readSecret(DatabaseVariable, faults)
	if other, variable, _ := FindDatabaseAddress(env); database == "" && env.isFromEnvFile(variable) { // such as POSTGRES_URL
		database = other
	}
	if database == "" && len(*faults) == faultCount {
		*faults = append(*faults, MissingDatabaseFault())
	}
	if database != "" {
		c.Databases = []Database{{Name: SuggestDatabaseName(database), Environment: "production", URL: database}}
	}
	c.Redis.URL = env.readSecret(redisVariable, faults)
	if env.isFromEnvFile(redisVariable) || env.isFromEnvFile(redisVariable+fileSuffix) {
		c.Redis.URL, c.AppRedisURL = "", c.Redis.URL
	}
}

// MissingDatabaseFault says that there is neither a configuration file nor a database's address.
func MissingDatabaseFault() Fault {
	return Fault{
		Field: DatabaseVariable, Problem: "is not set, and there is no " + DefaultFile + " here",
		Fix: "Set it to postgres://user:password@host:5432/database, or create a file: `dbbot example > dbbot.yml`." +
			envFileHint(DatabaseVariable),
	}
}

// IsSafeForToken reports whether a token may be sent to an address: the connection must be encrypted or local.
func IsSafeForToken(address string) bool {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return false
	}
	return u.Scheme == "https" || u.Scheme == "http" && ops.IsLoopback(u.Hostname())
}

// tokenKinds are Slack's kinds of tokens by their first characters, and common mistakes.
var tokenKinds = []struct{ prefix, kind string }{
	{"xoxb-", "a bot token"},
	{"xapp-", "an app-level token"},
	{"xoxp-", "a user's token"},
	{"xoxe", "a configuration or refresh token"},
	{"xoxc-", "a browser's token"},
	{"xoxs-", "a workspace token, which Slack no longer supports"},
	{`"`, "a value in quotation marks, which you must remove"},
	{"'", "a value in quotation marks, which you must remove"},
}

// TokenFaults checks that both tokens are set and of the right kind. It also recognises swapped tokens.
func (s Slack) TokenFaults() (faults Faults) {
	bot, app := s.BotToken.Reveal(), s.AppToken.Reveal()
	if strings.HasPrefix(bot, "xapp-") && strings.HasPrefix(app, "xoxb-") {
		faults.addVariableFault("SLACK_BOT_TOKEN, SLACK_APP_TOKEN", "are swapped",
			"SLACK_BOT_TOKEN begins with xoxb-, and SLACK_APP_TOKEN with xapp-.")
		return faults
	}
	checkToken("SLACK_BOT_TOKEN", bot, "xoxb-", "Copy the Bot User OAuth Token from OAuth & Permissions in the app's settings.", &faults)
	const appTokenFix = "Create a token with the scope connections:write in the app's settings, " +
		"under Basic Information, App-Level Tokens."
	checkToken("SLACK_APP_TOKEN", app, "xapp-", appTokenFix, &faults)
	return faults
}

func checkToken(name, value, prefix, fix string, faults *Faults) {
	switch {
	case value == "":
		faults.addVariableFault(name, "is not set", fix+envFileHint(name))
		return
	case strings.HasPrefix(value, prefix) && len(value) > len(prefix):
		return
	}
	kind := "something else"
	for _, k := range tokenKinds {
		if strings.HasPrefix(value, k.prefix) {
			kind = k.kind
		}
	}
	faults.addVariableFault(name, "must begin with "+prefix+", but this is "+kind, fix)
}

func (c *Config) readMinServerTimeout(env Environment, faults *Faults) {
	const variable = "DBBOT_MIN_TIMEOUT"
	value := env.readSecret(variable, faults).Reveal()
	if value == "" {
		return
	}
	timeout, err := time.ParseDuration(value)
	if err != nil || timeout < 0 || timeout > maxServerTimeout {
		*faults = append(*faults, Fault{Field: variable, Value: value, Problem: "is not a duration of up to 1 minute", Fix: "Write for example 10s."})
		return
	}
	c.MinServerTimeout = timeout
}

const maxServerTimeout = time.Minute
