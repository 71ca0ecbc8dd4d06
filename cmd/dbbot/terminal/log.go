package terminal

import (
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
)

// NewLog creates a logger that redacts every text. That is the last protection against a secret in the error of a driver.
func NewLog(w io.Writer, settings config.Log) *slog.Logger {
	var level slog.Level // the zero value is info
	_ = level.UnmarshalText([]byte(settings.Level))
	options := &slog.HandlerOptions{Level: level, ReplaceAttr: redactLogAttribute}
	if settings.Format == "json" {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}

// redactLogAttribute is called for each attribute, including the message.
func redactLogAttribute(_ []string, a slog.Attr) slog.Attr {
	switch a.Value.Kind() {
	case slog.KindString:
		a.Value = slog.StringValue(ops.Redact(a.Value.String()))
	case slog.KindAny:
		switch value := a.Value.Any().(type) {
		case slog.Level:
		case error: // the cause of an *ops.Error is only for the log, not for people
			a.Value = slog.StringValue(ops.Redact(MessageWithCauses(value)))
		default:
			a.Value = slog.StringValue(ops.Redact(fmt.Sprintf("%+v", value)))
		}
	}
	return a
}

// MessageWithCauses returns the message of an error together with the causes that people do not see.
func MessageWithCauses(err error) string {
	if explained, ok := errors.AsType[*ops.Error](err); ok && explained.Cause != nil {
		return err.Error() + " (" + MessageWithCauses(explained.Cause) + ")"
	}
	return err.Error()
}
