package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
)

func TestLogRedactsSecretsInAllAttributes(t *testing.T) {
	t.Parallel()
	secret := "postgres://reader:swordfish@db.example.com/orders"
	for _, format := range []string{"text", "json"} {
		var b bytes.Buffer
		log := terminal.NewLog(&b, config.Log{Format: format, Level: "debug"})
		log.Debug("cannot connect to "+secret, "url", secret, "error", errors.New(secret), "secret", ops.Secret("swordfish"),
			"any", struct{ URL string }{secret}, "list", []string{secret}, slog.Group("g", "inner", secret))
		log.With("early", secret).WithGroup("g").Info("x", "late", secret)
		if text := b.String(); strings.Contains(text, "swordfish") || strings.Count(text, "reader:***@db") < 8 {
			t.Errorf("%s: want 8 redacted URLs and no password, got: %s", format, text)
		}
	}
}

func TestLogIncludesCausesOfExplainedErrors(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	inner := &ops.Error{Message: "The call failed.", Cause: errors.New("dial postgres://u:swordfish@h/d: refused")}
	wrapped := fmt.Errorf("asking: %w", &ops.Error{Message: "It is away.", Cause: inner})
	terminal.NewLog(&b, config.Log{}).Warn("x", "cause", wrapped)
	if got := b.String(); !strings.Contains(got, "asking: It is away. (The call failed. (dial postgres://u:***@h/d: refused))") {
		t.Errorf("log = %s, want the error with all redacted causes", got)
	}
}

func TestLogUsesConfiguredLevelAndFormat(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	log := terminal.NewLog(&b, config.Log{Format: "json", Level: "warn"})
	log.Info("quiet")
	log.Warn("loud", "after", 3)
	if got := b.String(); !strings.HasPrefix(got, "{") || strings.Contains(got, "quiet") || !strings.Contains(got, `"after":3`) {
		t.Errorf("log = %s, want only the warning, as JSON", got)
	}
}

func TestPlainErrorsAreRedactedAndExitWithOne(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	terminal.PrintError(&b, errors.New("dial postgres://u:swordfish@h/d"))
	if strings.Contains(b.String(), "swordfish") || terminal.ExitCodeOf(errors.New("x")) != terminal.ExitFailure ||
		terminal.ExitCodeOf(context.Canceled) != terminal.ExitFailure {
		t.Errorf("output = %s, want no password, and exit code 1 for plain errors", &b)
	}
}
