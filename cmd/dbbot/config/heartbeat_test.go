package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops"
)

func TestHeartbeatAddressIsCheckedAndNeverShown(t *testing.T) {
	environment := configtest.NewEnvironment(configtest.ExampleVariables)
	for address, isValid := range map[string]bool{
		"https://monitor.example.com/5bf66975":                     true,
		"http://kuma.example.com:3001/api/push/5bf66975?status=up": true,
		"monitor.example.com/5bf66975":                             false,
		"htps://monitor.example.com/5bf66975":                      false,
		"https://monitor.example.com/5bf66975%":                    false,
		"[https://monitor.example.com/5bf66975]":                   false,
	} {
		c, err := Load(configtest.WriteFile(t, configtest.SmallFile+"heartbeat_url: "+address), environment, Need{})
		if (err == nil) != isValid {
			t.Fatalf("%s: error = %v, want it valid = %t", address, err, isValid)
		}

		shown := fmt.Sprint(err)
		if isValid { // the warning is about a secret in the file
			shown = fmt.Sprint(c.Warnings(), ops.Redact(address))
		}
		if !strings.Contains(shown, "heartbeat_url") || strings.Contains(shown, "5bf66975") {
			t.Errorf("%s: got %s, want the setting without its path", address, shown)
		}
	}
}
