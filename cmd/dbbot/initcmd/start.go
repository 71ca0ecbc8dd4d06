package initcmd

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/check"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
)

func (s *setupRun) checkAndOfferToStart(ctx context.Context) error {
	file := terminal.ConfigFlag{Config: s.pathInConfigFolder(config.DefaultFile), EnvFlag: s.EnvFlag}
	startCommand := "dbbot serve -c " + shellQuote(file.Config)
	hasService := s.hasSystemService(ctx)
	if hasService {
		startCommand = "systemctl enable --now dbbot"
	}
	if s.remainingTask != "" || s.cfg.Slack.BotToken == "" || s.cfg.Slack.AppToken == "" {
		fmt.Fprintf(s.process.Stdout, "\nWritten: %s.\n%sThen run the same command again. It continues from here.\n",
			file.Config, cmp.Or(s.remainingTask, "Slack's tokens are still missing. Create them first. "))
		return nil
	}
	fmt.Fprintln(s.process.Stdout)
	p := *s.process
	p.Env = s.lookupAsService
	restore, err := s.hideLoginsFromLibraries()
	if err != nil {
		return err
	}
	defer restore()

	if err := (check.Command{ConfigFlag: file}).Run(ctx, &p); err != nil {
		fmt.Fprintf(s.process.Stdout, "\nWritten: %s. dbbot was not started.\nCorrect what is critical, then run the same command again.\n", file.Config)
		return err
	}
	s.offerLiveCheck(ctx, &p, file)
	if s.prompt.isInterrupted() {
		return errInterrupted
	}
	fmt.Fprintf(s.process.Stdout, "\nIn Slack, type: /db status\nIn each channel that dbbot should post in: /invite @%s\n", s.App)
	for _, a := range s.cfg.Apps {
		if a.Release == config.ReleaseAfterMigrations {
			fmt.Fprintf(s.process.Stdout, "Builds wait for their migrations only after a lead has approved: /db deploy wait %s\n", a.Name)
		}
	}
	if !s.process.BecomesService && !isFileMissing(config.ContainerMarkerFile) {
		fmt.Fprintln(s.process.Stdout, "The container now starts dbbot. If dbbot was already running, restart the container.")
		return nil
	}
	if !s.prompt.askYesNo("Start dbbot now?") {
		fmt.Fprintln(s.process.Stdout, "To start it: "+startCommand)
		return nil
	}
	if !hasService {
		s.unlockFolder()
		return (app.ServeCommand{ConfigFlag: file}).Run(ctx, &p)
	}
	out, err := exec.CommandContext(ctx, "sh", "-c", "systemctl enable dbbot && systemctl restart dbbot").CombinedOutput()
	if err != nil {
		return &ops.Error{
			Message: "The service did not start: " + ops.RedactedExcerpt(string(out)),
			Hint:    "See its log: journalctl -u dbbot", Cause: err,
		}
	}
	return nil
}

// offerLiveCheck must run before dbbot starts, which would get the click. dbbot can start whatever the result is.
func (s *setupRun) offerLiveCheck(ctx context.Context, p *terminal.Process, file terminal.ConfigFlag) {
	if !s.prompt.onlyAtTerminal().askNoYes("\nTry the real services now, with dbbot check --live? It first says what it will do.") {
		return
	}

	user, err := s.askWhoOperates(ctx)
	if err == nil && user != "" {
		err = check.Command{ConfigFlag: file, Live: true, User: user}.Run(ctx, p)
	}
	terminal.PrintError(p.Stderr, err)
}

func shellQuote(path string) string {
	if strings.ContainsAny(path, " \t'\"\\$&;()<>|*?`#!~") {
		return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
	}
	return path
}
