package check

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestBreakGlassGetsNoteOnlyBesideAgents(t *testing.T) {
	t.Parallel()
	const agents = "http: {agents: \"https://dbbot.shop.example\"}\n"
	withBreakGlass := strings.Replace(upToDateFile, "change: {approve: {", "change: {approve: {break_glass: true, ", 1)
	env := configtest.NewEnvironment(map[string]string{"KEY": newIdentity(t).Recipient().String()})

	for text, want := range map[string]string{
		withBreakGlass + agents: "note: with break_glass",
		withBreakGlass:          "",
		upToDateFile + agents:   "",
	} {
		cfg, err := config.Load(configtest.WriteFile(t, text), env, config.Need{})
		testkit.FailOnError(t, err)

		checker := installationChecker{cfg}
		expectStep(t, want, func(report checkReport) { checker.checkBreakGlassWithAgents(t.Context(), report) })
	}
}
