package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/service"
)

// identityFlag is for sub-commands that open encrypted backups.
type identityFlag struct {
	Identity string `short:"i" placeholder:"FILE" help:"The file with the private age key for encrypted backups, as age-keygen writes it. Default: the configured key, then DBBOT_AGE_IDENTITY or DBBOT_AGE_IDENTITY_FILE."`
}

// applyAgeKey sets the age key from the flag, else from the configuration, else from the environment.
func (i identityFlag) applyAgeKey(p *process, d *service.Database) (err error) {
	if i.Identity != "" {
		content, err := os.ReadFile(i.Identity)
		if err != nil {
			return newUsageError("The age key "+i.Identity+" cannot be read: "+innermostErrorMessage(err)+".",
				"Check the path after --identity.")
		}
		d.Identity = ops.Secret(content)
	}
	if d.Identity == "" {
		d.Identity, err = readSecretVariable(p, "DBBOT_AGE_IDENTITY")
	}
	return err
}

// serverFlag is for sub-commands that connect to any PostgreSQL server.
type serverFlag struct {
	Server string `short:"s" placeholder:"URL" help:"The PostgreSQL server, without a password: postgres://user@host:5432/postgres. Set the password in PGPASSWORD or ~/.pgpass, because every user of this machine can read arguments. Or set the whole URL in DBBOT_SERVER_URL or DBBOT_SERVER_URL_FILE."`
}

// serverURL returns the URL from the flag, else from the environment, else the first configured one, else "".
func (s serverFlag) serverURL(p *process, configured ...ops.Secret) (ops.Secret, error) {
	if s.Server == "" {
		fromEnvironment, err := readSecretVariable(p, "DBBOT_SERVER_URL")
		return cmp.Or(append([]ops.Secret{fromEnvironment}, configured...)...), err
	}
	address, err := url.Parse(s.Server)
	if err != nil || address.Scheme != "postgres" && address.Scheme != "postgresql" {
		return "", newUsageError("--server must be the URL of a PostgreSQL server.",
			"Write postgres://user@host:5432/postgres, without a password.")
	}
	_, hasPassword := address.User.Password()
	if hasPassword || address.Query().Has("password") {
		return "", newUsageError("--server contains a password, which every user of this machine can read.",
			"Remove the password and set PGPASSWORD. Or set DBBOT_SERVER_URL to the whole URL and remove --server.")
	}
	return ops.Secret(s.Server), nil
}

func readSecretVariable(p *process, name string) (ops.Secret, error) {
	value, _, fault := p.env.Get(name)
	if fault != nil {
		return "", newUsageError(name+" "+fault.Problem+".", fault.Fix)
	}
	return ops.Secret(value), nil
}

func (s serverFlag) applyBackupURL(p *process, d *service.Database) (err error) {
	d.BackupURL, err = s.serverURL(p, d.BackupURL)
	return err
}

func (s serverFlag) applyRestoreURL(p *process, d *service.Database) (err error) {
	d.RestoreURL, err = s.serverURL(p, d.RestoreURL)
	return err
}

// terminalRequester is recorded as the requester of a backup or restore that was not requested in Slack.
const terminalRequester = "terminal"

func newTerminalOrigin(why string) service.Origin {
	return service.Origin{By: terminalRequester, Why: why, RequestedAt: time.Now().UTC()}
}

// errorForTerminal replaces commands for Slack in an error with those for a terminal, and reports a cancelled context as such.
func errorForTerminal(ctx context.Context, err error) error {
	explained, ok := errors.AsType[*ops.Error](err)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return &ops.Error{Message: "Cancelled. Unfinished data was removed.", Cause: err}
	case ok:
		return &ops.Error{Message: replaceSlackCommands(explained.Message), Hint: replaceSlackCommands(explained.Hint), Cause: err}
	}
	return err
}

// replaceSlackCommands replaces each command after /db with the sub-command of dbbot that does the same. Questions become
// arguments of `dbbot ask`.
func replaceSlackCommands(s string) string {
	return strings.NewReplacer(
		"/db backup verify", "dbbot verify",
		"/db backup now", "dbbot backup now",
		"/db backup list", "dbbot backup list",
		"/db backup show", "dbbot backup show",
		"/db restore ", "dbbot restore ",
		"/db ", "dbbot ask ",
	).Replace(s)
}

// confirm prints the consequence of a command, and returns an error unless somebody types the expected word. flagValue is
// the value of --confirm, which replaces typing.
func (p *process) confirm(ctx context.Context, expected, flagValue, consequence string) error {
	fmt.Fprintln(p.stderr, consequence)
	given := flagValue
	if given == "" {
		fmt.Fprintf(p.stderr, "Type %s to continue: ", expected)
		typed, stdin := make(chan string, 1), os.Stdin
		go func() { // after an interruption, this goroutine waits until the program ends
			line := ""
			fmt.Fscanln(stdin, &line) // after an error, line is not the expected word
			typed <- line
		}()
		select {
		case given = <-typed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if given != expected {
		return &ops.Error{
			Message: "Nothing was changed, because “" + expected + "” was not typed.",
			Hint:    "In a script, add: --confirm " + expected,
		}
	}
	return nil
}
