package check

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
)

// asServiceVariable is set in the environment of a check that already runs as the service's user.
const asServiceVariable = "DBBOT_CHECKS_AS_SERVICE"

// The values of asServiceVariable.
const (
	usualExitCodes   = "1"
	verdictExitCodes = "verdict" // the exit code also tells the verdicts that are not critical
)

// Exit codes that only a check with verdictExitCodes has.
const (
	exitVerdictUnknown terminal.ExitCode = 10
	exitVerdictWarning terminal.ExitCode = 11
)

// encodeVerdict returns the exit code for a verdict that is not critical.
func encodeVerdict(verdict ops.Severity) error {
	return map[ops.Severity]error{ops.Unknown: exitVerdictUnknown, ops.Warning: exitVerdictWarning}[verdict]
}

func decodeVerdict(code error) (ops.Severity, error) {
	switch terminal.ExitCodeOf(code) {
	case terminal.ExitSuccess:
		return ops.OK, nil
	case exitVerdictUnknown:
		return ops.Unknown, nil
	case exitVerdictWarning:
		return ops.Warning, nil
	}
	return ops.Critical, code
}

// runAsServiceUser runs root's check as the user who runs dbbot, with that user's rights, secrets and view of the disk: what
// root may read says nothing about the service. For the packages' configuration file, the user comes from the systemd
// service, otherwise from the owner of the file's folder. If isDone is false, nothing ran, and the caller must check.
func (c Command) runAsServiceUser(ctx context.Context, p *terminal.Process, mode string) (code error, isDone bool) {
	_, isServiceUser := p.Env(asServiceVariable)
	if os.Geteuid() != 0 || isServiceUser {
		return nil, false
	}
	file := terminal.AbsolutePath(config.FindFile(c.Config))
	check := commandToCheckAsSystemdService(ctx, p, file, mode)
	if check == nil {
		check = c.commandToCheckAsFolderOwner(ctx, p, file, mode)
	}
	if check == nil {
		return nil, false
	}
	check.Args = append(check.Args, c.liveArguments()...)
	check.Stdout, check.Stderr = p.Stdout, p.Stderr
	if c.Live { // for the confirmation
		check.Stdin = os.Stdin
	}
	err := check.Run()
	if exitError, ok := errors.AsType[*exec.ExitError](err); ok {
		return terminal.ExitCode(exitError.ExitCode()), true
	}
	return err, true
}

// commandToCheckAsSystemdService returns a command that runs the check in a unit with the properties of dbbot's service. It returns nil
// if the file is not the service's, or if systemd cannot run the unit, for example in a container without systemd or without
// a bus.
func commandToCheckAsSystemdService(ctx context.Context, p *terminal.Process, configFile, mode string) *exec.Cmd {
	if configFile != config.SystemFile {
		return nil
	}
	unit, err := exec.CommandContext(ctx, "systemctl", "cat", "dbbot.service").Output()
	if err != nil || exec.CommandContext(ctx, "systemd-run", "--quiet", "--wait", "--collect", "true").Run() != nil {
		return nil
	}
	args := []string{"--quiet", "--pipe", "--wait", "--collect", "--setenv=" + asServiceVariable + "=" + mode}
	if api, set := p.Env("SLACK_API_URL"); set {
		args = append(args, "--setenv=SLACK_API_URL="+api)
	}
	_, service, _ := strings.Cut(string(unit), "[Service]")
	service, _, _ = strings.Cut(service, "\n[")
	for line := range strings.Lines(service) {
		line = strings.TrimSpace(line)
		name, _, isProperty := strings.Cut(line, "=")
		isComment := strings.HasPrefix(line, "#")
		startsProgram := strings.HasPrefix(name, "Exec") || strings.HasPrefix(name, "Restart")
		if isProperty && !isComment && !startsProgram {
			args = append(args, "--property="+line)
		}
	}
	return exec.CommandContext(ctx, "systemd-run", append(args, "/usr/bin/dbbot", "check", "--config", configFile)...)
}

// commandToCheckAsFolderOwner returns a command that runs the check as the owner of the file's folder, or nil if the owner is root.
func (c Command) commandToCheckAsFolderOwner(
	ctx context.Context, p *terminal.Process, configFile, mode string,
) *exec.Cmd {
	info, err := os.Stat(filepath.Dir(configFile))
	if err != nil {
		return nil
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	program, err := os.Executable()
	if !ok || owner.Uid == 0 || err != nil {
		return nil
	}
	args := []string{"check", "--config", configFile}
	if c.EnvFile != "" {
		args = append(args, "--env-file", terminal.AbsolutePath(c.EnvFile))
	}
	check := exec.CommandContext(ctx, program, args...)
	check.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: owner.Uid, Gid: owner.Gid}}
	check.Env = []string{asServiceVariable + "=" + mode}
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if value, set := p.Env(name); set && name != "HOME" {
			check.Env = append(check.Env, name+"="+value)
		}
	}
	return check
}
