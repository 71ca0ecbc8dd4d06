package terminal

import (
	"cmp"
	"net/url"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
)

// ServerFlag is for sub-commands that connect to any PostgreSQL server.
type ServerFlag struct {
	Server string `short:"s" placeholder:"URL"`
}

func (ServerFlag) FieldHelp() map[string]string {
	return map[string]string{
		"Server": "The PostgreSQL server, without a password: postgres://user@host:5432/postgres. Set the password in " +
			"PGPASSWORD or ~/.pgpass, because every user of this machine can read arguments. Or set the whole URL " +
			"in DBBOT_SERVER_URL or DBBOT_SERVER_URL_FILE.",
	}
}

// ServerURL returns the URL from the flag, else from the environment, else the first configured one, else "".
func (s ServerFlag) ServerURL(p *Process, configured ...ops.Secret) (ops.Secret, error) {
	if s.Server == "" {
		fromEnvironment, err := ReadSecretVariable(p, "DBBOT_SERVER_URL")
		return cmp.Or(append([]ops.Secret{fromEnvironment}, configured...)...), err
	}
	address, err := url.Parse(s.Server)
	if err != nil || address.Scheme != "postgres" && address.Scheme != "postgresql" {
		return "", NewUsageError("--server must be the URL of a PostgreSQL server.",
			"Write postgres://user@host:5432/postgres, without a password.")
	}
	_, hasPassword := address.User.Password()
	if hasPassword || address.Query().Has("password") {
		return "", NewUsageError("--server contains a password, which every user of this machine can read.",
			"Remove the password and set PGPASSWORD. Or set DBBOT_SERVER_URL to the whole URL and remove --server.")
	}
	return ops.Secret(s.Server), nil
}

func ReadSecretVariable(p *Process, name string) (ops.Secret, error) {
	value, _, fault := p.Env.Get(name)
	if fault != nil {
		return "", NewUsageError(name+" "+fault.Problem+".", fault.Fix)
	}
	return ops.Secret(value), nil
}

type ConfigFlag struct {
	Config string `short:"c" placeholder:"FILE" help:"The configuration. Default: dbbot.yml, here or in /etc/dbbot."`
	EnvFlag
}

// EnvFlag is for sub-commands that need secrets.
type EnvFlag struct {
	EnvFile string `placeholder:"FILE" help:"A file with variables, such as an application's .env. Variables that are already set take precedence."`
}

func (e EnvFlag) AddEnvFile(env config.Environment) (config.Environment, error) {
	if e.EnvFile == "" {
		return env, nil
	}
	return env.WithEnvFile(e.EnvFile)
}
